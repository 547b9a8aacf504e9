//! The DELETE and DELETECOLLECTION verbs.

use bytes::Bytes;
use http::Response;
use serde_json::Value;

use super::admit::Admission;
use super::deletion::{self, DeleteStrategy, Options, Propagation, Step};
use super::list::{self, Selector};
use super::options::ListOptions;
use super::store::{self, Attempts, Change, Written};
use super::{write_options, write_policy};
use crate::admission::Operation;
use crate::cache::Cache;
use crate::custom;
use crate::fault::{Result, Status};
use crate::object;
use crate::request_context::RequestContext;
use crate::response;
use crate::serve::Body;

pub use super::write_options::read_delete as read_options;

/// The warning for a Job that is deleted without a propagation policy.
const JOB_ORPHANS: &str = "child pods are preserved by default when jobs are deleted; set propagationPolicy=Background to remove them or set propagationPolicy=Orphan to suppress this warning";

/// Deletes the object that the path names.
///
/// # Errors
/// The object does not exist, or a precondition fails.
pub async fn delete(cache: &Cache, ctx: &RequestContext, body: &Bytes) -> Result<Response<Body>> {
    let options = write_options::delete(ctx, body)?;
    let gone = remove(cache, ctx, &ctx.rest(), &ctx.info.name, &options).await?;
    let Written {
        object, is_deleted, ..
    } = gone;
    if is_deleted && !ctx.endpoint.shows_deleted() {
        let uid = object::text(&object, "uid");
        let status = Status::deleted(
            &ctx.endpoint.group,
            &ctx.endpoint.plural,
            &ctx.info.name,
            uid,
        );
        return Ok(response::encoded(
            200,
            ctx.accepted.encoding,
            &status.to_value(),
        ));
    }
    // Only clients that use the deprecated option get 202 for a deletion that has not finished.
    let is_accepted = !is_deleted && options.orphans == Some(false);
    response::object(ctx, if is_accepted { 202 } else { 200 }, &object)
}

/// Deletes one object, or marks it for deletion.
///
/// # Errors
/// The object does not exist, or a precondition fails.
pub async fn remove(
    cache: &Cache,
    ctx: &RequestContext,
    rest: &str,
    name: &str,
    options: &Options,
) -> Result<Written> {
    let admission = Admission::begin(cache, ctx, Operation::Delete).await?;
    remove_if(cache, ctx, rest, name, options, Some(&admission)).await
}

/// Deletes an object whose deletion has already passed admission.
///
/// # Errors
/// The object does not exist, or a precondition fails.
pub async fn remove_judged(
    cache: &Cache,
    ctx: &RequestContext,
    rest: &str,
    name: &str,
    options: &Options,
) -> Result<Written> {
    remove_if(cache, ctx, rest, name, options, None).await
}

async fn remove_if(
    cache: &Cache,
    ctx: &RequestContext,
    rest: &str,
    name: &str,
    options: &Options,
    mut admission: Option<&Admission<'_>>,
) -> Result<Written> {
    let endpoint = &ctx.endpoint;
    if options.is_dry {
        ctx.query.set_dry_run();
    }
    let mut options = options.clone();
    let mut marked: Option<Written> = None;
    loop {
        let mut again = false;
        let mut attempts = Attempts::begin(cache, ctx, rest, admission).await?;
        let written = loop {
            let change = async {
                // What has taken the name of the marked one is not meant.
                let uid = marked.as_ref().map(|it| object::text(&it.object, "uid"));
                let found = attempts
                    .found()
                    .filter(|it| uid.is_none_or(|uid| uid == object::text(&it.object, "uid")))
                    .ok_or_else(|| Status::not_found(&endpoint.group, &endpoint.plural, name))?;
                deletion::check(&found.object, &options).map_err(|unmet| {
                    Status::conflict(&endpoint.group, &endpoint.kind, name, unmet)
                })?;
                if let Some(admission) = admission {
                    admission
                        .check_delete(name, &found.object, &options)
                        .await?;
                }
                let change;
                (change, again) = step(ctx, found, &options);
                Ok(change)
            }
            .await;
            if let Some(outcome) = attempts.commit(change).await.transpose() {
                break outcome;
            }
        };
        let written = match (written, marked) {
            // Who saw the mark was faster, a kubelet for one. Upstream counts that as a success, too.
            (Err(status), Some(marked)) if status.code == 404 => Written {
                is_deleted: true,
                ..marked
            },
            (written, _) => written?,
        };
        // A dry run has not stored the mark that the second step would look for.
        if !again || written.is_deleted || ctx.query.is_dry_run() {
            return Ok(written);
        }
        // Its time is up: it has been marked, so that whoever watches sees it, and goes.
        if options.revision.is_some() {
            options.revision = Some(object::text(&written.object, "resourceVersion").to_owned());
        }
        marked = Some(written);
        admission = None;
    }
}

/// Returns the next change to an object that is to be deleted, and whether its removal follows at once.
fn step(ctx: &RequestContext, found: &store::Found, options: &Options) -> (Change, bool) {
    if is_namespace(ctx) {
        return (namespace_step(found, ctx.now), false);
    }
    let cleaned = custom::is_crd(&ctx.endpoint).then(|| custom::marked(&found.object, ctx.now));
    let object = cleaned.as_ref().unwrap_or(&found.object);
    let options = effective(ctx, object, options);
    match deletion::step(object, &options, delete_strategy(ctx, object), ctx.now) {
        Step::Delete => (Change::Delete, false),
        Step::Pending => (Change::Keep(found.object.clone()), false),
        Step::Mark {
            object,
            then_delete,
        } if object == found.object => (Change::Keep(object), then_delete),
        Step::Mark {
            object,
            then_delete,
        } => (Change::Write(object), then_delete),
    }
}

fn is_namespace(ctx: &RequestContext) -> bool {
    ctx.endpoint.group.is_empty() && &*ctx.endpoint.plural == "namespaces"
}

/// Decides the deletion step of a namespace: it is marked first, and removed once both of its finalizer lists are
/// empty.
fn namespace_step(found: &store::Found, now: jiff::Timestamp) -> Change {
    let mut marked = found.object.clone();
    if !object::is_deleting(&marked) {
        object::set(
            &mut marked,
            "deletionTimestamp",
            Some(deletion::time(now).into()),
        );
    }
    marked["status"]["phase"] = "Terminating".into();
    let is_held = marked["spec"]["finalizers"]
        .as_array()
        .is_some_and(|all| !all.is_empty());
    if !is_held && object::finalizers(&marked).next().is_none() {
        return Change::Delete;
    }
    if marked == found.object {
        Change::Keep(marked)
    } else {
        Change::Write(marked)
    }
}

/// Returns the deletion strategy for an object of this resource.
fn delete_strategy(ctx: &RequestContext, object: &Value) -> DeleteStrategy {
    let resource = (&*ctx.endpoint.group, &*ctx.endpoint.plural);
    DeleteStrategy {
        grace: (resource == ("", "pods")).then(|| pod_grace(object)),
        is_collected: !matches!(resource, ("" | "events.k8s.io", "events")),
    }
}

/// The options that apply to one object, after the defaults and overrides of its kind.
fn effective(ctx: &RequestContext, object: &Value, asked: &Options) -> Options {
    let mut options = asked.clone();
    let resource = (&*ctx.endpoint.group, &*ctx.endpoint.plural);
    if resource == ("", "pods") && !object::is_deleting(object) && !is_running(object) {
        options.grace = Some(0);
    }
    if asked.propagation.is_some() || asked.orphans.is_some() {
        return options;
    }
    if resource == ("batch", "jobs") {
        ctx.warn(JOB_ORPHANS);
    }
    let is_foreground = object::finalizers(object).any(|name| name == deletion::FOREGROUND);
    if write_policy::orphans_by_default(&ctx.endpoint) && !is_foreground {
        options.propagation = Some(Propagation::Orphan);
    }
    options
}

/// Whether a pod is bound to a node and has not terminated.
fn is_running(pod: &Value) -> bool {
    let is_bound = pod["spec"]["nodeName"]
        .as_str()
        .is_some_and(|node| !node.is_empty());
    let has_ended = matches!(
        pod["status"]["phase"].as_str(),
        Some("Failed" | "Succeeded")
    );
    is_bound && !has_ended
}

/// The grace period that a pod asks for.
fn pod_grace(pod: &Value) -> i64 {
    let asked = pod["spec"]["terminationGracePeriodSeconds"]
        .as_i64()
        .unwrap_or(30);
    if asked < 0 { 1 } else { asked }
}

/// Deletes the objects of a collection that match the selectors.
///
/// # Errors
/// The options are invalid, or an object cannot be deleted.
pub async fn delete_collection(
    cache: &Cache,
    ctx: &RequestContext,
    body: &Bytes,
) -> Result<Response<Body>> {
    let options = write_options::delete(ctx, body)?;
    let listing = ListOptions::read(&ctx.query, false)?;
    let selector = Selector::of(ctx, &listing)?;
    let listed = list::list(cache, ctx, &listing, &selector).await?;
    let admission = Admission::begin(cache, ctx, Operation::Delete).await?;
    for entry in &listed.items {
        match remove_if(
            cache,
            ctx,
            &entry.key,
            entry.name(),
            &options,
            Some(&admission),
        )
        .await
        {
            // Somebody else was faster.
            Err(status) if status.code == 404 => {}
            outcome => {
                outcome?;
            }
        }
    }
    response::list(ctx, &listed)
}
