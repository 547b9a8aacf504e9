//! `NodeRestriction` for Pods: a kubelet may create only mirror pods, and may delete, evict or update the status of
//! only its own pods.

use api::status::text::quote;
use serde_json::Value;

use super::NodeRequest;
use crate::admission::request::Operation;
use crate::admission::service_account::references;
use crate::admission::unstructured;
use crate::fault::{Result, Status};
use crate::object;

const MIRROR: &str = "kubernetes.io/config.mirror";

pub(super) fn main_resource(ctx: &NodeRequest<'_>) -> Result<()> {
    let node = ctx.quoted();
    match ctx.request.operation {
        Operation::Create => create(ctx),
        Operation::Delete => {
            // The cache may have another pod of this name than the one that is deleted.
            let pod = match ctx.request.old {
                Some(pod) => pod,
                None => &ctx.pod(ctx.request.name)?,
            };
            if pod["spec"]["nodeName"] == ctx.node {
                return Ok(());
            }
            ctx.forbid(format!(
                "node {node} can only delete pods with spec.nodeName set to itself"
            ))
        }
        operation => ctx.forbid(format!(
            "unexpected operation {}, node {node} can only create and delete mirror pods",
            quote(operation.as_str())
        )),
    }
}

fn create(ctx: &NodeRequest<'_>) -> Result<()> {
    let (pod, node) = (ctx.object, ctx.quoted());
    if unstructured::annotation(pod, MIRROR).is_none() {
        return ctx.forbid(format!(
            "pod does not have {} annotation, node {node} can only create mirror pods",
            quote(MIRROR)
        ));
    }
    if pod["spec"]["nodeName"] != ctx.node {
        return ctx.forbid(format!(
            "node {node} can only create pods with spec.nodeName set to itself"
        ));
    }
    let owners: Vec<&Value> = unstructured::items(&pod["metadata"]["ownerReferences"])
        .iter()
        .collect();
    match owners.as_slice() {
        [owner] => owned(ctx, owner)?,
        [] => {
            return ctx.forbid(format!(
                "node {node} can only create pods with an owner reference set to itself"
            ));
        }
        _ => {
            return ctx.forbid(format!(
                "node {node} can only create pods with a single owner reference set to itself"
            ));
        }
    }
    match references::to_api(&pod["spec"]) {
        Ok(None) => Ok(()),
        Ok(Some(resource)) => ctx.forbid(format!(
            "node {node} can not create pods that reference {resource}"
        )),
        Err(error) => ctx.forbid(format!(
            "error checking mirror pod for API references: {error}"
        )),
    }
}

/// Checks a mirror pod's owner reference: it must name the node as controller, without `blockOwnerDeletion`.
fn owned(ctx: &NodeRequest<'_>, owner: &Value) -> Result<()> {
    let node = ctx.quoted();
    let is_itself =
        owner["apiVersion"] == "v1" && owner["kind"] == "Node" && owner["name"] == ctx.node;
    if !is_itself {
        return ctx.forbid(format!(
            "node {node} can only create pods with an owner reference set to itself"
        ));
    }
    if owner["controller"] != true {
        return ctx.forbid(format!(
            "node {node} can only create pods with a controller owner reference set to itself"
        ));
    }
    if owner["blockOwnerDeletion"] == true {
        return ctx.forbid(format!(
            "node {node} must not set blockOwnerDeletion on an owner reference"
        ));
    }
    let found = ctx.lookup.get("", "nodes", "", ctx.node);
    let found = found.ok_or_else(|| Status::not_found("", "node", ctx.node))?;
    // As in Kubernetes, "expected" is the UID in the reference and "got" is the Node's.
    let (expected, got) = (
        unstructured::text(&owner["uid"]),
        object::metadata_str(&found, "uid"),
    );
    if expected == got {
        return Ok(());
    }
    let node = ctx.node;
    ctx.forbid(format!(
        "node {node} UID mismatch: expected {expected} got {got}"
    ))
}

pub(super) fn status(ctx: &NodeRequest<'_>) -> Result<()> {
    if ctx.request.operation != Operation::Update {
        return ctx.unexpected();
    }
    let (old, new, node) = (ctx.request.previous(), ctx.object, ctx.quoted());
    if old["spec"]["nodeName"] != ctx.node {
        return ctx.forbid(format!(
            "node {node} can only update pod status for pods with spec.nodeName set to itself"
        ));
    }
    if !unstructured::map(&old["metadata"]["labels"])
        .eq(unstructured::map(&new["metadata"]["labels"]))
    {
        return ctx.forbid(format!(
            "node {node} cannot update labels through pod status"
        ));
    }
    let is_same = |field: &str| old["status"][field] == new["status"][field];
    if !is_same("resourceClaimStatuses") {
        return ctx.forbid(format!("node {node} cannot update resource claim statues"));
    }
    if !is_same("extendedResourceClaimStatus") {
        return ctx.forbid(format!(
            "node {node} cannot update extended resource claim status"
        ));
    }
    if !is_same("nodeAllocatableResourceClaimStatuses") {
        return ctx.forbid(format!(
            "node {node} cannot update node allocatable resource claim statuses"
        ));
    }
    Ok(())
}

pub(super) fn eviction(ctx: &NodeRequest<'_>) -> Result<()> {
    let operation = ctx.request.operation;
    if operation != Operation::Create {
        return ctx.forbid(format!("unexpected operation {operation}"));
    }
    let names = [ctx.request.name, object::name(ctx.object)];
    let Some(name) = names.into_iter().find(|name| !name.is_empty()) else {
        return ctx.forbid("could not determine pod from request data");
    };
    if ctx.pod(name)?["spec"]["nodeName"] == ctx.node {
        return Ok(());
    }
    let node = ctx.node;
    ctx.forbid(format!(
        "node {node} can only evict pods with spec.nodeName set to itself"
    ))
}
