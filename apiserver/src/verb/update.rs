//! The UPDATE (PUT) and PATCH verbs, which differ only in their [`Edit`].
//!
//! ```text
//! stored object ─▶ edit ─▶ mutating admission ─▶ resourceVersion ─▶ allocation ─▶ strategy ─▶ validating admission
//!       ▲                                                                                            │
//!       └───────────────────────────────── conflict ◀── compare-and-swap ◀── quota ◀─────────────────┘
//! ```

mod by_section;

use api::apply::Versions;
use api::status::Reason;
use bytes::Bytes;
use http::{Response, StatusCode};
use serde_json::Value;

use super::admit::{Admission, refresh_for_access_check};
use super::apply::Configuration;
use super::edit::Edit;
use super::patch::{Document, PatchType, patch_type};
use super::replacement::Replacement;
use super::store::{Attempts, Change, Found, Written};
use super::{
    allocation, baseline, convert, create, managed_fields, owner_references, scale, strategy,
    unenforced,
};
use crate::admission::Operation;
use crate::cache::{Cache, Wait};
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;
use crate::response;
use crate::serve::Body;

/// Replaces an object by that of the body. Some resources create it if it does not exist.
///
/// # Errors
/// The body is invalid, the update is rejected or conflicts, or the object does not exist.
pub async fn update(cache: &Cache, ctx: &RequestContext, body: &Bytes) -> Result<Response<Body>> {
    let admission = Admission::begin(cache, ctx, Operation::Update).await;
    if let Ok(admission) = &admission
        && let Some(version) = by_section::replace(cache, ctx, admission, body).await?
    {
        return version.respond(ctx, StatusCode::OK);
    }
    // The error of an invalid body comes first.
    let edit = Edit::Replace(Replacement::decode(ctx, body)?);
    edit_whole(cache, ctx, &admission?, &edit).await
}

/// Patches the addressed object. A server-side apply creates it if it does not exist.
///
/// # Errors
/// The patch is invalid or does not apply, its result is rejected, or the object does not exist.
pub async fn patch(cache: &Cache, ctx: &RequestContext, body: &Bytes) -> Result<Response<Body>> {
    let edit = match patch_type(ctx)? {
        PatchType::Apply => Edit::Apply(Configuration::parse(body)?),
        kind => Edit::Patch(Document::parse(kind, body)?),
    };
    let admission = Admission::begin(cache, ctx, Operation::Update).await?;
    if ctx.info.subresource == "status"
        && let Some(version) = by_section::patch_status(cache, ctx, &admission, &edit).await?
    {
        return version.respond(ctx, StatusCode::OK);
    }
    edit_whole(cache, ctx, &admission, &edit).await
}

/// Returns the change that an update by the server itself makes, which only the built-in admission plugins see.
///
/// # Errors
/// Admission or validation rejects the update.
pub(crate) fn change(
    cache: &Cache,
    ctx: &RequestContext,
    found: &Found,
    mut new: Value,
) -> Result<Change> {
    baseline::drop_empty_lists(ctx, &mut new, &found.object)?;
    new = managed_fields::written(ctx, Some(&found.object), new)?;
    let admission = Admission::new(cache, ctx, Operation::Update);
    strategy::check_precondition(cache, ctx, "uid", &new, &found.object)?;
    let old = baseline::of(ctx, found, &new)?;
    admission.admit(&mut new, Some(&old.object))?;
    strategy::prepare_update(ctx, &mut new, &old)?;
    admission.validate(Some(&new), Some(&old.object))?;
    Ok(conclude(cache, ctx, found, new, &mut None))
}

/// Edits the addressed object, or creates it if the edit and the kind allow that.
async fn edit_whole(
    cache: &Cache,
    ctx: &RequestContext,
    admission: &Admission<'_>,
    edit: &Edit<'_>,
) -> Result<Response<Body>> {
    loop {
        if let Some(written) = write(cache, ctx, admission, edit).await? {
            let object = &written.object;
            return match ctx.info.subresource.as_str() {
                "scale" => response::object(ctx, 200, &scale::of(ctx, object)?),
                _ if written.is_deleted => response::object(ctx, 200, object),
                _ => response::written(cache, ctx, 200, object),
            };
        }
        let bucket = cache.bucket(&ctx.endpoint.folder);
        let events = bucket.event_count();
        let new = edit.create(cache, ctx)?;
        create::may_create(ctx)?;
        match Box::pin(create::create_with_managed_fields(cache, ctx, new)).await {
            Err(status) if is_name_taken(ctx, &status) => {
                let view = cache.latest(Wait::Short).await?;
                view.load(&ctx.endpoint.folder, &ctx.rest()).await?;
                // A webhook can give the same answer, and would repeat it.
                let has_no_rival = view.uncached.is_none() && bucket.event_count() == events;
                if has_no_rival && view.get(&ctx.endpoint.folder, &ctx.rest()).await?.is_none() {
                    return Err(status);
                }
            }
            outcome => return response::object(ctx, 201, &outcome?),
        }
    }
}

/// Whether someone else has created the addressed object, which can then be updated.
fn is_name_taken(ctx: &RequestContext, failure: &Status) -> bool {
    let details = failure.details.as_ref();
    failure.reason == Reason::AlreadyExists
        && details.is_some_and(|it| it.name == ctx.info.name && *it.kind == *ctx.endpoint.plural)
}

/// Writes the edited object, and returns it. `None` if there is no object.
async fn write(
    cache: &Cache,
    ctx: &RequestContext,
    admission: &Admission<'_>,
    edit: &Edit<'_>,
) -> Result<Option<Written>> {
    let mut attempts = Attempts::begin(cache, ctx, &ctx.rest(), Some(admission)).await?;
    loop {
        let (mut reserved, mut released) = (Value::Null, None);
        let change = async {
            let found = attempts.found().ok_or_else(|| ctx.not_found())?;
            let new = match ctx.info.subresource.as_str() {
                "scale" => Box::pin(scale::admit(cache, ctx, admission, found, edit)).await?,
                _ => admit(cache, ctx, admission, found, edit, &mut reserved).await?,
            };
            Ok(conclude(cache, ctx, found, new, &mut released))
        }
        .await;
        let outcome = attempts.commit(change).await;
        if !matches!(&outcome, Ok(Some(written)) if !written.is_deleted) {
            allocation::release(cache, ctx, &reserved, &Value::Null).await;
        }
        match outcome {
            Ok(None) => {}
            Ok(Some(written)) => {
                let object = released.unwrap_or(written.object);
                return Ok(Some(Written { object, ..written }));
            }
            Err(status) if attempts.is_absent(&status) => return Ok(None),
            Err(status) => return Err(status),
        }
    }
}

/// Returns the edited object, admitted and valid. `reserved` gets what was allocated for it, also on an error.
async fn admit(
    cache: &Cache,
    ctx: &RequestContext,
    admission: &Admission<'_>,
    found: &Found,
    edit: &Edit<'_>,
    reserved: &mut Value,
) -> Result<Value> {
    let edited =
        |converted: Option<&dyn Versions>| edit.update(cache, ctx, converted, &found.object);
    let mut new = convert::across_versions(cache, ctx, edited).await?;
    let mut old = baseline::of(ctx, found, &new)?;
    admission.mutate(&mut new, &old.object).await?;
    if admission.is_dynamic() {
        old = baseline::of(ctx, found, &new)?;
    }
    owner_references::deduplicate_admitted(ctx, &mut new);
    strategy::check_replaces(ctx, &mut new, &old.object)?;
    refresh_for_access_check(cache, ctx, &new).await?;
    *reserved = allocation::reserve(cache, ctx, &mut new, &old.object).await?;
    strategy::before_update(Some(cache), ctx, &mut new, &old.object)?;
    admission.check(&new, Some(&old.object)).await?;
    Ok(new)
}

/// Returns the change for a valid update. One that removes the last finalizer deletes, and is left in `released`.
fn conclude(
    cache: &Cache,
    ctx: &RequestContext,
    found: &Found,
    new: Value,
    released: &mut Option<Value>,
) -> Change {
    let new = api::apply::keep_times(&found.object, new);
    if strategy::is_released(&new) {
        *released = Some(new);
        return Change::Delete;
    }
    unenforced::warn(cache, ctx, &new);
    Change::between(&found.object, new)
}
