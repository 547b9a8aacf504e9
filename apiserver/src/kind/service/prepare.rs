//! Prepares a Service for validation: carries over allocated values and drops fields that its type does not use.

#[cfg(test)]
mod tests;

use api::unstructured::{int, items, text};
use serde_json::{Value, json};

use super::{can_have_node_ports, needs_address, needs_health_check, needs_ports};
use crate::kind::strategy::{items_mut, restore, restore_if_unset};

/// Prepares a new Service: `clusterIP` becomes a one-element `clusterIPs`.
pub(super) fn prepare_create(service: &mut Value) {
    let spec = &mut service["spec"];
    if !text(&spec["clusterIP"]).is_empty() && items(&spec["clusterIPs"]).is_empty() {
        spec["clusterIPs"] = json!([spec["clusterIP"]]);
    }
}

/// Fills in the allocated values that an update omits, so that a manifest can be applied twice.
pub(super) fn keep_allocated(new: &mut Value, old: &Value) {
    let (spec, before) = (&mut new["spec"], &old["spec"]);
    if needs_address(spec) && needs_address(before) {
        restore_if_unset(spec, before, "/clusterIP");
        restore_if_unset(spec, before, "/clusterIPs");
    }
    // Clients that predate dual-stack know only `clusterIP`.
    if spec["clusterIP"] == before["clusterIP"] {
        restore_if_unset(spec, before, "/clusterIPs");
    }
    if needs_ports(spec) && needs_ports(before) {
        let in_use: Vec<i64> = node_ports(spec).collect();
        for port in items_mut(spec, "/ports") {
            let mut stored = items(&before["ports"]).iter();
            if let Some(stored) = stored.rfind(|it| it["name"] == port["name"])
                && !in_use.contains(&int(&stored["nodePort"]))
            {
                restore_if_unset(port, stored, "/nodePort");
            }
        }
    }
    if needs_health_check(spec) && needs_health_check(before) {
        restore_if_unset(spec, before, "/healthCheckNodePort");
    }
    if spec["clusterIP"] != before["clusterIP"] && spec["clusterIPs"] == before["clusterIPs"] {
        remove(spec, "clusterIPs");
        prepare_create(new);
    }
}

/// Drops the fields that only the former type of a Service could have, unless the update changes them.
pub(super) fn drop_type_dependents(new: &mut Value, old: &Value) {
    let (spec, before) = (&mut new["spec"], &old["spec"]);
    let is_balanced = |spec: &Value| spec["type"] == "LoadBalancer";
    let is_external = |spec: &Value| {
        can_have_node_ports(spec)
            || (spec["type"] == "ClusterIP" && !items(&spec["externalIPs"]).is_empty())
    };
    type Applies = fn(&Value) -> bool;
    let dependents: [(Applies, &[&str]); 7] = [
        (needs_address, &["clusterIP", "clusterIPs"]),
        (needs_address, &["ipFamilies"]),
        (needs_address, &["ipFamilyPolicy"]),
        (needs_health_check, &["healthCheckNodePort"]),
        (is_balanced, &["allocateLoadBalancerNodePorts"]),
        (is_balanced, &["loadBalancerClass"]),
        (is_external, &["externalTrafficPolicy"]),
    ];
    for (applies, fields) in dependents {
        if applies(before) && !applies(spec) && fields.iter().all(|it| spec[it] == before[it]) {
            fields.iter().for_each(|field| remove(spec, field));
        }
    }
    let adds_node_port = node_ports(spec).any(|port| node_ports(before).all(|it| it != port));
    if can_have_node_ports(before) && !can_have_node_ports(spec) && !adds_node_port {
        items_mut(spec, "/ports").for_each(|port| remove(port, "nodePort"));
    }
    if !is_balanced(spec) {
        restore(new, &Value::Null, "/status/loadBalancer/ingress");
    }
}

fn node_ports(spec: &Value) -> impl Iterator<Item = i64> {
    let ports = items(&spec["ports"]).iter();
    ports.filter_map(|port| port["nodePort"].as_i64())
}

pub(super) fn remove(object: &mut Value, field: &str) {
    if let Some(fields) = object.as_object_mut() {
        fields.remove(field);
    }
}
