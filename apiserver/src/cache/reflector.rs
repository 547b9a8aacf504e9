//! The reflector that fills the watch cache: one list of the whole store, then one watch, for the life of the server.
//!
//! An interrupted watch is resumed only if the store still has the history that the cache was built from. etcd
//! accepts a watch from a future revision, so a store restored from a snapshot would otherwise go unnoticed.

mod decoded;

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use faults::FailureLog;
use futures::{StreamExt as _, stream};
use tokio::sync::watch;

use self::decoded::{Decoded, Update};
use super::listing::{Listing, concurrent_pages};
use super::{Cache, Object};
use crate::storage::keys::after_prefix;
use crate::storage::{Change, StoreError, Stored};

/// The delay before the reflector retries after a store error.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Runs until `stop` turns true.
pub async fn run(cache: Arc<Cache>, mut stop: watch::Receiver<bool>) {
    tokio::select! {
        () = run_with_retries(&cache) => (),
        // A dropped sender also stops the reflector.
        _ = stop.wait_for(|stopped| *stopped) => (),
    }
}

/// Where in the store's history the cache is.
#[derive(Default)]
struct Position {
    /// The latest write applied. A store with another history does not have it.
    last_put: Option<Stored>,
    /// The revision at which the watch was lost, until the next list is applied.
    lost: i64,
    /// The store is known to have another history.
    is_restored: bool,
    /// The next list is read at `lost`, so that watches can go on.
    keeps_revision: bool,
    /// A compaction has overtaken the last list or watch, and may overtake the next list too.
    is_compacted: bool,
}

async fn run_with_retries(cache: &Arc<Cache>) {
    let (mut position, failures) = (Position::default(), FailureLog::default());
    loop {
        let error = tokio::select! {
            Err(error) = list_and_watch(cache, &mut position) => Some(error),
            () = cache.store.keys_changed() => None,
        };
        position.keeps_revision = error.is_none() && !position.is_restored;
        match error {
            None => tracing::info!("encryption keys have changed, relisting"),
            Some(StoreError::Compacted) => {
                tracing::warn!("watch cache revision was compacted, relisting");
                position.is_compacted = true;
            }
            Some(StoreError::Future) => {
                tracing::warn!("store was restored or replaced, relisting");
                position.is_restored = true;
            }
            Some(error) => {
                failures.warn("watch the store", &cache.prefix, error);
                tokio::time::sleep(RETRY_INTERVAL).await;
                continue;
            }
        }
        position.lost = position.lost.max(cache.revision.send_replace(0));
    }
}

/// Fails with [`StoreError::Future`] if the store's history lacks changes that the cache has applied.
async fn check_history(cache: &Cache, position: &Position) -> Result<(), StoreError> {
    if cache.store.revision(cache.prefix.as_bytes()).await? < cache.revision() {
        return Err(StoreError::Future);
    }
    let Some(put) = &position.last_put else {
        return Ok(());
    };
    let end = [&put.key[..], &[0]].concat();
    let found = cache.store.list(&put.key, &end, 1, put.revision).await?;
    if found.items.first() == Some(put) {
        Ok(())
    } else {
        Err(StoreError::Future)
    }
}

/// Lists if necessary, then watches until that fails.
async fn list_and_watch(
    cache: &Arc<Cache>,
    position: &mut Position,
) -> Result<Infallible, StoreError> {
    if cache.is_filled() {
        check_history(cache, position).await?;
    } else {
        let revision = fill(cache, position).await?;
        cache.revision.send_replace(revision);
    }
    let (prefix, listed) = (cache.prefix.as_bytes(), cache.revision());
    let end = after_prefix(prefix);
    let watching = cache.store.watch(prefix, &end, listed + 1).await?;
    cache
        .fresh
        .set_progress_requester(watching.progress_requester());
    let batches = stream::unfold(watching, async |mut watching| {
        Some((watching.next().await, watching))
    });
    let decode = |batch: Result<_, StoreError>| {
        let cache = cache.clone();
        async move { Ok::<_, StoreError>(Decoded::of(cache, batch?).await) }
    };
    let mut batches = pin!(batches.map(decode).buffered(concurrent_pages()));
    loop {
        let decoded = batches.next().await.expect("the stream has no end");
        apply_batch(cache, position, decoded?);
    }
}

/// Lists the store into the cache, which was at revision `position.lost` before.
async fn fill(cache: &Arc<Cache>, position: &mut Position) -> Result<i64, StoreError> {
    let listing = if position.is_compacted {
        Listing::despite_compactions(cache).await?
    } else if position.keeps_revision && position.lost > 0 {
        Listing::at(cache, position.lost).await?
    } else {
        let current = cache.store.revision(cache.prefix.as_bytes()).await?;
        Listing::at(cache, current).await?
    };
    let Listing {
        revision,
        newest,
        entries: mut found,
    } = listing;
    // Set before the buckets are enumerated, so that any bucket created later starts at this revision.
    cache.listed.store(revision, Ordering::SeqCst);
    // A restored store may never reach the revisions of its former history.
    cache.overdue.store(0, Ordering::Relaxed);
    let known: Vec<Box<str>> = cache.buckets.read().keys().cloned().collect();
    for resource_prefix in known {
        found.entry(resource_prefix.into()).or_default();
    }
    let shapes = cache.shapes.hold();
    for (resource_prefix, mut entries) in found {
        let shape = shapes.of(&resource_prefix, None);
        if shape.shapes.is_some() {
            // The CRD's schemas may have been set between two pages.
            for object in &mut entries {
                *object = object.with_shape(&shape);
            }
        }
        let bucket = cache.bucket(&resource_prefix);
        let has_gap = position.is_restored || revision != position.lost;
        if has_gap || !bucket.holds(&entries) {
            bucket.reset(entries, revision);
        }
    }
    *position = Position {
        last_put: newest,
        ..Position::default()
    };
    Ok(revision)
}

fn apply_batch(cache: &Cache, position: &mut Position, decoded: Decoded) {
    let mut changes = decoded.batch.changes.iter().rev();
    if let Some(Change::Put(put)) = changes.find(|it| matches!(it, Change::Put(_))) {
        position.last_put = Some(put.clone());
    }
    let revision = decoded.batch.revision;
    apply(cache, decoded);
    cache.revision.send_if_modified(|now| {
        let is_further = revision > *now;
        *now = revision.max(*now);
        is_further
    });
}

fn apply(cache: &Cache, decoded: Decoded) {
    let shapes = cache.shapes.hold();
    let mut pack_queue = cache.pack_queue.lock();
    for update in decoded.updates(cache, &shapes) {
        match update {
            Update::Put(resource_prefix, object) => {
                let memory = object.memory();
                if let Object::Recent(recent) = &object {
                    pack_queue.push(recent);
                }
                cache.bucket(&resource_prefix).put(object);
                cache.limit_history(memory);
            }
            Update::Delete { key, revision } => {
                if let Some((resource_prefix, rest)) = cache.split_key(&key) {
                    let bucket = cache.bucket(resource_prefix);
                    let memory = bucket.get(rest).map_or(0, |entry| entry.memory());
                    bucket.remove(rest, revision);
                    cache.limit_history(memory);
                }
            }
        }
        pack_queue.pack_due(cache);
    }
}
