//! Reads ranges of the store page by page, and decodes them into cache entries.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tokio::task::JoinError;

use super::object::{PackInput, Packer};
use super::shape::ShapesGuard;
use super::{Cache, Entry, Object};
use crate::storage::{StoreError, Stored, encoding};

/// The number of keys in a page.
const PAGE: i64 = 1000;

/// The objects of one or more ranges at one revision.
#[derive(Default)]
pub(super) struct Listing {
    /// If it is 0, the first read sets it to the current one.
    pub(super) revision: i64,
    /// The object that was written last.
    pub(super) newest: Option<Stored>,
    /// By resource prefix.
    pub(super) entries: HashMap<String, Vec<Object>>,
}

impl Listing {
    /// Adds the objects from `start` to before `end`.
    pub(super) async fn read(
        &mut self,
        cache: &Arc<Cache>,
        start: &[u8],
        end: &[u8],
    ) -> Result<(), StoreError> {
        let first = cache.store.list(start, end, PAGE, self.revision).await?;
        if self.revision == 0 {
            self.revision = first.revision;
        }
        let mut page = first.items;
        while let Some(last) = page.last() {
            let candidates = page.iter().chain(&self.newest);
            self.newest = candidates.max_by_key(|it| it.revision).cloned();
            let entries = if page.len() < PAGE as usize {
                decode(cache, &std::mem::take(&mut page))
            } else {
                // The next page is read while this one is decoded.
                let (start, shared) = ([&last.key[..], &[0]].concat(), cache.clone());
                let decoding =
                    tokio::task::spawn_blocking(move || decode_in_parallel(&shared, &page));
                page = cache
                    .store
                    .list(&start, end, PAGE, self.revision)
                    .await?
                    .items;
                match decoding.await.map_err(JoinError::try_into_panic) {
                    Ok(entries) => entries,
                    Err(Ok(panic)) => std::panic::resume_unwind(panic),
                    // The runtime is shutting down.
                    Err(Err(_)) => std::future::pending().await,
                }
            };
            for (resource_prefix, entry) in entries {
                self.entries.entry(resource_prefix).or_default().push(entry);
            }
        }
        Ok(())
    }
}

/// Packs each object at once, so that a large store is never in memory uncompressed.
fn decode(cache: &Cache, values: &[Stored]) -> Vec<(String, Object)> {
    let shapes = cache.shapes.hold();
    let mut packer = Packer::default();
    let objects = values
        .iter()
        .filter_map(|it| decode_one(cache, &shapes, it));
    let objects = objects.map(|(resource_prefix, object)| match object {
        Object::Recent(recent) => (resource_prefix, packer.pack(&recent)),
        other => (resource_prefix, other),
    });
    objects.collect()
}

/// Decodes a page on all cores: nothing is served until the cache is filled.
fn decode_in_parallel(cache: &Cache, page: &[Stored]) -> Vec<(String, Object)> {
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

/// Decodes a stored value, and returns it with its resource prefix.
pub(super) fn decode_one(
    cache: &Cache,
    shapes: &ShapesGuard<'_>,
    stored: &Stored,
) -> Option<(String, Object)> {
    let (resource_prefix, rest) = cache.split_key(&stored.key)?;
    let object = encoding::decode_stored(resource_prefix, stored);
    if let Err(error) = &object {
        tracing::warn!(%error, "failed to decode stored object");
        if error.starts_with(encoding::CORRUPT) {
            cache.has_corrupt.store(true, Ordering::SeqCst);
        }
    }
    let shape = shapes.of(resource_prefix, object.as_ref().ok());
    let object = match object {
        Ok(tree) if shape.shapes.is_some() => {
            let object = Object::shaped(rest, stored.revision, stored.lease, tree, &shape);
            return Some((resource_prefix.to_owned(), object));
        }
        other => other,
    };
    let input = object
        .as_ref()
        .ok()
        .and_then(|it| PackInput::new(resource_prefix, it, None));
    let entry = Entry::new(rest, stored.revision, stored.lease, object, &shape);
    Some((resource_prefix.to_owned(), Object::new(entry, input)))
}
