//! Strategies of CertificateSigningRequest (CSR) and the other kinds of `certificates.k8s.io`.
//!
//! Approvers and signers rely on the requester's identity, so only the server sets it. The spec is immutable, and
//! permission to sign does not include permission to approve.

#[cfg(test)]
mod tests;

use api::unstructured::items;
use serde_json::Value;

use super::strategy::{Strategy, Subresource, items_mut, restore};
use crate::authn::User;
use crate::object;
use crate::request_context::RequestContext;

pub(super) const CSR: Strategy = Strategy {
    reset_fields: Some(&["spec", "status"]),
    prepare_create: |ctx, new| identify(new, &ctx.user),
    prepare_update: |_, new, old| keep(new, old, ""),
    subresources: &[
        Subresource {
            reset_fields: &["spec", "status.conditions"],
            prepare: |ctx, new, old| {
                keep(new, old, "status");
                stamp_conditions(ctx, new, old);
            },
            ..Subresource::STATUS
        },
        Subresource {
            name: "approval",
            preserved: &["/spec", "/status/certificate"],
            reset_fields: &["spec", "status.certificate"],
            prepare: stamp_conditions,
        },
    ],
    ..Strategy::DEFAULT
};

pub(super) const CLUSTER_TRUST_BUNDLE: Strategy = Strategy {
    unconditional_update: false,
    ..Strategy::DEFAULT
};

pub(super) const POD_CERTIFICATE_REQUEST: Strategy = Strategy {
    unconditional_update: false,
    subresources: &[Subresource::STATUS_ONLY],
    ..Strategy::DEFAULT
};

/// The conditions that only approvers may set.
const APPROVALS: [&str; 2] = ["Approved", "Denied"];

/// Records the requester's identity in a new CSR.
pub(crate) fn identify(object: &mut Value, user: &User) {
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
pub(crate) fn keep(new: &mut Value, old: &Value, subresource: &str) {
    match subresource {
        "" => restore(new, old, "/spec"),
        "status" => keep_approvals(new, old),
        _ => {}
    }
}

/// Undoes edits of the approval conditions. Adding or removing one is left for validation to reject.
fn keep_approvals(new: &mut Value, old: &Value) {
    for kind in APPROVALS {
        let stored = items(&old["status"]["conditions"]).iter();
        let stored: Vec<&Value> = stored.filter(|it| it["type"] == kind).collect();
        let sent = items_mut(new, "/status/conditions");
        let sent: Vec<&mut Value> = sent.filter(|it| it["type"] == kind).collect();
        if sent.len() == stored.len() {
            for (sent, stored) in sent.into_iter().zip(stored) {
                sent.clone_from(stored);
            }
        }
    }
}

/// Fills in the times that the conditions lack.
fn stamp_conditions(ctx: &RequestContext, new: &mut Value, old: &Value) {
    const TRANSITION: &str = "lastTransitionTime";
    let now = Value::from(object::time(ctx.now));
    let stored = items(&old["status"]["conditions"]);
    for condition in items_mut(new, "/status/conditions") {
        if condition["lastUpdateTime"].is_null() {
            condition["lastUpdateTime"] = now.clone();
        }
        if condition[TRANSITION].is_null() {
            let same = stored.iter().find(|it| {
                (&it["type"], &it["status"]) == (&condition["type"], &condition["status"])
                    && !it[TRANSITION].is_null()
            });
            condition[TRANSITION] = same.map_or(&now, |it| &it[TRANSITION]).clone();
        }
    }
}
