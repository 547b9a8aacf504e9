//! Optimistic writes of one object (Kubernetes' `GuaranteedUpdate`): read, compute, compare-and-swap, and retry on
//! conflict.

use std::sync::Arc;

use bytes::Bytes;
use serde_json::Value;

use super::admit::Admission;
use crate::admission::Operation;
use crate::cache::{Cache, Entry, set_revision};
use crate::fault::{Result, Status};
use crate::kind::service;
use crate::request_context::RequestContext;
use crate::storage::{Current, Stored, encoding};

/// How many times a conflicting write is tried before the client gets a Conflict. Each conflict means that another
/// writer made progress.
const TRIES: usize = 64;

/// A stored object with its revision and lease.
#[derive(Clone, Debug)]
pub struct Found {
    /// With `apiVersion`, `kind` and its resource version.
    pub object: Value,
    /// The revision of its last write.
    pub revision: i64,
    /// The lease attached to the key; 0 for none.
    pub lease: i64,
}

/// The change to make to an object.
#[derive(Debug)]
pub enum Change {
    /// Write this new state.
    Write(Value),
    /// Delete the object.
    Delete,
    /// Leave the object unchanged, and return this.
    Keep(Value),
}

/// The result of a write.
#[derive(Debug)]
pub struct Written {
    /// The object with the resource version of the write; of a deletion, its last form.
    pub object: Value,
    /// Whether the object was deleted.
    pub is_deleted: bool,
    /// Whether the write created the object.
    pub is_created: bool,
}

/// Returns the key of the addressed object.
fn key(cache: &Cache, ctx: &RequestContext, rest: &str) -> String {
    format!("{}{}/{rest}", cache.prefix(), ctx.endpoint.folder)
}

/// Writes an object that is not there yet.
///
/// # Errors
/// The object already exists, or the store cannot be written.
pub async fn create(
    cache: &Cache,
    ctx: &RequestContext,
    rest: &str,
    mut object: Value,
    lease: i64,
) -> Result<Value> {
    let key = key(cache, ctx, rest);
    let claims = service::claim(cache, ctx, None, &mut object).await?;
    let store = ctx.store(cache);
    let outcome = match encode(ctx, &mut object) {
        Ok(value) => {
            let created = store.create(key.as_bytes(), value, lease).await;
            created.map_err(Status::from)
        }
        Err(status) => Err(status),
    };
    match outcome {
        Ok(Ok(revision)) => {
            // A dry run assigns no revision.
            if revision != 0 {
                set_revision(&mut object, revision);
            }
            Ok(object)
        }
        Ok(Err(_)) => {
            claims.undo(cache, ctx).await;
            Err(exists(ctx, &object))
        }
        Err(status) => {
            claims.undo(cache, ctx).await;
            Err(status)
        }
    }
}

fn exists(ctx: &RequestContext, object: &Value) -> Status {
    let name = crate::object::name(object);
    Status::already_exists(&ctx.endpoint.group, &ctx.endpoint.plural, name)
}

fn encode(ctx: &RequestContext, object: &mut Value) -> Result<Bytes> {
    if let Some(custom) = &ctx.endpoint.custom {
        let mut stored = object.clone();
        custom.store(&mut stored);
        return encoding::encode(&mut stored, false)
            .map_err(|error| Status::internal(error.to_string()));
    }
    if let Some(kept) = ctx.endpoint.kept_as {
        let mut stored = object.clone();
        api::versions::convert(&mut stored, kept).map_err(Status::internal)?;
        return encoding::encode(&mut stored, true)
            .map_err(|error| Status::internal(error.to_string()));
    }
    let is_protobuf = ctx.endpoint.has_protobuf() && encoding::is_protobuf(&ctx.endpoint.group);
    encoding::encode(object, is_protobuf).map_err(|error| Status::internal(error.to_string()))
}

/// Updates an object as `decide` says. It may be called several times: first with the cached object, then with the
/// stored one.
///
/// # Errors
/// `decide` fails, there are too many conflicts, or the store cannot be written.
pub async fn update(
    cache: &Cache,
    ctx: &RequestContext,
    rest: &str,
    decide: impl FnMut(Option<&Found>) -> Result<Change>,
) -> Result<Written> {
    write(cache, ctx, rest, None, decide).await
}

/// Like [`update`], for a client's write: the namespace's ResourceQuotas are charged for what it adds.
///
/// # Errors
/// It exceeds a quota, too.
pub async fn update_charged(
    cache: &Cache,
    ctx: &RequestContext,
    rest: &str,
    decide: impl FnMut(Option<&Found>) -> Result<Change>,
) -> Result<Written> {
    let admission = Admission::new(cache, ctx, Operation::Update);
    write(cache, ctx, rest, Some(&admission), decide).await
}

async fn write(
    cache: &Cache,
    ctx: &RequestContext,
    rest: &str,
    admission: Option<&Admission<'_>>,
    mut decide: impl FnMut(Option<&Found>) -> Result<Change>,
) -> Result<Written> {
    let key = key(cache, ctx, rest);
    let store = ctx.store(cache);
    let mut found = cached(cache, ctx, rest)?;
    // What the cache has may be old: a refusal counts only when it is of what the store has.
    let mut is_fresh = false;
    for _ in 0..TRIES {
        let change = match decide(found.as_ref()) {
            Ok(change) => change,
            Err(fault) if is_fresh => return Err(fault),
            Err(fault) => {
                if fault.code == 403 {
                    // So may be what else was looked at.
                    cache.catch_up().await?;
                }
                found = read(cache, ctx, &key).await?;
                is_fresh = true;
                continue;
            }
        };
        if let (Change::Write(new), Some(old), Some(admission)) = (&change, &found, admission) {
            match admission.charge(new, Some(&old.object)).await {
                // What was found may be old, and so what it is less than what is written.
                Err(_) if !is_fresh => {
                    found = read(cache, ctx, &key).await?;
                    is_fresh = true;
                    continue;
                }
                outcome => outcome?,
            }
        }
        let before = found.as_ref().map_or(0, |found| found.revision);
        let lease = found.as_ref().map_or(0, |found| found.lease);
        let (outcome, object, is_deleted) = match change {
            Change::Keep(object) => {
                if !is_fresh {
                    found = read(cache, ctx, &key).await?;
                    is_fresh = true;
                    if found.as_ref().map_or(0, |found| found.revision) != before {
                        continue;
                    }
                }
                return Ok(Written {
                    object,
                    is_deleted: false,
                    is_created: false,
                });
            }
            Change::Write(mut object) => {
                let old = found.as_ref().map(|found| &found.object);
                let claims = service::claim(cache, ctx, old, &mut object).await?;
                let outcome = match encode(ctx, &mut object) {
                    Ok(value) => {
                        let written = store.update(key.as_bytes(), before, value, lease).await;
                        written.map_err(Status::from)
                    }
                    Err(status) => Err(status),
                };
                match &outcome {
                    Ok(Ok(_)) => claims.settle(cache, ctx).await,
                    _ => claims.undo(cache, ctx).await,
                }
                (outcome?, object, false)
            }
            Change::Delete => {
                let outcome = store.delete(key.as_bytes(), before).await?;
                let last = found.as_ref().map(|found| found.object.clone());
                if let (Ok(_), Some(last)) = (&outcome, &last) {
                    service::release(cache, ctx, last).await;
                }
                (outcome, last.unwrap_or_default(), true)
            }
        };
        match outcome {
            Ok(revision) => {
                let mut object = object;
                set_revision(&mut object, revision);
                return Ok(Written {
                    object,
                    is_deleted,
                    is_created: before == 0,
                });
            }
            Err(Current { stored }) => {
                found = stored.map(|stored| decode(ctx, &stored)).transpose()?;
                is_fresh = true;
            }
        }
    }
    Err(ctx.stale())
}

/// What the cache has of an object.
fn cached(cache: &Cache, ctx: &RequestContext, rest: &str) -> Result<Option<Found>> {
    let entry = cache.bucket(&ctx.endpoint.folder).get(rest);
    entry.map(|entry| of_entry(ctx, &entry)).transpose()
}

/// Decodes a cached object and presents it in the requested API version.
///
/// # Errors
/// It cannot be decoded.
pub fn of_entry(ctx: &RequestContext, entry: &Arc<Entry>) -> Result<Found> {
    let mut object = entry.tree().map_err(Status::internal)?;
    ctx.endpoint.present(&mut object);
    Ok(Found {
        object,
        revision: entry.revision,
        lease: entry.lease,
    })
}

async fn read(cache: &Cache, ctx: &RequestContext, key: &str) -> Result<Option<Found>> {
    let (stored, _) = cache.store().get(key.as_bytes()).await?;
    stored.map(|stored| decode(ctx, &stored)).transpose()
}

fn decode(ctx: &RequestContext, stored: &Stored) -> Result<Found> {
    let mut object =
        encoding::decode_stored(&ctx.endpoint.folder, stored).map_err(Status::internal)?;
    ctx.endpoint.shape(&mut object);
    set_revision(&mut object, stored.revision);
    ctx.endpoint.present(&mut object);
    Ok(Found {
        object,
        revision: stored.revision,
        lease: stored.lease,
    })
}
