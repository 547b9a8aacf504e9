//! The UPDATE verb (PUT): replaces an object.

use api::status::Reason;
use bytes::Bytes;
use http::Response;
use serde_json::Value;

use super::admit::Admission;
use super::decode::{self, Expected};
use super::store::{Attempts, Change, Found};
use super::{baseline, create, managed_fields, strategy, unenforced, write_policy};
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
    let admission = Admission::begin(cache, ctx, Operation::Update).await?;
    for _ in 0..TRIES {
        let mut attempts = Attempts::begin(cache, ctx, &rest, Some(&admission)).await?;
        loop {
            let change = match attempts.found() {
                Some(found) => replace(&admission, ctx, found, object.clone()).await,
                None => Err(ctx.not_found()),
            };
            match attempts.commit(change).await {
                Ok(None) => {}
                Ok(Some(written)) => return response::object(ctx, 200, &written.object),
                Err(status) if may_create && attempts.is_absent(&status) => break,
                Err(status) => return Err(status),
            }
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

/// Returns the change that a client's update makes to the stored object.
pub(super) async fn replace(
    admission: &Admission<'_>,
    ctx: &RequestContext,
    found: &Found,
    mut new: Value,
) -> Result<Change> {
    baseline::align(ctx, found, &mut new)?;
    new = managed_fields::written(ctx, Some(&found.object), new)?;
    replace_with_managed_fields(admission, ctx, found, new).await
}

/// Admits and validates a client's update whose `managedFields` are already set.
pub(super) async fn replace_with_managed_fields(
    admission: &Admission<'_>,
    ctx: &RequestContext,
    found: &Found,
    mut new: Value,
) -> Result<Change> {
    baseline::align(ctx, found, &mut new)?;
    let mut old = baseline::of(ctx, found, &new)?;
    admission.mutate(&mut new, Some(&old.object)).await?;
    if admission.is_dynamic() {
        baseline::align(ctx, found, &mut new)?;
        old = baseline::of(ctx, found, &new)?;
    }
    strategy::prepare_update(ctx, &mut new, &old)?;
    admission.check(&new, Some(&old.object)).await?;
    Ok(conclude(ctx, found, new))
}

/// Returns the change that an update by the server itself makes, which only the built-in admission plugins see.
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

/// Like [`change`], for an update whose `managedFields` are already set.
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
    Ok(conclude(ctx, found, new))
}

/// Returns the change for an admitted and valid update.
pub(super) fn conclude(ctx: &RequestContext, found: &Found, new: Value) -> Change {
    if strategy::is_released(&new) {
        return Change::Delete;
    }
    unenforced::warn(ctx, &new);
    // A write that does nothing does not count as one.
    let new = api::apply::keep_times(&found.object, new);
    if new == found.object {
        return Change::Keep(new);
    }
    Change::Write(new)
}
