//! The reflector that fills the watch cache: one list of the whole store, then one watch, for the life of the server.
//!
//! An interrupted watch is resumed only if the store still has the history that the cache was built from. etcd
//! accepts a watch from a future revision, so a store restored from a snapshot would otherwise go unnoticed.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use failures::FailureLog;
use tokio::sync::watch;
use tokio::task::JoinError;

use super::shape::Held;
use super::{Cache, Entry};
use crate::storage::keys::after_prefix;
use crate::storage::{Change, StoreError, Stored, WatchBatch, encoding};

/// Keys of one page of the list.
const PAGE: i64 = 1000;
/// The delay before the reflector retries after a store error.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Runs until `stop` turns true.
pub async fn run(cache: Arc<Cache>, mut stop: watch::Receiver<bool>) {
    tokio::select! {
        () = keep(&cache) => (),
        // Whoever held the sender has gone, or says so: both mean the end.
        _ = stop.wait_for(|stopped| *stopped) => (),
    }
}

/// Where in the store's history the cache is.
#[derive(Default)]
struct Position {
    /// The latest write taken in. A store with another history does not have it.
    last_put: Option<Stored>,
    /// The revision at which the cache could not go on, until the next list is taken in.
    lost: i64,
    /// The store is known to have another history.
    is_restored: bool,
}

async fn keep(cache: &Arc<Cache>) {
    let (mut position, failures) = (Position::default(), FailureLog::default());
    loop {
        let error = tokio::select! {
            error = follow(cache, &mut position) => Some(error),
            () = cache.store.keys_changed() => None,
        };
        match error {
            None => tracing::info!("encryption keys have changed, relisting"),
            Some(StoreError::Compacted) => {
                tracing::warn!("watch cache revision was compacted, relisting");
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

/// Fails with [`StoreError::Future`] if the store has not been through what the cache has taken in.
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

/// Lists if need be, then watches until that fails.
async fn follow(cache: &Arc<Cache>, position: &mut Position) -> StoreError {
    if !cache.is_filled() {
        match fill(cache, position).await {
            Ok(revision) => cache.revision.send_replace(revision),
            Err(error) => return error,
        };
    } else if let Err(error) = check_history(cache, position).await {
        return error;
    }
    let prefix = cache.prefix.as_bytes();
    let end = after_prefix(prefix);
    let started = cache.store.watch(prefix, &end, cache.revision() + 1).await;
    let mut watching = match started {
        Ok(watching) => watching,
        Err(error) => return error,
    };
    cache
        .fresh
        .set_progress_requester(watching.progress_requester());
    loop {
        match watching.next().await {
            Ok(told) => {
                let mut changes = told.changes.iter().rev();
                if let Some(Change::Put(put)) = changes.find(|it| matches!(it, Change::Put(_))) {
                    position.last_put = Some(put.clone());
                }
                take_in(cache, told);
            }
            Err(error) => return error,
        }
    }
}

/// Lists the store into the cache, which was at revision `position.lost` before.
async fn fill(cache: &Arc<Cache>, position: &mut Position) -> Result<i64, StoreError> {
    let prefix = cache.prefix.as_bytes();
    let end = after_prefix(prefix);
    let first = cache.store.list(prefix, &end, PAGE, 0).await?;
    let (revision, mut page) = (first.revision, first.items);
    let mut newest: Option<Stored> = None;
    let mut found: HashMap<String, Vec<Entry>> = HashMap::new();
    while let Some(last) = page.last() {
        let candidates = page.iter().chain(&newest);
        newest = candidates.max_by_key(|it| it.revision).cloned();
        let entries = if page.len() < PAGE as usize {
            decode(cache, &std::mem::take(&mut page))
        } else {
            // The next page is read while this one is decoded.
            let (start, shared) = ([&last.key[..], &[0]].concat(), cache.clone());
            let decoding = tokio::task::spawn_blocking(move || decode_in_parallel(&shared, &page));
            page = cache.store.list(&start, &end, PAGE, revision).await?.items;
            match decoding.await.map_err(JoinError::try_into_panic) {
                Ok(entries) => entries,
                Err(Ok(panic)) => std::panic::resume_unwind(panic),
                // The runtime is shutting down.
                Err(Err(_)) => std::future::pending().await,
            }
        };
        for (folder, entry) in entries {
            found.entry(folder).or_default().push(entry);
        }
    }
    // Before it is asked which buckets there are: those that are made later know of it.
    cache.listed.store(revision, Ordering::SeqCst);
    let known: Vec<Box<str>> = cache.buckets.read().keys().cloned().collect();
    for folder in known {
        found.entry(folder.into()).or_default();
    }
    let shapes = cache.shapes.hold();
    for (folder, mut entries) in found {
        let shape = shapes.of(&folder, None);
        if shape.shapes.is_some() {
            // It may have come to be known between two pages.
            entries = entries.iter().map(|entry| entry.remade(&shape)).collect();
        }
        let bucket = cache.bucket(&folder);
        let is_continued = !position.is_restored
            && revision >= position.lost
            && bucket.is_continued_by(&entries, position.lost);
        if is_continued {
            bucket.replace(entries, revision);
        } else {
            bucket.reset(entries, revision);
        }
    }
    *position = Position {
        last_put: newest,
        ..Position::default()
    };
    Ok(revision)
}

fn decode(cache: &Cache, values: &[Stored]) -> Vec<(String, Entry)> {
    let shapes = cache.shapes.hold();
    let entries = values.iter().filter_map(|it| entry(cache, &shapes, it));
    entries.collect()
}

/// Decodes a page on all cores: nothing is served until the cache is filled.
fn decode_in_parallel(cache: &Cache, page: &[Stored]) -> Vec<(String, Entry)> {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        let parts = page.chunks(page.len().div_ceil(cores));
        let threads: Vec<_> = parts
            .map(|part| scope.spawn(|| decode(cache, part)))
            .collect();
        let joined = threads.into_iter().map(|thread| thread.join());
        let joined = joined.flat_map(|it| it.unwrap_or_else(|it| std::panic::resume_unwind(it)));
        joined.collect()
    })
}

fn take_in(cache: &Cache, told: WatchBatch) {
    let shapes = cache.shapes.hold();
    for change in told.changes {
        match change {
            Change::Put(stored) => {
                if let Some((folder, entry)) = event_entry(cache, &shapes, &stored) {
                    cache.bucket(&folder).put(entry);
                }
            }
            Change::Delete { key, revision } => {
                if let Some((folder, rest)) = cache.split_key(&key) {
                    cache.bucket(folder).remove(rest, revision);
                }
            }
        }
    }
    cache.revision.send_if_modified(|now| {
        let is_further = told.revision > *now;
        *now = told.revision.max(*now);
        is_further
    });
}

/// As [`entry`], without decoding a value that this server has written.
fn event_entry(cache: &Cache, shapes: &Held<'_>, stored: &Stored) -> Option<(String, Entry)> {
    let Some(own) = cache.own_writes.take(stored) else {
        return entry(cache, shapes, stored);
    };
    debug_assert_eq!(
        entry(cache, shapes, stored).map(|(_, decoded)| decoded.bare),
        Some(own.bare.clone()),
        "an object is not read back as it was written"
    );
    Some((cache.split_key(&stored.key)?.0.to_owned(), own))
}

fn entry(cache: &Cache, shapes: &Held<'_>, stored: &Stored) -> Option<(String, Entry)> {
    let (folder, rest) = cache.split_key(&stored.key)?;
    let object = encoding::decode_stored(folder, stored);
    if let Err(error) = &object {
        tracing::warn!(%error, "failed to decode stored object");
        if error.starts_with(encoding::CORRUPT) {
            cache.has_corrupt.store(true, Ordering::SeqCst);
        }
    }
    let shape = shapes.of(folder, object.as_ref().ok());
    let entry = Entry::new(rest, stored.revision, stored.lease, object, &shape);
    Some((folder.to_owned(), entry))
}
