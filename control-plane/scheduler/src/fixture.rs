//! Test fixtures for the scheduler: pods, nodes and snapshots built from API objects.

use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::cycle::SearchState;
use crate::snapshot::Snapshot;
use crate::view::partial::PartialPod;
use crate::view::{Node, Pod};

/// Decodes an object.
pub(crate) fn read<T: DeserializeOwned>(object: Value) -> T {
    serde_json::from_value(object).unwrap()
}

/// A pod with this name and spec. Without containers, it gets one that has no requests.
pub(crate) fn pod(name: &str, spec: Value) -> Pod {
    labelled(name, &json!({}), spec)
}

/// As [`pod`], with labels.
pub(crate) fn labelled(name: &str, labels: &Value, mut spec: Value) -> Pod {
    if spec["containers"].is_null() {
        spec["containers"] = json!([{"name": "c"}]);
    }
    let metadata = json!({"name": name, "namespace": "n", "uid": name, "labels": labels});
    let pod: PartialPod = read(json!({"metadata": metadata, "spec": spec}));
    pod.into()
}

/// The spec of a pod with this CPU request.
pub(crate) fn cpu(amount: &str) -> Value {
    json!({"containers": [{"name": "c", "resources": {"requests": {"cpu": amount}}}]})
}

/// A node with 4 CPUs, 8 GiB and 110 pods allocatable, merged with `more`.
pub(crate) fn node(name: &str, labels: &Value, more: &Value) -> Node {
    let mut labels = labels.clone();
    labels["kubernetes.io/hostname"] = name.into();
    let allocatable = json!({"cpu": "4", "memory": "8Gi", "pods": "110"});
    let mut object = json!({
        "metadata": {"name": name, "labels": labels},
        "spec": {},
        "status": {"allocatable": allocatable},
    });
    for (section, fields) in more.as_object().into_iter().flatten() {
        for (field, value) in fields.as_object().into_iter().flatten() {
            object[section][field] = value.clone();
        }
    }
    let node: k8s_openapi::api::core::v1::Node = read(object);
    node.into()
}

/// A snapshot of these nodes.
pub(crate) fn world(nodes: impl IntoIterator<Item = Node>) -> Snapshot {
    let mut world = Snapshot::default();
    for node in nodes {
        world.set_node(Arc::new(node));
    }
    world
}

/// A fixed random seed.
pub(crate) fn search_state() -> SearchState {
    SearchState {
        start: 0,
        random: rand::SeedableRng::seed_from_u64(1),
    }
}
