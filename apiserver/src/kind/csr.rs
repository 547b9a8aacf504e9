//! The CertificateSigningRequest (CSR) strategy, as in Kubernetes.
//!
//! Approvers and signers rely on the requester's identity, so only the server sets it. The spec is immutable, and
//! permission to sign does not include permission to approve.

#[cfg(test)]
mod tests;

use serde_json::{Value, json};

use crate::authn::User;

/// The conditions that only approvers may set.
const APPROVALS: [&str; 2] = ["Approved", "Denied"];

/// Records the requester's identity in a new CSR.
pub fn identify(object: &mut Value, user: &User) {
    let Some(spec) = object.get_mut("spec").and_then(Value::as_object_mut) else {
        return;
    };
    let identity = user.to_value();
    for field in ["username", "uid", "groups", "extra"] {
        match identity.get(field) {
            Some(value) => spec.insert(field.to_owned(), value.clone()),
            None => spec.remove(field),
        };
    }
}

/// Restores the fields of a CSR that an update, or a status update, may not change.
pub fn keep(new: &mut Value, old: &Value, subresource: &str) {
    match subresource {
        "" => {
            if let Some(spec) = old.get("spec") {
                new["spec"] = spec.clone();
            }
        }
        "status" => keep_approvals(new, old),
        _ => {}
    }
}

fn keep_approvals(new: &mut Value, old: &Value) {
    let is_approval = |one: &Value| APPROVALS.iter().any(|kind| one["type"] == *kind);
    let conditions = |object: &Value| {
        let all = object["status"]["conditions"].as_array().cloned();
        all.unwrap_or_default()
    };
    let (before, mut after) = (conditions(old), conditions(new));
    after.retain(|one| !is_approval(one));
    let kept = before.into_iter().filter(is_approval);
    let kept: Vec<Value> = kept.chain(after).collect();
    match new.get_mut("status").and_then(Value::as_object_mut) {
        Some(status) if kept.is_empty() => drop(status.remove("conditions")),
        Some(status) => drop(status.insert("conditions".to_owned(), kept.into())),
        None if kept.is_empty() => {}
        None => new["status"] = json!({"conditions": kept}),
    }
}
