//! The pod subresource `binding` and the resource `bindings`, which assign a pod to a node.

use api::schema::Gvk;
use api::status::Reason;
use api::status::field::{self, Error, Path};
use api::unstructured::{items, map, text};
use bytes::Bytes;
use http::Response;
use serde_json::{Value, json};

use super::admit::Admission;
use super::decode::{self, Expected};
use super::sections::{Attempt, outlines};
use super::store::{Attempts, Change};
use super::strategy;
use crate::admission::Operation;
use crate::cache::Cache;
use crate::fault::{Result, Status};
use crate::kind::condition;
use crate::request_context::RequestContext;
use crate::serve::Body;
use crate::{object, response};

/// Binds a pod to a node.
///
/// # Errors
/// The pod is already bound, is terminating, or does not exist.
pub async fn bind(cache: &Cache, ctx: &RequestContext, body: &Bytes) -> Result<Response<Body>> {
    let expected = Expected::builtin(Gvk::new("", "v1", "Binding"))?;
    let mut binding = decode::object(ctx, body, &expected)?;
    strategy::match_namespace(ctx, &mut binding)?;
    validate(ctx, &binding)?;
    let name = object::name(&binding).to_owned();
    let admission = Admission::begin(cache, ctx, Operation::Create).await?;
    admission.admit_subresource(&mut binding).await?;
    // The request may be for the resource `bindings`, which stores nothing.
    let served = ctx.shared.served();
    let pods = served.find("", "v1", "pods");
    let pods = pods.ok_or_else(Status::no_such_resource)?.clone();
    let own = &ctx.loopback(pods, &ctx.info.namespace, &name);
    let decide = |pod: Option<Value>| {
        let mut pod = pod.ok_or_else(|| own.not_found())?;
        for field in ["uid", "resourceVersion"] {
            strategy::check_precondition(cache, own, field, &binding, &pod)?;
        }
        if let Some(why) = obstacle(&pod) {
            return Err(Status::conflict(
                "",
                "pods/binding",
                &name,
                format!("pod {name} {why}"),
            ));
        }
        let errors = api::validate::pod::bound(&binding, &pod);
        if !errors.is_empty() {
            return Err(Status::invalid("", "Binding", &name, &errors));
        }
        assign(&mut pod, &binding, own);
        Ok(pod)
    };
    if let Some(attempt) = Attempt::begin(cache, own, &admission).await
        && let Some(encoded) = attempt.edit(outlines::POD, |pod| {
            attempt.or_give_up(decide(Some(pod.clone())))
        })
        && attempt.commit(encoded).await?.is_some()
    {
        return Ok(created(ctx));
    }
    let mut attempts = Attempts::begin(cache, own, &own.rest(), None).await?;
    loop {
        let change = decide(attempts.take_object()).map(Change::Write);
        if attempts.commit(change).await?.is_some() {
            return Ok(created(ctx));
        }
    }
}

/// The response to a create that stores no object of its own.
pub(super) fn created(ctx: &RequestContext) -> Response<Body> {
    let status = json!({"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success", "code": 201});
    response::encoded(201, ctx.accepted.encoding, &status)
}

fn validate(ctx: &RequestContext, binding: &Value) -> Result<()> {
    let name = object::name(binding);
    if !ctx.info.name.is_empty() && name != ctx.info.name {
        let why = "name in URL does not match name in Binding object";
        return Err(Status::bad_request(why));
    }
    let (target, path) = (&binding["target"], Path::new("target"));
    let mut errors = Vec::new();
    let kind = text(&target["kind"]);
    if !matches!(kind, "" | "Node") {
        errors.push(Error::not_supported(
            &path.child("kind"),
            kind,
            ["Node", "<empty>"],
        ));
    }
    match text(&target["name"]) {
        "" => errors.push(Error::required(&path.child("name"), "")),
        _ if !errors.is_empty() => {}
        node => {
            let faults = api::validate::name::is_subdomain_name(node, false).into_iter();
            errors.extend(faults.map(|why| Error::invalid(&path.child("name"), node, why)));
        }
    }
    match field::aggregate(&errors) {
        Some(message) => Err(Status::failure(Reason::Unknown, message)),
        None if name.is_empty() => Err(Status::bad_request("Name parameter required.")),
        None => Ok(()),
    }
}

/// Returns why a pod cannot be bound.
fn obstacle(pod: &Value) -> Option<String> {
    let node = text(&pod["spec"]["nodeName"]);
    if object::is_deleting(pod) {
        Some("is being deleted, cannot be assigned to a host".to_owned())
    } else if !node.is_empty() {
        Some(format!("is already assigned to node {node:?}"))
    } else if !items(&pod["spec"]["schedulingGates"]).is_empty() {
        Some("has non-empty .spec.schedulingGates".to_owned())
    } else {
        None
    }
}

/// Copies the node, the annotations and the labels of a binding to its pod. Admission adds the node's topology labels.
fn assign(pod: &mut Value, binding: &Value, ctx: &RequestContext) {
    pod["spec"]["nodeName"] = binding["target"]["name"].clone();
    if let Some(status) = pod["status"].as_object_mut() {
        status.remove("nominatedNodeName");
    }
    for field in ["annotations", "labels"] {
        for (key, value) in map(&binding["metadata"][field]) {
            pod["metadata"][field][key] = value.clone();
        }
    }
    let scheduled = json!({"type": "PodScheduled", "status": "True", "lastProbeTime": null});
    condition::set(pod, scheduled, ctx.now);
}
