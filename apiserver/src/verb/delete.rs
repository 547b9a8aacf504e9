//! The DELETE and DELETECOLLECTION verbs.

mod by_section;

use bytes::Bytes;
use http::{Response, StatusCode};
use serde_json::Value;

use self::by_section::Progress;
use super::admit::Admission;
use super::convert;
use super::deletion::{self, DeleteStrategy, FOREGROUND, ORPHAN, Options, PreconditionError, Step};
use super::options::ListOptions;
use super::selector::Selector;
use super::store::{Attempts, Change, Written};
use super::{list, strategy, unsafe_delete, write_options};
use crate::admission::Operation;
use crate::cache::{Cache, Decompressor, Object};
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;
use crate::serve::Body;
use crate::storage::is_store_full;
use crate::{kind, object, response};

/// The object to delete.
#[derive(Clone, Copy)]
struct Target<'a> {
    relative_key: &'a str,
    name: &'a str,
    /// The UID under which it was listed. A later object of the same name counts as absent.
    uid: Option<&'a str>,
}

#[derive(serde::Deserialize)]
struct Identity {
    uid: String,
}

/// Deletes the object that the path names.
///
/// # Errors
/// The object does not exist, or a precondition fails.
pub(crate) async fn delete(
    cache: &Cache,
    ctx: &RequestContext,
    body: &Bytes,
) -> Result<Response<Body>> {
    let (options, is_unsafe) = write_options::delete(ctx, body)?;
    if is_unsafe {
        return Box::pin(unsafe_delete::delete(cache, ctx)).await;
    }
    warn_of_default_policy(ctx, &options);
    let (endpoint, name) = (&ctx.endpoint, &ctx.info.name);
    let admission = Admission::begin(cache, ctx, Operation::Delete).await?;
    let relative_key = &ctx.rest();
    let target = Target {
        relative_key,
        name,
        uid: None,
    };
    let mut written = match by_section::delete_pod(cache, ctx, &admission, &options).await? {
        Progress::Done(version) => return version.respond(ctx, StatusCode::OK),
        Progress::Marked(marked) => remove_marked(cache, ctx, target, &options, marked).await?,
        Progress::None => remove_if(cache, ctx, target, &options, Some(&admission)).await?,
    };
    if written.is_deleted && !kind::of(endpoint).deletion.returns_object {
        let uid = object::metadata_str(&written.object, "uid");
        let status = Status::deleted(&endpoint.group, &endpoint.plural, name, uid).to_value();
        return Ok(response::encoded(200, ctx.accepted.encoding, &status));
    }
    // The deletion has happened: if the conversion fails, the client gets the object in its stored version.
    let _ = convert::object(cache, ctx, &mut written.object).await;
    // Only clients that use the deprecated option get 202 for a deletion that has not finished.
    let is_accepted = !written.is_deleted && options.orphans == Some(false);
    response::object(ctx, if is_accepted { 202 } else { 200 }, &written.object)
}

/// Deletes the objects of a collection that match the selectors.
///
/// # Errors
/// The options are invalid, or an object cannot be deleted.
pub(crate) async fn delete_collection(
    cache: &Cache,
    ctx: &RequestContext,
    body: &Bytes,
) -> Result<Response<Body>> {
    /// How many objects of an uncached resource are read before they are deleted.
    const UNCACHED_PAGE: usize = 10_000;
    let mut listing = ListOptions::read(&ctx.query, false)?;
    let selector = Selector::of(ctx, &listing)?;
    let (options, _) = write_options::delete(ctx, body)?;
    warn_of_default_policy(ctx, &options);
    // Reading all Events first could use up the request's time, and each retry would read them again.
    let is_paged = !cache.holds(&ctx.endpoint.folder)
        && listing.limit == 0
        && ctx.query.text("resourceVersion").is_empty();
    if is_paged {
        listing.limit = UNCACHED_PAGE;
    }
    let mut deleted = Vec::new();
    loop {
        let mut page = list::read_page(cache, ctx, &listing, &selector).await?;
        remove_each(cache, ctx, &page.items, &options).await?;
        deleted.append(&mut page.items);
        if !is_paged || page.next.is_empty() {
            page.items = deleted;
            return response::page(ctx, page);
        }
        listing.next = page.next;
    }
}

/// Deletes the listed objects that still exist.
async fn remove_each(
    cache: &Cache,
    ctx: &RequestContext,
    objects: &[Object],
    options: &Options,
) -> Result<()> {
    super::corrupt::check(cache, ctx, objects)?;
    let admission = Admission::begin(cache, ctx, Operation::Delete).await?;
    let mut decompressor = Decompressor::default();
    for object in objects {
        let entry = object.brief_entry(&mut decompressor);
        let metadata = entry
            .metadata_json()
            .and_then(|it| serde_json::from_str::<Identity>(it).ok());
        let target = Target {
            relative_key: &entry.key,
            name: entry.name(),
            uid: metadata.as_ref().map(|it| &*it.uid),
        };
        match remove_if(cache, ctx, target, options, Some(&admission)).await {
            Err(status) if status.code != 404 => return Err(status),
            _ => {}
        }
    }
    Ok(())
}

/// Deletes one object, or marks it for deletion.
///
/// # Errors
/// The object does not exist, or a precondition fails.
pub(crate) async fn remove(
    cache: &Cache,
    ctx: &RequestContext,
    relative_key: &str,
    name: &str,
    options: &Options,
) -> Result<Written> {
    let admission = Admission::begin(cache, ctx, Operation::Delete).await?;
    let target = Target {
        relative_key,
        name,
        uid: None,
    };
    remove_if(cache, ctx, target, options, Some(&admission)).await
}

/// Deletes an object whose deletion has already passed admission.
///
/// # Errors
/// The object does not exist, or a precondition fails.
pub(crate) async fn remove_admitted(
    cache: &Cache,
    ctx: &RequestContext,
    relative_key: &str,
    name: &str,
    options: &Options,
) -> Result<Written> {
    let target = Target {
        relative_key,
        name,
        uid: None,
    };
    remove_if(cache, ctx, target, options, None).await
}

/// Checks the UID and the resource version that the options require.
pub(super) fn check_preconditions(
    ctx: &RequestContext,
    name: &str,
    stored: &Value,
    options: &Options,
) -> Result<()> {
    let endpoint = &ctx.endpoint;
    deletion::check(stored, options).map_err(|error| {
        let Some(termination) = &kind::of(endpoint).deletion.termination else {
            return Status::conflict(strategy::kind_group(ctx), &endpoint.kind, name, error);
        };
        let (field, asked, found) = match error {
            PreconditionError::Uid { asked, found } => ("UID", asked, found),
            PreconditionError::Revision { asked, found } => ("ResourceVersion", asked, found),
        };
        let failed = termination.precondition_failed;
        let why =
            format!("{failed}: {field} in precondition: {asked}, {field} in object meta: {found}");
        Status::conflict(&endpoint.group, &endpoint.plural, name, why)
    })
}

fn warn_of_default_policy(ctx: &RequestContext, options: &Options) {
    if let Some(warning) = kind::of(&ctx.endpoint).deletion.default_propagation_warning
        && options.propagation.is_none()
        && options.orphans.is_none()
    {
        ctx.warn(warning);
    }
}

async fn remove_if(
    cache: &Cache,
    ctx: &RequestContext,
    target: Target<'_>,
    options: &Options,
    admission: Option<&Admission<'_>>,
) -> Result<Written> {
    if options.is_dry {
        ctx.query.set_dry_run();
    }
    let (written, then_delete) = write_step(cache, ctx, target, options, admission).await?;
    if !then_delete {
        return Ok(written);
    }
    remove_marked(cache, ctx, target, options, written.object).await
}

/// Deletes an object whose grace period is zero, once watchers can see its `deletionTimestamp`.
async fn remove_marked(
    cache: &Cache,
    ctx: &RequestContext,
    target: Target<'_>,
    options: &Options,
    marked: Value,
) -> Result<Written> {
    // A dry run has not stored the timestamp.
    if !ctx.query.is_dry_run() {
        let mut options = options.clone();
        options.uid = Some(object::metadata_str(&marked, "uid").to_owned());
        options.revision = None;
        match Box::pin(write_step(cache, ctx, target, &options, None)).await {
            Ok((second, _)) => return Ok(second),
            // A kubelet that saw the mark was faster, and another pod may have the name by now.
            Err(status) if matches!(status.code, 404 | 409) => {}
            Err(status) => return Err(status),
        }
    }
    Ok(Written {
        object: marked,
        is_deleted: true,
    })
}

/// Takes one step of a deletion. Returns its result, and whether the removal follows at once.
async fn write_step(
    cache: &Cache,
    ctx: &RequestContext,
    target: Target<'_>,
    options: &Options,
    admission: Option<&Admission<'_>>,
) -> Result<(Written, bool)> {
    let endpoint = &ctx.endpoint;
    let Target {
        relative_key,
        name,
        uid,
    } = target;
    let mut attempts = Attempts::begin(cache, ctx, relative_key, admission).await?;
    loop {
        let mut is_marked_only = false;
        let change = async {
            let not_found = || Status::not_found(&endpoint.group, &endpoint.plural, name);
            let stored = &attempts.found().ok_or_else(not_found)?.object;
            if uid.is_some_and(|uid| uid != object::metadata_str(stored, "uid")) {
                return Err(not_found());
            }
            check_preconditions(ctx, name, stored, options)?;
            let options = &with_grace_period(ctx, stored, options);
            let change = match step(ctx, stored, options) {
                Step::Pending => return Ok(Change::Keep(stored.clone())),
                Step::Delete => Change::Delete,
                Step::Mark {
                    object,
                    then_delete,
                } => {
                    is_marked_only = then_delete;
                    Change::between(stored, object)
                }
            };
            if let Some(admission) = admission {
                admission.check_delete(name, stored, options).await?;
            }
            Ok(change)
        }
        .await;
        let written = match attempts.commit(change).await {
            // A full store takes no mark, and deleting is how room is made.
            Err(status) if is_marked_only && is_store_full(&status.message) => {
                is_marked_only = false;
                attempts.commit(Ok(Change::Delete)).await?
            }
            outcome => outcome?,
        };
        if let Some(written) = written {
            return Ok((written, is_marked_only));
        }
    }
}

/// Returns the options with the grace period that the kind gives this object, which is also what admission sees.
fn with_grace_period(ctx: &RequestContext, stored: &Value, requested: &Options) -> Options {
    let mut options = requested.clone();
    if let Some(period) = kind::of(&ctx.endpoint).deletion.grace_period
        && !object::is_deleting(stored)
    {
        options.grace = Some(period(stored, requested.grace));
    }
    options
}

/// Decides the next step by the options and the kind's strategy.
fn step(ctx: &RequestContext, stored: &Value, requested: &Options) -> Step {
    let strategy = &kind::of(&ctx.endpoint).deletion;
    let is_deleting = object::is_deleting(stored);
    if let Some(termination) = strategy.termination.as_ref().filter(|_| !is_deleting) {
        let mut object = stored.clone();
        (termination.begin)(&mut object, requested, ctx.now);
        object::set(
            &mut object,
            "deletionTimestamp",
            Some(object::time(ctx.now).into()),
        );
        return Step::Mark {
            object,
            then_delete: false,
        };
    }
    if (strategy.is_held)(stored) {
        return Step::Pending;
    }
    let mut options = requested.clone();
    let grace = strategy
        .grace_period
        .map(|period| period(stored, requested.grace));
    if object::finalizers(stored).all(|name| name != ORPHAN && name != FOREGROUND) {
        options.propagation = options.propagation.or(strategy.default_propagation);
    }
    let is_collected = strategy.default_propagation.is_some();
    deletion::step(
        stored,
        &options,
        DeleteStrategy {
            grace,
            is_collected,
        },
        ctx.now,
    )
}
