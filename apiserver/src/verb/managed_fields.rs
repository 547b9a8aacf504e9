//! Field management: updates `metadata.managedFields` on every write.

use std::borrow::Cow;

use api::apply::{self, ApplyError, FieldSet, Request, SameSchema, Versions};
use api::schema::{Gvk, TypeId};
use api::status::Cause;
use api::versions;
use api::wire::MOST_NESTING;
use api::wire::nesting::is_too_deep;
use serde_json::Value;

use super::deletion::time;
use super::{decode, strategy};
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;

/// Converts between the two differently shaped versions of a kind.
struct VersionConverter<'a> {
    /// The version that objects are of here.
    own: &'a str,
    kind: &'a str,
}

impl Versions for VersionConverter<'_> {
    fn convert<'v>(
        &self,
        object: &'v Value,
        api_version: &str,
    ) -> std::result::Result<Option<(Cow<'v, Value>, TypeId)>, String> {
        // What is converted says itself what it is, but for what somebody applies.
        let from = object["apiVersion"].as_str().unwrap_or(self.own);
        let Some(id) = versions::type_of(api_version, self.kind) else {
            return Ok(None);
        };
        if from == api_version {
            return Ok(Some((Cow::Borrowed(object), id)));
        }
        let mut made = object.clone();
        decode::name(&mut made, &Gvk::parse(from, self.kind));
        versions::convert(&mut made, api_version).map_err(|error| error.to_string())?;
        Ok(Some((Cow::Owned(made), id)))
    }
}

/// Calls `then` with the field management settings of a request.
fn with<T>(ctx: &RequestContext, then: impl FnOnce(&Request<'_>) -> T) -> Result<T> {
    let (schema, id) = ctx.schema()?;
    let reset = match (strategy::splits_status(ctx), ctx.info.subresource.as_str()) {
        (true, "") => FieldSet::of(&["status"]),
        (_, "status") => FieldSet::of(&["spec"]),
        _ => FieldSet::of(&[]),
    };
    let agent = ctx.headers.get(http::header::USER_AGENT);
    let agent = agent
        .and_then(|agent| agent.to_str().ok())
        .unwrap_or_default();
    let manager = apply::manager_of_agent(ctx.query.text("fieldManager"), agent);
    let Gvk { kind, .. } = ctx.endpoint.gvk();
    let api_version = ctx.endpoint.api_version();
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
        now: &time(ctx.now),
        reset: &reset,
        versions: if has_twin { &twins } else { &same },
        custom: ctx.endpoint.custom.is_some(),
    }))
}

/// Returns an object with its `managedFields` updated for a write other than apply. `live` is `None` on create.
///
/// # Errors
/// The resource holds no objects of its own; the object nests too deeply.
pub fn written(ctx: &RequestContext, live: Option<&Value>, new: Value) -> Result<Value> {
    // An object that is stored too deep can still be changed, or its finalizers could never be removed.
    if is_too_deep(&new) && !live.is_some_and(is_too_deep) {
        return Err(Status::bad_request(format!(
            "the object is nested deeper than {MOST_NESTING} levels"
        )));
    }
    with(ctx, |request| match live {
        Some(live) => apply::update(request, live, new),
        None => apply::update(request, &apply::empty(request), new),
    })
}

/// Merges an applied configuration into the live object.
///
/// # Errors
/// The apply conflicts with another field manager, or does not match the schema.
pub fn applied(
    ctx: &RequestContext,
    live: Option<&Value>,
    applied: &Value,
    force: bool,
) -> Result<Value> {
    with(ctx, |request| apply::apply(request, live, applied, force))?.map_err(refuse)
}

fn refuse(error: ApplyError) -> Status {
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
        ApplyError::Failed(why) => Status {
            message: why.clone(),
            ..Status::internal(why)
        },
    }
}
