//! Removes the fields that no role of a joined node reads. A field that is not named here reaches the nodes.
//!
//! A node gets its own Node whole, from a watch.

use serde_json::{Value, json};

use crate::kind::Kind;

/// Stands for every resource version. An API server rejects it, so a projection cannot be written over its object.
const RESOURCE_VERSION: &str = "projected";
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";
/// The proxy and the load balancer's agents check which manager has written this field of a Service.
const INGRESS_FIELD: &str = "/fieldsV1/f:status/f:loadBalancer/f:ingress";
const UNREAD_METADATA: &[&str] = &[
    "finalizers",
    "generateName",
    "generation",
    "ownerReferences",
];
const UNREAD_OF_ENDPOINT: &[&str] = &["deprecatedTopology", "targetRef", "zone"];
const UNREAD_OF_CONDITION: &[&str] = &[
    "lastHeartbeatTime",
    "lastTransitionTime",
    "message",
    "reason",
];
const UNREAD_NODE_STATUS: &[&str] = &[
    "allocatable",
    "capacity",
    "daemonEndpoints",
    "declaredFeatures",
    "features",
    "images",
    "nodeInfo",
    "runtimeHandlers",
    "volumesAttached",
    "volumesInUse",
];
/// The annotations in which a node's agents report to the servers.
const NODE_REPORTS: &[&str] = &[
    "pintle.io/floating-addresses",
    "pintle.io/gateway-addresses",
    "pintle.io/gateway-ports",
    "pintle.io/load-balancer-ports",
    "pintle.io/local-volumes",
];

/// The JSON that nodes get of an object. Its members are sorted, so that all servers compute the same digests.
pub(crate) fn project(kind: Kind, mut object: Value) -> String {
    remove(&mut object, "", &["apiVersion", "kind"]);
    remove(&mut object, "/metadata", UNREAD_METADATA);
    remove(&mut object, "/metadata/annotations", &[LAST_APPLIED]);
    if let Some(version) = object.pointer_mut("/metadata/resourceVersion") {
        *version = RESOURCE_VERSION.into();
    }
    if let Some(Value::Array(managers)) = object.pointer_mut("/metadata/managedFields") {
        managers.retain(|manager| manager.pointer(INGRESS_FIELD).is_some());
    }
    match kind {
        Kind::EndpointSlice => items(&mut object, "/endpoints").for_each(project_endpoint),
        Kind::Node => project_node(&mut object),
        Kind::Service | Kind::Namespace => {}
    }
    if let Some(Value::Object(metadata)) = object.get_mut("metadata") {
        metadata.retain(|_, value| *value != json!([]) && *value != json!({}));
    }
    object.sort_all_objects();
    object.to_string()
}

fn project_endpoint(endpoint: &mut Value) {
    remove(endpoint, "", UNREAD_OF_ENDPOINT);
    let conditions = &endpoint["conditions"];
    // This is what the API defines absent conditions to mean, and half of an endpoint's size.
    if conditions["ready"] == true
        && conditions["serving"] == true
        && conditions["terminating"] == false
    {
        remove(endpoint, "", &["conditions"]);
    }
}

fn project_node(node: &mut Value) {
    remove(node, "/status", UNREAD_NODE_STATUS);
    for condition in items(node, "/status/conditions") {
        remove(condition, "", UNREAD_OF_CONDITION);
    }
    // Other programs keep heartbeats in annotations.
    if let Some(Value::Object(annotations)) = node.pointer_mut("/metadata/annotations") {
        annotations.retain(|name, _| name.starts_with("pintle.io/"));
    }
    remove(node, "/metadata/annotations", NODE_REPORTS);
}

fn remove(object: &mut Value, pointer: &str, names: &[&str]) {
    if let Some(Value::Object(members)) = object.pointer_mut(pointer) {
        members.retain(|name, _| !names.contains(&name.as_str()));
    }
}

fn items<'a>(object: &'a mut Value, pointer: &str) -> impl Iterator<Item = &'a mut Value> {
    object
        .pointer_mut(pointer)
        .and_then(Value::as_array_mut)
        .into_iter()
        .flatten()
}
