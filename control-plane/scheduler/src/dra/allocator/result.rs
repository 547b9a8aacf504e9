//! The `status.allocation` of a claim, built from the search's picks.

use api::unstructured::items;
use serde_json::{Value, json};

use super::{Goal, Pick};
use crate::dra::claim::Claim;
use crate::dra::slice::Nodes;
use crate::view::Node;

pub(super) fn allocation(claim: &Claim, picks: &[&Pick<'_>], node: &Node) -> Value {
    let mut goals: Vec<_> = picks.iter().map(|pick| pick.goal).collect();
    goals.dedup_by(|a, b| a.request.name == b.request.name);
    let mut allocation = json!({"devices": {}});
    set_list(
        &mut allocation["devices"],
        "results",
        picks.iter().copied().map(device).collect(),
    );
    set_list(&mut allocation["devices"], "config", config(claim, &goals));
    let term = node_term(picks, node);
    if !term.is_null() {
        allocation["nodeSelector"] = json!({"nodeSelectorTerms": [term]});
    }
    allocation
}

/// The work of building a value, which also bounds the memory of a cycle's allocations.
pub(super) fn weight(value: &Value) -> usize {
    match value {
        Value::Array(all) => 2 + all.iter().map(weight).sum::<usize>(),
        Value::Object(all) => {
            16 + all
                .iter()
                .map(|(key, it)| key.len() / 16 + weight(it))
                .sum::<usize>()
        }
        other => 2 + other.as_str().map_or(0, str::len) / 16,
    }
}

fn device(pick: &Pick<'_>) -> Value {
    let (request, device) = (pick.goal.request, pick.candidate.device);
    let (driver, pool) = &pick.candidate.slice.pool;
    let mut result =
        json!({"request": request.name, "driver": driver, "pool": pool, "device": device.name});
    if request.is_admin {
        result["adminAccess"] = true.into();
    }
    if device.is_shared() {
        result["shareID"] = uuid::Uuid::new_v4().to_string().into();
        for (name, amount) in &pick.capacity {
            result["consumedCapacity"][name] = amount.to_string().into();
        }
    }
    set_list(&mut result, "tolerations", request.tolerations.clone());
    set_list(
        &mut result,
        "bindingConditions",
        device.binding_conditions.clone(),
    );
    set_list(
        &mut result,
        "bindingFailureConditions",
        device.binding_failure_conditions.clone(),
    );
    result
}

/// The configuration of each class once, then the claim's own, without that of subrequests which were not chosen.
fn config(claim: &Claim, goals: &[&Goal<'_>]) -> Vec<Value> {
    let mut all = Vec::new();
    let mut add = |source: &str, config: &Value, requests: &[Value], covered: usize| {
        let mut entry = json!({"source": source, "opaque": config["opaque"]});
        if covered < goals.len() {
            set_list(&mut entry, "requests", requests.to_vec());
        }
        all.push(entry);
    };
    for goal in goals {
        let same = goals
            .iter()
            .filter(|it| it.request.class == goal.request.class);
        let names: Vec<Value> = same.map(|it| json!(it.request.name)).collect();
        if names[0] == goal.request.name {
            for config in items(&goal.class["config"]) {
                add("FromClass", config, &names, names.len());
            }
        }
    }
    for config in &claim.config {
        let covered = goals
            .iter()
            .filter(|it| it.request.is_subject_to(config))
            .count();
        if covered > 0 || goals.is_empty() {
            add("FromClaim", config, items(&config["requests"]), covered);
        }
    }
    all
}

/// The node selector term for the nodes that reach all devices; null if every node does.
fn node_term(picks: &[&Pick<'_>], node: &Node) -> Value {
    let mut lists = [
        ("matchExpressions", Vec::new()),
        ("matchFields", Vec::new()),
    ];
    for candidate in picks.iter().map(|pick| pick.candidate) {
        let selector = match (
            candidate.slice.nodes_of(candidate.device),
            candidate.device.binds_to_node,
        ) {
            (Some(Nodes::All), false) => continue,
            (Some(Nodes::Selected(_, selector)), false) => selector,
            _ => {
                return json!({"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node.name]}]});
            }
        };
        for (field, list) in &mut lists {
            // The API allows only one term.
            for requirement in items(&selector["nodeSelectorTerms"][0][*field]) {
                if !list.contains(requirement) {
                    list.push(requirement.clone());
                }
            }
        }
    }
    let mut term = Value::Null;
    for (field, list) in lists {
        set_list(&mut term, field, list);
    }
    term
}

fn set_list(object: &mut Value, field: &str, list: Vec<Value>) {
    if !list.is_empty() {
        object[field] = Value::Array(list);
    }
}
