//! The UPDATE verb (PUT): replaces an object.

use api::status::Reason;
use bytes::Bytes;
use http::Response;
use serde_json::Value;

use super::admit::Admission;
use super::decode::{self, Expected};
use super::store::{Change, Found, Written};
use super::{baseline, create, managed_fields, store, strategy, unenforced, write_policy};
use crate::admission::Operation;
use crate::cache::Cache;
use crate::fault::Result;
use crate::request_context::RequestContext;
use crate::response;
use crate::serve::Body;

#[allow(deprecated, reason = "alias of a released name")]
pub use crate::deprecated::in_verb_update::*;

/// Attempts to write an object that others create and delete at the same time.
const TRIES: usize = 8;

/// Replaces an object by that of the body. Some resources create it if it does not exist.
///
/// # Errors
/// The body is invalid, the update is rejected or conflicts, or the object does not exist.
pub async fn update(cache: &Cache, ctx: &RequestContext, body: &Bytes) -> Result<Response<Body>> {
    let expected = Expected {
        kind: ctx.endpoint.gvk(),
        schema: ctx.schema()?,
    };
    let mut object = decode::object(ctx, body, &expected)?;
    strategy::match_name(ctx, &mut object)?;
    create::match_namespace(ctx, &mut object)?;
    let rest = ctx.rest();
    let may_create = ctx.part.is_none() && write_policy::allows_create_on_update(&ctx.endpoint);
    for _ in 0..TRIES {
        let mut is_absent = false;
        let written = store::update_charged(cache, ctx, &rest, |found| {
            is_absent = found.is_none();
            let found = found.ok_or_else(|| ctx.not_found())?;
            change(cache, ctx, found, object.clone())
        });
        match written.await {
            Ok(Written { object, .. }) => return response::object(ctx, 200, &object),
            Err(status) if may_create && is_absent && status.reason == Reason::NotFound => {}
            Err(status) => return Err(status),
        }
        strategy::check_uid(ctx, &object, "")?;
        create::may_create(ctx)?;
        let mut new = object.clone();
        crate::object::set(&mut new, "resourceVersion", None);
        match create::insert(cache, ctx, new).await {
            Err(status) if status.reason == Reason::AlreadyExists => {}
            outcome => return response::object(ctx, 201, &outcome?),
        }
    }
    Err(ctx.stale())
}

/// Returns the change that an update makes to the stored object.
///
/// # Errors
/// Admission or validation rejects the update.
pub fn change(
    cache: &Cache,
    ctx: &RequestContext,
    found: &Found,
    mut new: Value,
) -> Result<Change> {
    baseline::align(ctx, found, &mut new)?;
    new = managed_fields::written(ctx, Some(&found.object), new)?;
    update_with_managed_fields(cache, ctx, found, new)
}

/// Admits and validates an update whose `managedFields` are already set.
///
/// # Errors
/// Admission or validation rejects the update.
pub fn update_with_managed_fields(
    cache: &Cache,
    ctx: &RequestContext,
    found: &Found,
    mut new: Value,
) -> Result<Change> {
    let admission = Admission::new(cache, ctx, Operation::Update);
    baseline::align(ctx, found, &mut new)?;
    let old = baseline::of(ctx, found, &new)?;
    admission.admit(&mut new, Some(&old.object))?;
    strategy::prepare_update(ctx, &mut new, &old)?;
    admission.validate(Some(&new), Some(&old.object))?;
    if strategy::is_released(&new) {
        return Ok(Change::Delete);
    }
    unenforced::warn(ctx, &new);
    // A write that does nothing does not count as one.
    let new = api::apply::keep_times(&found.object, new);
    if new == found.object {
        return Ok(Change::Keep(new));
    }
    Ok(Change::Write(new))
}
