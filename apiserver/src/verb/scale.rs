//! The `scale` subresource, shared by all kinds that have a replica count.

use api::schema::{Gvk, builtin};
use api::selector::LabelSelector;
use bytes::Bytes;
use http::Response;
use serde_json::{Value, json};

use super::admit::Admission;
use super::decode::{self, Expected};
use super::list::freshen;
use super::options::Version;
use super::store::{self, Attempts, Found};
use super::{baseline, convert, managed_fields, patch, strategy, update};
use crate::admission::Operation;
use crate::cache::Cache;
use crate::custom;
use crate::fault::{Result, Status};
use crate::object;
use crate::request_context::RequestContext;
use crate::response;
use crate::serve::Body;

/// Returns the `Scale` kind, which all scalable resources share.
fn expected() -> Result<Expected<'static>> {
    let kind = Gvk::new("autoscaling", "v1", "Scale");
    let id = builtin().kind(&kind).ok_or_else(Status::no_such_resource)?;
    Ok(Expected {
        kind,
        schema: (builtin(), id),
    })
}

/// Returns an object's `Scale`; `for_update` is set when it is about to be changed.
fn scale_of(ctx: &RequestContext, whole: &Value, for_update: bool) -> Result<Value> {
    if let Some(custom) = &ctx.endpoint.custom {
        return custom::scale_of(custom, whole, for_update);
    }
    let metadata = &whole["metadata"];
    let selector = &whole["spec"]["selector"];
    let selector = match whole["kind"].as_str() {
        Some("ReplicationController") => LabelSelector::from_map(selector),
        _ => {
            let read = LabelSelector::from_object(selector);
            read.map_err(|error| Status::bad_request(error.to_string()))?
        }
    };
    let mut scale = json!({
        "metadata": {
            "name": metadata["name"],
            "namespace": metadata["namespace"],
            "uid": metadata["uid"],
            "resourceVersion": metadata["resourceVersion"],
            "creationTimestamp": metadata["creationTimestamp"],
        },
        "spec": {"replicas": whole["spec"]["replicas"].as_i64().unwrap_or(0)},
        "status": {
            "replicas": whole["status"]["replicas"].as_i64().unwrap_or(0),
            "selector": selector.to_string(),
        },
    });
    let expected = expected()?;
    let (schema, id) = expected.schema;
    api::wire::normalize(schema, id, &mut scale).map_err(Status::internal)?;
    decode::name(&mut scale, &expected.kind);
    Ok(scale)
}

/// Reads, replaces or patches a scale.
///
/// # Errors
/// The `Scale` is invalid or rejected, or the object does not exist.
pub async fn answer(cache: &Cache, ctx: &RequestContext, body: &Bytes) -> Result<Response<Body>> {
    let rest = ctx.rest();
    if ctx.info.verb == "get" {
        freshen(cache, Version::Latest).await?;
        let entry = cache.bucket(&ctx.endpoint.folder).get(&rest);
        let entry = entry.ok_or_else(|| ctx.not_found())?;
        let found = store::of_entry(ctx, &convert::entry(cache, ctx, entry).await?)?;
        return response::object(ctx, 200, &scale_of(ctx, &found.object, false)?);
    }
    let expected = expected()?;
    let asked = match ctx.info.verb {
        "update" => Some(decode::object(ctx, body, &expected)?),
        _ => None,
    };
    let admission = Admission::begin(cache, ctx, Operation::Update).await?;
    let mut attempts = Attempts::begin(cache, ctx, &rest, Some(&admission)).await?;
    loop {
        let change = async {
            let found = attempts.found().ok_or_else(|| ctx.not_found())?;
            let old = scale_of(ctx, &found.object, true)?;
            let mut scale = match &asked {
                Some(asked) => asked.clone(),
                None => patch::changed(ctx, &old, body, &expected)?,
            };
            let shown = scale_of(ctx, &found.object, false)?;
            admission.mutate(&mut scale, Some(&shown)).await?;
            let new = scaled(ctx, found, &old, &scale)?;
            let mut new = managed_fields::written(ctx, Some(&found.object), new)?;
            let baseline = baseline::of(ctx, found, &new)?;
            strategy::prepare_update(ctx, &mut new, &baseline)?;
            admission
                .check(&scale_of(ctx, &new, false)?, Some(&shown))
                .await?;
            Ok(update::conclude(ctx, found, new))
        }
        .await;
        if let Some(written) = attempts.commit(change).await? {
            return response::object(ctx, 200, &scale_of(ctx, &written.object, false)?);
        }
    }
}

/// Returns the object with the replicas of a `Scale`.
fn scaled(ctx: &RequestContext, found: &Found, old: &Value, scale: &Value) -> Result<Value> {
    if object::name(scale) != object::name(old) {
        let (named, name) = (object::name(scale), object::name(old));
        return Err(Status::bad_request(format!(
            "the name of the object ({named}) does not match the name on the URL ({name})"
        )));
    }
    let replicas = scale["spec"]["replicas"].as_i64().unwrap_or(0);
    if replicas < 0 {
        use api::status::field::{Error, Path};
        let why = "must be greater than or equal to 0";
        let error = Error::invalid(&Path::new("spec.replicas"), replicas, why);
        return Err(Status::invalid(
            "autoscaling",
            "Scale",
            object::name(scale),
            &[error],
        ));
    }
    let mut new = found.object.clone();
    if let Some(custom) = &ctx.endpoint.custom {
        custom::set_scale(custom, &mut new, scale)?;
        return Ok(new);
    }
    new["spec"]["replicas"] = replicas.into();
    let revision = object::text(scale, "resourceVersion");
    object::set(&mut new, "resourceVersion", Some(revision.into()));
    Ok(new)
}
