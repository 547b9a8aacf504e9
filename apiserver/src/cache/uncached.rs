//! Events, which the server does not cache, as in Kubernetes. A cluster has several for each pod, and they are seldom read.

use std::num::NonZeroUsize;
use std::ops::Range;
use std::sync::atomic::Ordering;
use std::time::Duration;

use lru::LruCache;
use parking_lot::Mutex;
use tokio::time::timeout;

use super::{Cache, EVENTS};
use crate::storage::keys::after_prefix;

/// Metrics are also scraped while the store is down.
const COUNT_TIMEOUT: Duration = Duration::from_secs(1);
const COUNTED_NAMESPACES: NonZeroUsize = NonZeroUsize::new(256).expect("it is not zero");
/// A request may name a longer namespace, but none exists.
const MAX_NAMESPACE_BYTES: usize = 63;

/// How many Events recent lists have found, by namespace. The empty name stands for all namespaces.
#[derive(Debug)]
pub(crate) struct EventCounts(Mutex<LruCache<String, usize>>);

impl Default for EventCounts {
    fn default() -> Self {
        Self(Mutex::new(LruCache::new(COUNTED_NAMESPACES)))
    }
}

impl EventCounts {
    pub(crate) fn record(&self, namespace: &str, count: usize) {
        if namespace.len() <= MAX_NAMESPACE_BYTES {
            self.0.lock().put(namespace.to_owned(), count);
        }
    }

    pub(crate) fn get(&self, namespace: &str) -> Option<usize> {
        self.0.lock().get(namespace).copied()
    }
}

impl Cache {
    /// Leaves Events to the store.
    pub(crate) fn without_events(mut self) -> Self {
        self.holds_events = false;
        self
    }

    /// Whether a resource is cached. If not, its bucket stays empty, and its readers go to the store.
    pub(crate) fn holds(&self, resource_prefix: &str) -> bool {
        self.holds_events || resource_prefix != EVENTS
    }

    /// Whether a key of the store belongs to a cached resource.
    pub(super) fn holds_key(&self, key: &[u8]) -> bool {
        let parts = self.split_key(key);
        parts.is_some_and(|(resource_prefix, _)| self.holds(resource_prefix))
    }

    /// The keys that are not cached.
    pub(super) fn uncached_keys(&self) -> Option<Range<Vec<u8>>> {
        if self.holds_events {
            return None;
        }
        let start = format!("{}{EVENTS}/", self.prefix).into_bytes();
        let end = after_prefix(&start);
        Some(start..end)
    }

    /// The number of a resource's objects. For Events, it is that of the last [`Cache::count_events`].
    pub(crate) fn object_count(&self, resource_prefix: &str) -> i64 {
        if self.holds(resource_prefix) {
            i64::try_from(self.bucket(resource_prefix).len()).unwrap_or(i64::MAX)
        } else {
            self.stored_events.load(Ordering::Relaxed)
        }
    }

    /// Asks the store for the number of Events. Without a timely response, the last number stays.
    pub(crate) async fn count_events(&self) {
        let Some(keys) = self.uncached_keys() else {
            return;
        };
        let counting = self.store.list_keys(&keys.start, &keys.end, 1, 0);
        if let Ok(Ok(page)) = timeout(COUNT_TIMEOUT, counting).await {
            self.stored_events.store(page.total, Ordering::Relaxed);
        }
    }
}
