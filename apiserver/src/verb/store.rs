//! Optimistic writes of one object (Kubernetes' `GuaranteedUpdate`): read, compute, compare-and-swap, and retry on
//! conflict.

use std::sync::Arc;

use bytes::Bytes;
use serde_json::Value;

use super::admit::Admission;
use crate::admission::Operation;
use crate::cache::{Cache, Entry, set_revision};
use crate::call::Call;
use crate::fault::{Result, Status};
use crate::kind::service;
use crate::storage::{Current, Stored, encoding};

/// How many times a conflicting write is tried before the client gets a Conflict. Each conflict means that another
/// writer made progress.
const TRIES: usize = 64;

/// An object of the store.
#[derive(Clone, Debug)]
pub struct Found {
    /// With `apiVersion`, `kind` and its resource version.
    pub object: Value,
    /// The revision of its last write.
    pub revision: i64,
    /// The lease it ends with; 0 for none.
    pub lease: i64,
}

/// What is to become of an object.
#[derive(Debug)]
pub enum Change {
    /// It gets this form.
    Write(Value),
    /// Delete the object.
    Delete,
    /// It stays as it is; the answer is this.
    Keep(Value),
}

/// How a write has ended.
#[derive(Debug)]
pub struct Written {
    /// The object with the resource version of the write; of a deletion, its last form.
    pub object: Value,
    /// Whether the object was deleted.
    pub is_deleted: bool,
    /// Whether it was not there before.
    pub is_created: bool,
}

/// The key of the object that a call names.
fn key(cache: &Cache, call: &Call, rest: &str) -> String {
    format!("{}{}/{rest}", cache.prefix(), call.endpoint.folder)
}

/// Writes an object that is not there yet.
///
/// # Errors
/// It is there; the store cannot be written.
pub async fn create(
    cache: &Cache,
    call: &Call,
    rest: &str,
    mut object: Value,
    lease: i64,
) -> Result<Value> {
    let key = key(cache, call, rest);
    let claims = service::claim(cache, call, None, &mut object).await?;
    let store = call.store(cache);
    let outcome = match encode(call, &mut object) {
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
            claims.undo(cache, call).await;
            Err(exists(call, &object))
        }
        Err(status) => {
            claims.undo(cache, call).await;
            Err(status)
        }
    }
}

fn exists(call: &Call, object: &Value) -> Status {
    let name = crate::object::name(object);
    Status::already_exists(&call.endpoint.group, &call.endpoint.plural, name)
}

fn encode(call: &Call, object: &mut Value) -> Result<Bytes> {
    if let Some(custom) = &call.endpoint.custom {
        let mut stored = object.clone();
        custom.store(&mut stored);
        return encoding::encode(&mut stored, false)
            .map_err(|error| Status::internal(error.to_string()));
    }
    if let Some(kept) = call.endpoint.kept_as {
        let mut stored = object.clone();
        api::versions::convert(&mut stored, kept).map_err(Status::internal)?;
        return encoding::encode(&mut stored, true)
            .map_err(|error| Status::internal(error.to_string()));
    }
    let is_protobuf = call.endpoint.has_protobuf() && encoding::is_protobuf(&call.endpoint.group);
    encoding::encode(object, is_protobuf).map_err(|error| Status::internal(error.to_string()))
}

/// Changes an object as `decide` says, which may be asked several times: once of what the cache has, then
/// of what the store has.
///
/// # Errors
/// What `decide` says; it changes too fast; the store cannot be written.
pub async fn update(
    cache: &Cache,
    call: &Call,
    rest: &str,
    decide: impl FnMut(Option<&Found>) -> Result<Change>,
) -> Result<Written> {
    write(cache, call, rest, None, decide).await
}

/// Like [`update`], for a client's write: the namespace's ResourceQuotas are charged for what it adds.
///
/// # Errors
/// It exceeds a quota, too.
pub async fn update_charged(
    cache: &Cache,
    call: &Call,
    rest: &str,
    decide: impl FnMut(Option<&Found>) -> Result<Change>,
) -> Result<Written> {
    let admission = Admission::new(cache, call, Operation::Update);
    write(cache, call, rest, Some(&admission), decide).await
}

async fn write(
    cache: &Cache,
    call: &Call,
    rest: &str,
    admission: Option<&Admission<'_>>,
    mut decide: impl FnMut(Option<&Found>) -> Result<Change>,
) -> Result<Written> {
    let key = key(cache, call, rest);
    let store = call.store(cache);
    let mut found = cached(cache, call, rest)?;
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
                found = read(cache, call, &key).await?;
                is_fresh = true;
                continue;
            }
        };
        if let (Change::Write(new), Some(old), Some(admission)) = (&change, &found, admission) {
            match admission.charge(new, Some(&old.object)).await {
                // What was found may be old, and so what it is less than what is written.
                Err(_) if !is_fresh => {
                    found = read(cache, call, &key).await?;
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
                    found = read(cache, call, &key).await?;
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
                let claims = service::claim(cache, call, old, &mut object).await?;
                let outcome = match encode(call, &mut object) {
                    Ok(value) => {
                        let written = store.update(key.as_bytes(), before, value, lease).await;
                        written.map_err(Status::from)
                    }
                    Err(status) => Err(status),
                };
                match &outcome {
                    Ok(Ok(_)) => claims.settle(cache, call).await,
                    _ => claims.undo(cache, call).await,
                }
                (outcome?, object, false)
            }
            Change::Delete => {
                let outcome = store.delete(key.as_bytes(), before).await?;
                let last = found.as_ref().map(|found| found.object.clone());
                if let (Ok(_), Some(last)) = (&outcome, &last) {
                    service::release(cache, call, last).await;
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
                found = stored.map(|stored| decode(call, &stored)).transpose()?;
                is_fresh = true;
            }
        }
    }
    Err(call.stale())
}

/// What the cache has of an object.
fn cached(cache: &Cache, call: &Call, rest: &str) -> Result<Option<Found>> {
    let entry = cache.bucket(&call.endpoint.folder).get(rest);
    entry.map(|entry| of_entry(call, &entry)).transpose()
}

/// An object of the cache with what its endpoint calls it.
///
/// # Errors
/// It cannot be decoded.
pub fn of_entry(call: &Call, entry: &Arc<Entry>) -> Result<Found> {
    let mut object = entry.tree().map_err(Status::internal)?;
    call.endpoint.present(&mut object);
    Ok(Found {
        object,
        revision: entry.revision,
        lease: entry.lease,
    })
}

async fn read(cache: &Cache, call: &Call, key: &str) -> Result<Option<Found>> {
    let (stored, _) = cache.store().get(key.as_bytes()).await?;
    stored.map(|stored| decode(call, &stored)).transpose()
}

fn decode(call: &Call, stored: &Stored) -> Result<Found> {
    let mut object =
        encoding::decode_stored(&call.endpoint.folder, stored).map_err(Status::internal)?;
    call.endpoint.shape(&mut object);
    set_revision(&mut object, stored.revision);
    call.endpoint.present(&mut object);
    Ok(Found {
        object,
        revision: stored.revision,
        lease: stored.lease,
    })
}
