//! Reads ranges of the store page by page, and decodes them into cache entries.
//!
//! The keys are read first, so that each page has an end. Pages can then be read concurrently, and the store does not
//! count the rest of the range for each of them.

mod decode;
mod moving;

use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;

use futures::{StreamExt as _, TryStreamExt as _, stream};

use super::{Cache, Object};
use crate::blocking;
use crate::storage::keys::after_prefix;
use crate::storage::{StoreError, Stored};
pub(super) use decode::decode_one;
use decode::decode_page;

/// The number of objects in a page.
const PAGE: usize = 500;
/// The number of keys that are read at once.
const KEYS: u16 = 25_000;
/// Limits the memory of the pages that are not yet decoded.
const MAX_CONCURRENT_PAGES: usize = 8;

/// All objects of the cache at one revision.
#[derive(Default)]
pub(super) struct Listing {
    pub(super) revision: i64,
    /// The object that was written last.
    pub(super) newest: Option<Stored>,
    /// By resource prefix.
    pub(super) entries: HashMap<String, Vec<Object>>,
}

struct Page {
    newest: Option<Stored>,
    /// Each with its resource prefix.
    objects: Vec<(String, Object)>,
}

impl Page {
    fn decode(cache: &Cache, values: &[Stored]) -> Self {
        Self {
            newest: values.iter().max_by_key(|stored| stored.revision).cloned(),
            objects: decode_page(cache, values),
        }
    }
}

impl Listing {
    /// Reads all pages at a revision. With 0, each is read at the then current one.
    pub(super) async fn at(cache: &Arc<Cache>, revision: i64) -> Result<Self, StoreError> {
        let mut listing = Self {
            revision,
            ..Self::default()
        };
        let prefix = cache.prefix.as_bytes();
        let mut start = prefix.to_vec();
        if let Some(skipped) = cache.uncached_keys() {
            listing.read(cache, &start, &skipped.start).await?;
            start = skipped.end;
        }
        listing.read(cache, &start, &after_prefix(prefix)).await?;
        Ok(listing)
    }

    /// Adds the objects from `start` to before `end`.
    async fn read(
        &mut self,
        cache: &Arc<Cache>,
        start: &[u8],
        end: &[u8],
    ) -> Result<(), StoreError> {
        let ranges = self.page_ranges(cache, start, end).await?;
        let revision = self.revision;
        let mut pages = stream::iter(ranges)
            .map(|range| read_page(cache.clone(), range, revision))
            .buffered(concurrent_pages());
        while let Some(page) = pages.try_next().await? {
            self.add(page);
        }
        Ok(())
    }

    fn add(&mut self, page: Page) {
        let candidates = page.newest.into_iter().chain(self.newest.take());
        self.newest = candidates.max_by_key(|stored| stored.revision);
        for (resource_prefix, object) in page.objects {
            self.entries
                .entry(resource_prefix)
                .or_default()
                .push(object);
        }
    }

    /// Divides the keys into adjacent ranges of at most a page each.
    async fn page_ranges(
        &self,
        cache: &Cache,
        start: &[u8],
        end: &[u8],
    ) -> Result<Vec<Range<Vec<u8>>>, StoreError> {
        let mut ranges = Vec::new();
        let mut start = start.to_vec();
        loop {
            let keys = cache
                .store
                .list_keys(&start, end, KEYS.into(), self.revision)
                .await?;
            for last in keys.items.chunks(PAGE).filter_map(<[Stored]>::last) {
                let next = [&last.key[..], &[0]].concat();
                ranges.push(start..next.clone());
                start = next;
            }
            if keys.items.len() < usize::from(KEYS) {
                return Ok(ranges);
            }
        }
    }
}

pub(super) fn concurrent_pages() -> usize {
    // One more than there are cores, so that none is idle while the store is read.
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    MAX_CONCURRENT_PAGES.min(cores + 1)
}

async fn read_page(
    cache: Arc<Cache>,
    keys: Range<Vec<u8>>,
    revision: i64,
) -> Result<Page, StoreError> {
    let values = cache
        .store
        .list(&keys.start, &keys.end, 0, revision)
        .await?
        .items;
    let is_full = values.len() >= PAGE;
    let decode = move || Page::decode(&cache, &values);
    // A small store starts no threads.
    if !is_full {
        return Ok(decode());
    }
    Ok(blocking::on_thread(decode).await)
}
