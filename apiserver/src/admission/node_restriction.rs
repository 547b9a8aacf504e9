//! `NodeRestriction` admission plugin: a kubelet may modify only objects that belong to its own node.
//!
//! A kubelet is identified as the user `system:node:<name>` in the group `system:nodes`.

use api::status::text::quote;
use serde_json::Value;

use super::certificates;
use super::plugin::{Lookup, Plugin};
use super::request::{Operation, Request};
use super::unstructured;
use crate::fault::{Result, Status};
use crate::object;

mod audience;
mod identity;
mod node;
mod pod;
mod token;

pub use node::is_forbidden as is_forbidden_label;

/// The plugin's name.
pub(crate) const NAME: &str = "NodeRestriction";

const PREFIX: &str = "system:node:";
const LEASE_NAMESPACE: &str = "kube-node-lease";

/// The `NodeRestriction` admission plugin.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct NodeRestriction;

/// A request made by a node, with the context needed to admit it.
#[derive(Clone, Copy)]
struct NodeRequest<'a> {
    node: &'a str,
    request: &'a Request<'a>,
    /// `null` if the request has no object.
    object: &'a Value,
    lookup: &'a dyn Lookup,
}

impl NodeRequest<'_> {
    fn forbid<T>(&self, why: impl std::fmt::Display) -> Result<T> {
        Err(self.request.forbidden(Some(self.object), why))
    }

    fn unexpected<T>(&self) -> Result<T> {
        let operation = quote(self.request.operation.as_str());
        self.forbid(format!("unexpected operation {operation}"))
    }

    /// Returns the quoted node name, for messages.
    fn quoted(&self) -> String {
        quote(self.node)
    }

    /// Looks up a pod's name, UID, node and volumes. The error message matches that of Kubernetes' listers.
    fn pod(&self, name: &str) -> Result<Value> {
        let found = self.lookup.pod_excerpt(self.request.namespace, name);
        found.ok_or_else(|| Status::not_found("", "pod", name))
    }
}

impl Plugin for NodeRestriction {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, operation: Operation) -> bool {
        operation != Operation::Connect
    }

    fn admit(&self, request: &Request<'_>, object: &mut Value, lookup: &dyn Lookup) -> Result<()> {
        let user = request.user;
        let is_node = user.groups.iter().any(|group| group == "system:nodes");
        let Some(node) = user.name.strip_prefix(PREFIX).filter(|_| is_node) else {
            return Ok(());
        };
        let ctx = NodeRequest {
            node,
            request,
            object,
            lookup,
        };
        if node.is_empty() {
            let user = quote(&user.name);
            return ctx.forbid(format!("could not determine node from user {user}"));
        }
        check_request(&ctx)
    }
}

fn check_request(ctx: &NodeRequest<'_>) -> Result<()> {
    let request = ctx.request;
    match (request.group, request.resource, request.subresource) {
        ("", "pods", "") => pod::main_resource(ctx),
        ("", "pods", "status") => pod::status(ctx),
        ("", "pods", "eviction") => pod::eviction(ctx),
        ("", "pods", other) => ctx.forbid(format!(
            "unexpected pod subresource {}, only 'status' and 'eviction' are allowed",
            quote(other)
        )),
        ("", "nodes", _) => node::any(ctx),
        ("", "persistentvolumeclaims", "status") => claim_status(ctx),
        ("", "persistentvolumeclaims", _) => ctx.forbid("may only update PVC status"),
        ("", "serviceaccounts", _) => token::request(ctx),
        (certificates::GROUP, "podcertificaterequests", _) => identity::pod_certificate(ctx),
        (certificates::GROUP, certificates::REQUESTS, _) => identity::signing(ctx),
        ("coordination.k8s.io", "leases", _) => lease(ctx),
        ("storage.k8s.io", "csinodes", _) => csi_node(ctx),
        ("resource.k8s.io", "resourceslices", _) => slice(ctx),
        _ => Ok(()),
    }
}

fn claim_status(ctx: &NodeRequest<'_>) -> Result<()> {
    if ctx.request.operation != Operation::Update {
        return ctx.unexpected();
    }
    let strip = |claim: &Value| {
        let mut claim = claim.clone();
        let of_status = [
            "capacity",
            "conditions",
            "allocatedResourceStatuses",
            "allocatedResources",
        ];
        for (section, fields) in [
            ("metadata", &["resourceVersion", "managedFields"][..]),
            ("status", &of_status[..]),
        ] {
            for field in fields {
                unstructured::set(unstructured::field_mut(&mut claim, section), field, None);
            }
        }
        claim
    };
    let (old, new) = (strip(ctx.request.previous()), strip(ctx.object));
    if old == new {
        return Ok(());
    }
    ctx.forbid(format!(
        "node {} is not allowed to update fields other than status.quantity and status.conditions: {}",
        ctx.quoted(),
        difference(&old, &new)
    ))
}

/// Lists the outermost fields that differ. Kubernetes prints a full diff instead.
fn difference(old: &Value, new: &Value) -> String {
    let mut names = Vec::new();
    for section in ["metadata", "spec", "status"] {
        let fields = unstructured::map(&old[section]).chain(unstructured::map(&new[section]));
        let differ = fields.filter(|(name, _)| old[section].get(name) != new[section].get(name));
        names.extend(differ.map(|(name, _)| format!("{section}.{name}")));
    }
    names.sort();
    names.dedup();
    names.join(", ")
}

/// Returns the object's name: from the body on CREATE, otherwise from the URL.
fn name<'a>(ctx: &NodeRequest<'a>) -> &'a str {
    match ctx.request.operation {
        Operation::Create => object::name(ctx.object),
        _ => ctx.request.name,
    }
}

fn lease(ctx: &NodeRequest<'_>) -> Result<()> {
    if ctx.request.namespace != LEASE_NAMESPACE {
        return ctx.forbid(format!(
            "can only access leases in the {} system namespace",
            quote(LEASE_NAMESPACE)
        ));
    }
    if name(ctx) != ctx.node {
        return ctx.forbid("can only access node lease with the same name as the requesting node");
    }
    Ok(())
}

fn csi_node(ctx: &NodeRequest<'_>) -> Result<()> {
    if name(ctx) != ctx.node {
        return ctx.forbid("can only access CSINode with the same name as the requesting node");
    }
    if ctx.request.subresource == "status" {
        return ctx.forbid("CSIVolumeHealth feature gate is disabled");
    }
    Ok(())
}

fn slice(ctx: &NodeRequest<'_>) -> Result<()> {
    let (object, does) = match ctx.request.operation {
        Operation::Create => (ctx.object, "create"),
        Operation::Delete => (ctx.request.previous(), "delete"),
        Operation::Update | Operation::Connect => return Ok(()),
    };
    if object["spec"]["nodeName"] == ctx.node {
        return Ok(());
    }
    ctx.forbid(format!(
        "can only {does} ResourceSlice with the same NodeName as the requesting node"
    ))
}

#[cfg(test)]
mod tests;
