//! Prepares a Service for validation: carries over allocated values and drops fields that its type does not use.

#[cfg(test)]
mod tests;

use api::validate::tree::{items, text};
use serde_json::{Map, Value};

use super::{is_headless, needs_address, needs_health_check, needs_ports};

/// Prepares a Service update: allocated values that it omits are kept, and fields that its new type cannot have are
/// dropped unless explicitly set.
pub fn prepare_update(new: &mut Value, old: &Value) {
    let before = old["spec"].clone();
    let Some(now) = new.get_mut("spec").filter(|spec| spec.is_object()) else {
        return;
    };
    drop_dependents(now, &before);
    keep(now, &before);
    let (first, all) = (
        text(&now["clusterIP"]).to_owned(),
        items(&now["clusterIPs"]),
    );
    let is_other =
        now["clusterIP"] != before["clusterIP"] && now["clusterIPs"] == before["clusterIPs"];
    if !first.is_empty() && (all.is_empty() || is_other) {
        // Clients that know of one address change that.
        now["clusterIPs"] = serde_json::json!([first]);
    }
}

/// Prepares a new Service: `clusterIP` becomes a one-element `clusterIPs`.
pub fn prepare_create(service: &mut Value) {
    let spec = &mut service["spec"];
    let first = text(&spec["clusterIP"]).to_owned();
    if !first.is_empty() && items(&spec["clusterIPs"]).is_empty() {
        spec["clusterIPs"] = serde_json::json!([first]);
    }
}

fn fields(spec: &mut Value) -> Option<&mut Map<String, Value>> {
    spec.as_object_mut()
}

fn remove(spec: &mut Value, names: &[&str]) {
    if let Some(fields) = fields(spec) {
        for name in names {
            fields.remove(*name);
        }
    }
}

fn ports_of(spec: &Value) -> Vec<i64> {
    let ports = items(&spec["ports"]).iter();
    ports
        .map(|port| port["nodePort"].as_i64().unwrap_or(0))
        .collect()
}

/// Takes away what belongs to the type before, if the client only forgot it.
fn drop_dependents(now: &mut Value, before: &Value) {
    let is_same = |now: &Value, field: &str| now[field] == before[field];
    if needs_address(before)
        && !needs_address(now)
        && is_same(now, "clusterIP")
        && is_same(now, "clusterIPs")
    {
        remove(
            now,
            &["clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy"],
        );
    }
    if needs_ports(before) && !needs_ports(now) && ports_of(now) == ports_of(before) {
        for port in now["ports"].as_array_mut().into_iter().flatten() {
            if let Some(port) = port.as_object_mut() {
                port.remove("nodePort");
            }
        }
    }
    if needs_health_check(before) && !needs_health_check(now) && is_same(now, "healthCheckNodePort")
    {
        remove(now, &["healthCheckNodePort"]);
    }
    let balances = |spec: &Value| text(&spec["type"]) == "LoadBalancer";
    if balances(before) && !balances(now) {
        for field in ["allocateLoadBalancerNodePorts", "loadBalancerClass"] {
            if is_same(now, field) {
                remove(now, &[field]);
            }
        }
    }
    let is_external = |spec: &Value| {
        matches!(text(&spec["type"]), "NodePort" | "LoadBalancer")
            || !items(&spec["externalIPs"]).is_empty()
    };
    if is_external(before) && !is_external(now) && is_same(now, "externalTrafficPolicy") {
        remove(now, &["externalTrafficPolicy"]);
    }
    if needs_address(before) && !needs_address(now) && is_same(now, "internalTrafficPolicy") {
        remove(now, &["internalTrafficPolicy"]);
    }
}

/// Keeps what was given.
fn keep(now: &mut Value, before: &Value) {
    if needs_address(now) && needs_address(before) {
        if text(&now["clusterIP"]).is_empty() && items(&now["clusterIPs"]).is_empty() {
            for field in ["clusterIP", "clusterIPs"] {
                copy(now, before, field);
            }
        } else if items(&now["clusterIPs"]).is_empty() && now["clusterIP"] == before["clusterIP"] {
            copy(now, before, "clusterIPs");
        }
        for field in ["ipFamilyPolicy", "ipFamilies"] {
            if now[field].is_null() {
                copy(now, before, field);
            }
        }
    }
    if needs_ports(now) && needs_ports(before) && !is_headless(now) {
        let given: Vec<Value> = items(&before["ports"]).to_vec();
        for port in now["ports"].as_array_mut().into_iter().flatten() {
            let is_same = |other: &&Value| {
                other["port"] == port["port"] && other["protocol"] == port["protocol"]
            };
            let number = given
                .iter()
                .find(is_same)
                .map(|other| other["nodePort"].clone());
            if port["nodePort"].as_i64().unwrap_or(0) == 0
                && let (Some(number), Some(port)) =
                    (number.filter(Value::is_number), port.as_object_mut())
            {
                port.insert("nodePort".to_owned(), number);
            }
        }
    }
    if needs_health_check(now) && needs_health_check(before) && now["healthCheckNodePort"].is_null()
    {
        copy(now, before, "healthCheckNodePort");
    }
}

fn copy(now: &mut Value, before: &Value, field: &str) {
    if let (Some(value), Some(fields)) = (before.get(field), fields(now)) {
        fields.insert(field.to_owned(), value.clone());
    }
}
