//! `NodeRestriction` for TokenRequests: a kubelet gets service account tokens only for the pods it runs, with the
//! audiences their volumes need.

use serde_json::Value;

use super::{NodeRequest, audience};
use crate::admission::request::{Operation, PermissionCheck};
use crate::admission::unstructured;
use crate::fault::Result;
use crate::object;

pub(super) fn request(ctx: &NodeRequest<'_>) -> Result<()> {
    let request = ctx.request;
    if request.operation != Operation::Create || request.subresource != "token" {
        return Ok(());
    }
    let bound = &ctx.object["spec"]["boundObjectRef"];
    let name = unstructured::text(&bound["name"]);
    if bound["apiVersion"] != "v1" || bound["kind"] != "Pod" || name.is_empty() {
        return ctx.forbid("node requested token not bound to a pod");
    }
    let uid = unstructured::text(&bound["uid"]);
    if uid.is_empty() {
        return ctx.forbid("node requested token with a pod binding without a uid");
    }
    let pod = ctx.pod(name)?;
    if uid != object::metadata_str(&pod, "uid") {
        return ctx.forbid(format!(
            "the UID in the bound object reference ({uid}) does not match the UID in record. The object \
             might have been deleted and then recreated"
        ));
    }
    if pod["spec"]["nodeName"] != ctx.node {
        return ctx.forbid("node requested token bound to a pod scheduled on a different node");
    }
    for_audience(ctx, &pod)
}

fn for_audience(ctx: &NodeRequest<'_>, pod: &Value) -> Result<()> {
    let mut audiences = unstructured::items(&ctx.object["spec"]["audiences"])
        .iter()
        .map(unstructured::text);
    let requested = audiences.next().unwrap_or_default();
    if audiences.next().is_some() {
        return ctx.forbid("node may only request 0 or 1 audiences");
    }
    let quoted = api::status::text::quote(requested);
    let referenced = audience::is_referenced(ctx, pod, requested);
    let verb = "request-serviceaccounts-token-audience";
    if matches!(referenced, Ok(true))
        || (ctx.request.may)(&permission_check(ctx, verb, requested, ctx.request.name))
    {
        return Ok(());
    }
    if let Err(error) = referenced {
        return ctx.forbid(format!("error validating audience {quoted}: {error}"));
    }
    let user = &ctx.request.user.name;
    ctx.forbid(format!(
        "{user} is not authorized to request tokens for audience {quoted}"
    ))
}

/// Builds a permission check in the namespace and API group of the request.
pub(super) fn permission_check<'a>(
    ctx: &NodeRequest<'a>,
    verb: &'a str,
    resource: &'a str,
    name: &'a str,
) -> PermissionCheck<'a> {
    PermissionCheck {
        verb,
        group: ctx.request.group,
        version: ctx.request.version,
        resource,
        namespace: ctx.request.namespace,
        name,
    }
}
