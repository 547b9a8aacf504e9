//! The changes that binding makes to the API server's copy of a ResourceClaim. Each returns whether to write it.

#[cfg(test)]
mod tests;

use api::unstructured::{items, text};
use reconcile::call;
use serde_json::{Value, json};

use super::BindError;
use crate::dra::{Claim, EXTENDED_ANNOTATION, results};
use crate::view::Pod;

/// Keeps an allocated claim from being deleted.
const FINALIZER: &str = "resource.kubernetes.io/delete-protection";

/// The claim to create for a pod's extended resources.
pub(super) fn extended_claim(pod: &Pod, requests: &[Value]) -> Value {
    let prefix = format!("{:.200}", pod.name);
    json!({
        "apiVersion": "resource.k8s.io/v1",
        "kind": "ResourceClaim",
        "metadata": {
            "generateName": format!("{}-extended-resources-", prefix.trim_end_matches('.')),
            "annotations": {EXTENDED_ANNOTATION: "true"},
            "ownerReferences": [{"apiVersion": "v1", "kind": "Pod", "name": pod.name, "uid": &*pod.uid, "controller": true}],
        },
        "spec": {"devices": {"requests": requests}},
    })
}

/// Adds the finalizer.
pub(super) fn protect(live: &mut Value, claim: &Claim) -> bool {
    let is_needed = is_as_planned(live, claim) && !is_protected(live);
    if is_needed {
        push(&mut live["metadata"]["finalizers"], FINALIZER.into());
    }
    is_needed
}

/// Removes the finalizer from a claim without an allocation.
pub(super) fn unprotect(live: &mut Value, claim: &Claim) -> bool {
    live["metadata"]["uid"] == claim.uid
        && live["status"]["allocation"].is_null()
        && remove(live, "/metadata/finalizers", |it| *it == FINALIZER)
}

/// Sets a new allocation and adds the pod to `reservedFor`, unless the claim has changed since the decision.
pub(super) fn reserve(live: &mut Value, claim: &Claim, new: Option<&Value>, pod: &Pod) -> bool {
    if !is_as_planned(live, claim) || (new.is_some() && !is_protected(live)) {
        return false;
    }
    let status = &mut live["status"];
    if let Some(allocation) = new {
        status["allocation"] = allocation.clone();
        status["allocation"]["allocationTimestamp"] = crate::act::now().into();
    }
    if !items(&status["reservedFor"])
        .iter()
        .any(|it| it["uid"] == *pod.uid)
    {
        push(
            &mut status["reservedFor"],
            json!({"resource": "pods", "name": pod.name, "uid": &*pod.uid}),
        );
    }
    true
}

/// Removes the pod from `reservedFor`. The allocation goes with the last consumer, if `deallocates` or it was in use.
pub(super) fn unreserve(live: &mut Value, claim: &Claim, pod: &Pod, deallocates: bool) -> bool {
    if live["metadata"]["uid"] != claim.uid || live["status"]["allocation"].is_null() {
        return false;
    }
    let was_reserved = remove(live, "/status/reservedFor", |it| it["uid"] == *pod.uid);
    let is_known = was_reserved || live["status"]["allocation"] == *claim.allocation();
    // The controller deallocates only when it removes the last consumer itself.
    let was_in_use =
        was_reserved && is_protected(live) && !items(&claim.status["reservedFor"]).is_empty();
    if (deallocates || was_in_use) && is_known && items(&live["status"]["reservedFor"]).is_empty() {
        live["status"] = json!({});
        return true;
    }
    was_reserved
}

/// Whether the binding conditions of all devices are true.
pub(super) fn is_ready(claim: &Claim) -> Result<bool, BindError> {
    let mut is_ready = true;
    for result in results(claim.allocation()) {
        let mut devices = items(&claim.status["devices"]).iter();
        let device = devices.find(|it| {
            ["driver", "pool", "device", "shareID"]
                .iter()
                .all(|field| it[*field] == result[*field])
        });
        let conditions = device
            .map(|it| items(&it["conditions"]))
            .unwrap_or_default();
        let is_true = |name: &Value| {
            conditions
                .iter()
                .any(|it| it["type"] == *name && it["status"] == "True")
        };
        if let Some(name) = items(&result["bindingFailureConditions"])
            .iter()
            .find(|it| is_true(it))
        {
            return Err(BindError::DeviceFailed(
                claim.key.clone(),
                text(name).to_owned(),
            ));
        }
        is_ready &= items(&result["bindingConditions"]).iter().all(is_true);
    }
    Ok(is_ready)
}

fn is_as_planned(live: &Value, claim: &Claim) -> bool {
    live["metadata"]["uid"] == claim.uid
        && !call::is_deleting(live)
        && live["status"]["allocation"] == *claim.allocation()
}

fn is_protected(live: &Value) -> bool {
    items(&live["metadata"]["finalizers"])
        .iter()
        .any(|it| *it == FINALIZER)
}

fn push(list: &mut Value, item: Value) {
    match list {
        Value::Array(all) => all.push(item),
        _ => *list = Value::Array(vec![item]),
    }
}

fn remove(object: &mut Value, pointer: &str, matches: impl Fn(&Value) -> bool) -> bool {
    let Some(Value::Array(all)) = object.pointer_mut(pointer) else {
        return false;
    };
    let before = all.len();
    all.retain(|it| !matches(it));
    all.len() < before
}
