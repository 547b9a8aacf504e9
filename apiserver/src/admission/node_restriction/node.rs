//! `NodeRestriction` for Node objects: a kubelet may modify only its own Node and, of the reserved labels, only those
//! that describe the machine.

use std::collections::BTreeSet;

use serde_json::Value;

use super::NodeRequest;
use crate::admission::request::Operation;
use crate::admission::unstructured;
use crate::fault::Result;

/// The Kubernetes labels that a kubelet may set on its Node.
const OWN_LABELS: [&str; 11] = [
    "kubernetes.io/hostname",
    "topology.kubernetes.io/zone",
    "topology.kubernetes.io/region",
    "failure-domain.beta.kubernetes.io/zone",
    "failure-domain.beta.kubernetes.io/region",
    "beta.kubernetes.io/instance-type",
    "node.kubernetes.io/instance-type",
    "kubernetes.io/os",
    "kubernetes.io/arch",
    "beta.kubernetes.io/os",
    "beta.kubernetes.io/arch",
];
/// The label namespaces that a kubelet may use on its Node.
const OWN_DOMAINS: [&str; 2] = ["kubelet.kubernetes.io", "node.kubernetes.io"];

pub(super) fn any(ctx: &NodeRequest<'_>) -> Result<()> {
    let node = ctx.quoted();
    let requested = ctx.request.name;
    if requested != ctx.node {
        return ctx.forbid(format!(
            "node {node} is not allowed to modify node {}",
            api::status::text::quote(requested)
        ));
    }
    match ctx.request.operation {
        Operation::Create => create(ctx),
        Operation::Update => update(ctx),
        Operation::Delete | Operation::Connect => Ok(()),
    }
}

fn create(ctx: &NodeRequest<'_>) -> Result<()> {
    let (new, node) = (ctx.object, ctx.quoted());
    if !new["spec"]["configSource"].is_null() {
        return ctx.forbid(format!(
            "node {node} is not allowed to create pods with a non-nil configSource"
        ));
    }
    let labels = forbidden(&new["metadata"]["labels"], &unstructured::NULL);
    if labels.is_empty() {
        return Ok(());
    }
    ctx.forbid(format!(
        "node {node} is not allowed to set the following labels: {labels}"
    ))
}

fn update(ctx: &NodeRequest<'_>) -> Result<()> {
    let (new, old, node) = (ctx.object, ctx.request.previous(), ctx.quoted());
    let source = &new["spec"]["configSource"];
    if !source.is_null() && *source != old["spec"]["configSource"] {
        return ctx.forbid(format!(
            "node {node} is not allowed to update configSource to a new non-nil configSource"
        ));
    }
    let is_same = |section: &str, field: &str| {
        unstructured::items(&new[section][field])
            .iter()
            .eq(unstructured::items(&old[section][field]).iter())
    };
    if !is_same("spec", "taints") {
        return ctx.forbid(format!("node {node} is not allowed to modify taints"));
    }
    if !is_same("metadata", "ownerReferences") {
        return ctx.forbid(format!(
            "node {node} is not allowed to modify ownerReferences"
        ));
    }
    let labels = forbidden(&new["metadata"]["labels"], &old["metadata"]["labels"]);
    if labels.is_empty() {
        return Ok(());
    }
    ctx.forbid(format!("is not allowed to modify labels: {labels}"))
}

/// Returns the changed labels that a kubelet may not modify, separated by commas.
fn forbidden(new: &Value, old: &Value) -> String {
    let all = unstructured::map(new).chain(unstructured::map(old));
    let changed = all.filter(|(key, _)| new.get(key) != old.get(key));
    let keys: BTreeSet<&str> = changed
        .map(|(key, _)| key.as_str())
        .filter(|key| is_forbidden(key))
        .collect();
    keys.into_iter().collect::<Vec<_>>().join(", ")
}

/// Whether a kubelet may not set this label on its Node.
#[must_use]
pub fn is_forbidden(key: &str) -> bool {
    let domain = key.split_once('/').map_or("", |(domain, _)| domain);
    let is_under = |parent: &str| {
        domain
            .strip_suffix(parent)
            .is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
    };
    let is_own = OWN_LABELS.contains(&key) || OWN_DOMAINS.iter().any(|parent| is_under(parent));
    let is_kubernetes = is_under("kubernetes.io") || is_under("k8s.io");
    is_under("node-restriction.kubernetes.io") || is_kubernetes && !is_own
}
