//! The pod subresources `binding`, which assigns a pod to a node, and `eviction`, which deletes it if its
//! PodDisruptionBudget allows.

use api::schema::{Gvk, builtin};
use bytes::Bytes;
use http::Response;
use serde_json::{Value, json};

use super::admit::Admission;
use super::decode::{self, Expected};
use super::store::{self, Change};
use super::{delete, deletion, disruption, write_options};
use crate::admission::Operation;
use crate::cache::Cache;
use crate::fault::{Result, Status};
use crate::object;
use crate::request_context::RequestContext;
use crate::response;
use crate::serve::Body;

fn expected(kind: Gvk) -> Result<Expected<'static>> {
    let id = builtin().kind(&kind).ok_or_else(Status::no_such_resource)?;
    Ok(Expected {
        kind,
        schema: (builtin(), id),
    })
}

/// Builds the success `Status`.
fn done() -> Value {
    json!({"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success", "code": 201})
}

/// Binds a pod to a node.
///
/// # Errors
/// The pod is already bound, is terminating, or does not exist.
pub async fn bind(cache: &Cache, ctx: &RequestContext, body: &Bytes) -> Result<Response<Body>> {
    let mut binding = decode::object(ctx, body, &expected(Gvk::new("", "v1", "Binding"))?)?;
    Admission::new(cache, ctx, Operation::Create)
        .admit_part(&mut binding)
        .await?;
    let node = binding["target"]["name"]
        .as_str()
        .unwrap_or_default()
        .to_owned();
    let kind = binding["target"]["kind"].as_str().unwrap_or_default();
    if !matches!(kind, "" | "Node") || node.is_empty() {
        return Err(Status::bad_request(
            "must specify a target.name of kind Node",
        ));
    }
    let name = match ctx.info.name.as_str() {
        "" => object::name(&binding).to_owned(),
        name => name.to_owned(),
    };
    let rest = format!("{}/{name}", ctx.info.namespace);
    let uid = object::text(&binding, "uid");
    // The request may be for the resource `bindings`, which stores nothing.
    let served = ctx.shared.served();
    let pods = served.find("", "v1", "pods");
    let pods = pods.ok_or_else(Status::no_such_resource)?.clone();
    let ctx = &ctx.of_own(pods, &ctx.info.namespace, &name);
    let written = store::update(cache, ctx, &rest, |found| {
        let found = found.ok_or_else(|| Status::not_found("", "pods", &name))?;
        let conflict = |why: String| Status::conflict("", "pods/binding", &name, why);
        let mut pod = found.object.clone();
        let known = object::text(&pod, "uid");
        if !uid.is_empty() && uid != known {
            let why = format!(
                "Precondition failed: UID in precondition: {uid}, UID in object meta: {known}"
            );
            return Err(conflict(why));
        }
        if object::is_deleting(&pod) {
            return Err(conflict(format!(
                "pod {name} is being deleted, cannot be assigned to a host"
            )));
        }
        let taken = pod["spec"]["nodeName"].as_str().unwrap_or_default();
        if !taken.is_empty() {
            return Err(conflict(format!(
                "pod {name} is already assigned to node {taken:?}"
            )));
        }
        if pod["spec"]["schedulingGates"]
            .as_array()
            .is_some_and(|gates| !gates.is_empty())
        {
            return Err(conflict(format!(
                "pod {name} has non-empty .spec.schedulingGates"
            )));
        }
        pod["spec"]["nodeName"] = node.as_str().into();
        for (key, value) in binding["metadata"]["annotations"]
            .as_object()
            .into_iter()
            .flatten()
        {
            pod["metadata"]["annotations"][key] = value.clone();
        }
        set_condition(&mut pod, ctx);
        Ok(Change::Write(pod))
    });
    written.await?;
    Ok(response::encoded(201, ctx.accepted.encoding, &done()))
}

/// Sets the pod's `PodScheduled` condition.
fn set_condition(pod: &mut Value, ctx: &RequestContext) {
    let mut conditions = pod["status"]["conditions"]
        .as_array()
        .cloned()
        .unwrap_or_default();
    let scheduled = json!({
        "type": "PodScheduled",
        "status": "True",
        "lastProbeTime": null,
        "lastTransitionTime": deletion::time(ctx.now),
    });
    match conditions
        .iter_mut()
        .find(|condition| condition["type"] == "PodScheduled")
    {
        Some(known) if known["status"] == "True" => {}
        Some(known) => *known = scheduled,
        None => conditions.push(scheduled),
    }
    pod["status"]["conditions"] = conditions.into();
}

/// Deletes a pod if its PodDisruptionBudget allows that.
///
/// # Errors
/// The budget does not, or the pod does not exist.
pub async fn evict(cache: &Cache, ctx: &RequestContext, body: &Bytes) -> Result<Response<Body>> {
    let expected = expected(Gvk::new("policy", "v1", "Eviction"))?;
    let mut eviction = decode::object(ctx, body, &expected)?;
    // Before anything else, because these options can make the request a dry run.
    let options = write_options::read_delete(&eviction["deleteOptions"], ctx)?;
    let named = object::name(&eviction);
    if !named.is_empty() && named != ctx.info.name {
        return Err(Status::bad_request(
            "name in URL does not match name in Eviction object",
        ));
    }
    Admission::new(cache, ctx, Operation::Create)
        .admit_part(&mut eviction)
        .await?;
    let rest = ctx.rest();
    // The pod's state and the set of budgets decide, so neither may be stale.
    cache.catch_up().await?;
    let found = cache.bucket(&ctx.endpoint.folder).get(&rest);
    disruption::charge(cache, ctx, &*found.ok_or_else(|| ctx.not_found())?).await?;
    // The eviction was judged; its deletion is not judged once more.
    delete::remove_judged(cache, ctx, &rest, &ctx.info.name, &options).await?;
    Ok(response::encoded(201, ctx.accepted.encoding, &done()))
}
