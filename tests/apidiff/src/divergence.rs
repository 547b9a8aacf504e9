//! The deliberate differences from Kubernetes that depend on the request, or that leave the servers in different states.
//!
//! They cannot be masked, so they are recognized and counted. docs/reference/differences.md explains each.

use api::schema::builtin;
use serde_json::Value;

use crate::client::succeeded;
use crate::episode::{Body, Episode, Step};
use crate::target::text;

/// The name of the deliberate difference between the responses to step `at`, if it is one. `real` has all responses.
pub(crate) fn recognize(
    episode: &Episode,
    at: usize,
    real: &[Value],
    ours: &Value,
) -> Option<&'static str> {
    let (step, kind) = (&episode.steps[at], &*episode.target.kind);
    let earlier = || episode.steps[..at].iter().zip(real);
    let real = &real[at];
    let body_contains = |response: &Value, part: &str| response["body"].to_string().contains(part);
    let differs_only_in = |fields: &[&str]| without(real, fields) == without(ours, fields);
    let is_update = matches!(step.method, "PUT" | "PATCH");
    let bookkeeping = ["resourceVersion", "generation", "managedFields"];

    if is_update
        && succeeded(ours)
        && differs_only_in(&["resourceVersion"])
        && !is_new_version(ours, at)
    {
        Some("an update that changes nothing")
    } else if ((is_update && differs_only_in(&bookkeeping))
        || body_contains(real, "only one of `sharedCounters` or `devices`"))
        && is_lossy(episode, step)
    {
        Some("an empty optional field, or another notation")
    } else if kind == "Service"
        && body_contains(real, "\"type\":\"ExternalName\"")
        && differs_only_in(&[
            "internalTrafficPolicy",
            "f:internalTrafficPolicy",
            "resourceVersion",
        ])
    {
        Some("internalTrafficPolicy of an ExternalName Service")
    } else if kind == "Service" && step.verb.ends_with("/status") && ours["code"] == 404 {
        Some("a write to the status of a missing Service")
    } else if kind == "Service" && !step.writes() && body_contains(ours, "not in the valid range") {
        Some("a dry run with a node port out of range")
    } else if episode.target.type_id.is_none()
        && (body_contains(real, "invalid group/version: autoscaling/v1")
            || body_contains(real, "registered for the type v1.Scale"))
    {
        Some("the scale of a custom resource")
    } else if body_contains(real, "EvictionByEvictionAPI")
        && !body_contains(ours, "EvictionByEvictionAPI")
        && earlier().any(|(step, real)| step.verb == "create/eviction" && !succeeded(real))
    {
        Some("a failed eviction")
    } else if kind == "CustomResourceDefinition"
        && body_contains(ours, "\"Terminating\"")
        && earlier()
            .any(|(step, real)| step.verb == "deletecollection" && step.writes() && succeeded(real))
    {
        Some("deletecollection of CRDs")
    } else if real["code"] == 0 && body_contains(ours, "runtime error: ") {
        Some("a request that panics the handler")
    } else {
        None
    }
}

/// Whether the response has a resourceVersion that no earlier step has returned.
fn is_new_version(response: &Value, at: usize) -> bool {
    response.to_string().contains(&format!("<rv of step {at}>"))
}

/// A copy without these fields, at any depth.
fn without(value: &Value, fields: &[&str]) -> Value {
    match value {
        Value::Object(map) => (map.iter())
            .filter(|(key, _)| !fields.contains(&key.as_str()))
            .map(|(key, value)| (key.clone(), without(value, fields)))
            .collect(),
        Value::Array(items) => items.iter().map(|item| without(item, fields)).collect(),
        _ => value.clone(),
    }
}

/// Whether the request may have something that storage does not keep: an empty optional field, or a quantity's notation.
fn is_lossy(episode: &Episode, step: &Step) -> bool {
    let Some(id) = episode.target.type_id else {
        return false;
    };
    let loses = |sent: &Value| {
        let mut stored = sent.clone();
        api::wire::normalize(builtin(), id, &mut stored).is_ok() && has_loss(sent, &stored)
    };
    match &step.body {
        Body::Value(object @ Value::Object(_)) => loses(object),
        Body::Text(body) => {
            api::wire::yaml::read_any(body.as_bytes()).is_ok_and(|read| loses(&read.value))
        }
        // The edits apply to an object that only the server has.
        _ => step
            .edits
            .iter()
            .any(|edit| match (&edit.value, &edit.path[..]) {
                (_, [first, ..]) if first == "metadata" => false,
                (Some(value), [field]) => {
                    loses(&Value::from_iter([(field.clone(), value.clone())]))
                }
                (Some(value), _) => has_empty(value),
                (None, path) => path
                    .last()
                    .is_some_and(|last| last.parse::<usize>().is_ok()),
            }),
    }
}

fn has_loss(sent: &Value, stored: &Value) -> bool {
    match sent {
        Value::Null | Value::Bool(_) => false,
        _ if stored.is_null() => is_empty(sent),
        Value::Object(map) => map.iter().any(|(key, sent)| has_loss(sent, &stored[key])),
        Value::Array(items) => {
            (items.iter().enumerate()).any(|(at, sent)| has_loss(sent, &stored[at]))
        }
        _ => stored.is_string() && text(sent) != text(stored),
    }
}

fn has_empty(value: &Value) -> bool {
    is_empty(value)
        || value
            .as_array()
            .is_some_and(|items| items.iter().any(has_empty))
        || value
            .as_object()
            .is_some_and(|map| map.values().any(has_empty))
}

fn is_empty(value: &Value) -> bool {
    value == ""
        || value.as_array().is_some_and(Vec::is_empty)
        || value.as_object().is_some_and(|map| map.is_empty())
}
