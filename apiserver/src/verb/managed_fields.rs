//! Field management: updates `metadata.managedFields` on every write.

use std::borrow::Cow;

use api::apply::{self, ApplyError, FieldSet, Request, SameSchema, Versions};
use api::schema::{Gvk, TypeId};
use api::status::{Cause, Reason};
use api::versions;
use api::wire::MAX_NESTING;
use api::wire::nesting::is_too_deep;
use serde_json::Value;

use super::decode;
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;
use crate::{kind, object};

/// Converts between the two differently shaped versions of a kind.
struct VersionConverter<'a> {
    /// The request's API version.
    own: &'a str,
    kind: &'a str,
}

impl Versions for VersionConverter<'_> {
    fn convert<'v>(
        &self,
        object: &'v Value,
        api_version: &str,
    ) -> std::result::Result<Option<(Cow<'v, Value>, TypeId)>, String> {
        // Only an apply configuration can lack an `apiVersion`.
        let from = object["apiVersion"].as_str().unwrap_or(self.own);
        let Some(id) = versions::type_of(api_version, self.kind) else {
            return Ok(None);
        };
        if from == api_version {
            return Ok(Some((Cow::Borrowed(object), id)));
        }
        let mut converted = object.clone();
        decode::name(&mut converted, &Gvk::parse(from, self.kind));
        versions::convert(&mut converted, api_version).map_err(|error| error.to_string())?;
        Ok(Some((Cow::Owned(converted), id)))
    }
}

/// The name of a request's field manager.
pub(super) fn manager(ctx: &RequestContext) -> String {
    let agent = ctx.headers.get(http::header::USER_AGENT);
    let agent = agent.and_then(|agent| agent.to_str().ok());
    let agent = match ctx.is_loopback() {
        true => "kube-apiserver",
        false => agent.unwrap_or_default(),
    };
    apply::manager_of_agent(ctx.query.text("fieldManager"), agent)
}

/// Calls `then` with the field management settings of a request.
pub(super) fn with<T>(
    ctx: &RequestContext,
    converted: Option<&dyn Versions>,
    then: impl FnOnce(&Request<'_>) -> T,
) -> Result<T> {
    let expected = decode::Expected::of(ctx)?;
    let manager = manager(ctx);
    let (schema, id) = expected.schema;
    let api_version = expected.kind.api_version();
    let Gvk { kind, .. } = expected.kind;
    let same = SameSchema { id, served: &[] };
    let twins = VersionConverter {
        own: &api_version,
        kind: &kind,
    };
    let has_twin = versions::type_of(&api_version, &kind) == Some(id);
    Ok(then(&Request {
        schema,
        id,
        api_version: &api_version,
        kind: &kind,
        subresource: &ctx.info.subresource,
        manager: &manager,
        now: &object::time(ctx.now),
        reset: &FieldSet::of(kind::of(&ctx.endpoint).reset_fields(&ctx.info.subresource)),
        versions: converted.unwrap_or(if has_twin { &twins } else { &same }),
        custom: ctx.endpoint.custom.is_some() && ctx.info.subresource != "scale",
    }))
}

/// Returns an object with its `managedFields` updated for a write other than apply. `live` is `None` on create.
///
/// # Errors
/// The resource holds no objects of its own; the object nests too deeply.
pub(crate) fn written(ctx: &RequestContext, live: Option<&Value>, new: Value) -> Result<Value> {
    written_across(ctx, None, live, new)
}

/// Like [`written`], with the conversions of a CRD's webhook.
pub(super) fn written_across(
    ctx: &RequestContext,
    converted: Option<&dyn Versions>,
    live: Option<&Value>,
    new: Value,
) -> Result<Value> {
    // An object that is stored too deep can still be changed, or its finalizers could never be removed.
    if is_too_deep(&new) && !live.is_some_and(is_too_deep) {
        return Err(Status::bad_request(format!(
            "the object is nested deeper than {MAX_NESTING} levels"
        )));
    }
    with(ctx, converted, |request| match live {
        Some(live) => apply::update(request, live, new),
        None => apply::update(request, &apply::empty(request), new),
    })
}

/// Carries a request to reset the `managedFields` of a built-in kind, an empty list, over to the decoded object, which
/// has no empty lists.
pub(super) fn keep_reset(ctx: &RequestContext, sent_metadata: &Value, decoded: &mut Value) {
    let is_reset = sent_metadata["managedFields"]
        .as_array()
        .is_some_and(Vec::is_empty);
    if is_reset && ctx.endpoint.custom.is_none() {
        object::set(decoded, "managedFields", Some(serde_json::json!([{}])));
    }
}

/// Merges an applied configuration into the live object. `converted` has the conversions of a CRD's webhook.
pub(super) fn applied(
    ctx: &RequestContext,
    converted: Option<&dyn Versions>,
    live: Option<&Value>,
    applied: &Value,
    force: bool,
) -> Result<Value> {
    with(ctx, converted, |request| {
        apply::apply(request, live, applied, force)
    })?
    .map_err(to_status)
}

fn to_status(error: ApplyError) -> Status {
    match error {
        ApplyError::Conflicts(conflicts) => {
            let causes = conflicts.iter().map(|conflict| Cause {
                reason: "FieldManagerConflict".to_owned(),
                message: conflict.message(),
                field: conflict.field.clone(),
            });
            Status::apply_conflict(causes.collect(), conflicts.to_string())
        }
        ApplyError::Malformed(why) => Status::bad_request(why),
        ApplyError::Failed(why) => Status::failure(Reason::Unknown, why),
    }
}
