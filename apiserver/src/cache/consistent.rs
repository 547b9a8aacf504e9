//! Reads that must not be stale: from the watch cache if it catches up in time, and otherwise from the store.
//!
//! One watch feeds all resources, so a burst of large writes to one of them makes the cache lag for all. Admission and
//! authentication look objects up synchronously. Their callers first [load](Consistent::load) what they will look up.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use super::listing::decode_one;
use super::{Cache, Object, fresh};
use crate::storage::keys::after_prefix;
use crate::storage::{StoreError, Stored};

/// How long a cheap read waits for the cache.
const SHORT_WAIT: Duration = Duration::from_millis(500);
/// How long a cache that has lagged stays suspect.
const SUSPECT_FOR: Duration = Duration::from_secs(60);

/// How long to wait for the cache before the store is read.
#[derive(Clone, Copy)]
pub(crate) enum Wait {
    /// Briefly, and not at all while the cache is known to lag.
    Short,
    /// For a few seconds: reading the store would be costly, or would cover only some of the objects that matter.
    Long,
}

/// A view of all objects that is at least as recent as its revision.
pub(crate) struct Consistent<'a> {
    cache: &'a Cache,
    /// The revision at which to read the store, if the cache has not reached it.
    pub(crate) uncached: Option<i64>,
}

impl Cache {
    /// Returns a view with all writes that were complete before this call.
    pub(crate) async fn latest(&self, wait: Wait) -> Result<Consistent<'_>, StoreError> {
        let revision = fresh::store_revision(self).await?;
        Ok(self.not_older_than(revision, wait).await)
    }

    /// Returns a view with all writes up to a revision that the store has reached.
    pub(crate) async fn not_older_than(&self, revision: i64, wait: Wait) -> Consistent<'_> {
        let limit = match wait {
            Wait::Short if self.is_lagging() => Duration::ZERO,
            Wait::Short => SHORT_WAIT,
            Wait::Long => fresh::BLOCK_TIMEOUT,
        };
        let is_late = fresh::reach(self, revision, limit).await.is_err();
        // A read that has not waited proves no further lag.
        if is_late && !limit.is_zero() {
            self.overdue.fetch_max(revision, Ordering::Relaxed);
            *self.last_late.lock() = Some(Instant::now());
        }
        Consistent {
            cache: self,
            uncached: is_late.then_some(revision),
        }
    }

    /// Returns the cache as it is, or the store while the cache lags. For a write that compares the revision anyway.
    pub(crate) fn recent(&self) -> Consistent<'_> {
        let overdue = self.overdue.load(Ordering::Relaxed);
        Consistent {
            cache: self,
            uncached: (self.revision() < overdue).then_some(overdue),
        }
    }

    /// Whether the cache still lacks a revision that a read has waited for in vain.
    pub(crate) fn is_lagging(&self) -> bool {
        self.revision() < self.overdue.load(Ordering::Relaxed)
    }

    /// Like [`Cache::is_lagging`], without the gaps that a steady lag has until the next read notices it.
    pub(crate) fn may_be_lagging(&self) -> bool {
        let last_late = *self.last_late.lock();
        self.is_lagging() || last_late.is_some_and(|at| at.elapsed() < SUSPECT_FOR)
    }

    /// The store's current revision.
    pub(crate) async fn store_revision(&self) -> Result<i64, StoreError> {
        fresh::store_revision(self).await
    }
}

impl Consistent<'_> {
    /// Returns the object with this key, which is `<namespace>/<name>` or `<name>`.
    pub(crate) async fn get(
        &self,
        resource_prefix: &str,
        key: &str,
    ) -> Result<Option<Object>, StoreError> {
        if self.uncached.is_none() && self.cache.holds(resource_prefix) {
            return Ok(self.cache.bucket(resource_prefix).object(key));
        }
        let (object, _) = Box::pin(self.read(resource_prefix, key)).await?;
        Ok(object)
    }

    /// Makes [`Bucket::get`](super::Bucket::get) as recent as this view for one key of a cached resource.
    pub(crate) async fn load(&self, resource_prefix: &str, key: &str) -> Result<(), StoreError> {
        let has_name = !key.is_empty() && !key.ends_with('/');
        if self.uncached.is_none() || !has_name || !self.cache.holds(resource_prefix) {
            return Ok(());
        }
        let bucket = self.cache.bucket(resource_prefix);
        let epoch = bucket.epoch();
        let (object, revision) = Box::pin(self.read(resource_prefix, key)).await?;
        bucket.set_ahead(key, object, revision, epoch);
        Ok(())
    }

    /// Makes [`Bucket::newest`](super::Bucket::newest) as recent as this view for a namespace, which has few objects of
    /// this resource.
    pub(crate) async fn load_all(
        &self,
        resource_prefix: &str,
        namespace: &str,
    ) -> Result<(), StoreError> {
        if self.uncached.is_none() || namespace.is_empty() {
            return Ok(());
        }
        let bucket = self.cache.bucket(resource_prefix);
        let epoch = bucket.epoch();
        let prefix = format!("{namespace}/");
        let (objects, revision) = self.read_all(resource_prefix, &prefix).await?;
        for cached in bucket.newest().range(&prefix, "") {
            let position = objects.binary_search_by_key(&cached.key(), Object::key);
            if position.is_err() {
                bucket.set_ahead(cached.key(), None, revision, epoch);
            }
        }
        for object in objects {
            bucket.set_ahead(&object.shared_key(), Some(object), revision, epoch);
        }
        Ok(())
    }

    /// Reads the objects whose keys begin with `prefix` from the store, with the store's revision.
    pub(crate) async fn read_all(
        &self,
        resource_prefix: &str,
        prefix: &str,
    ) -> Result<(Vec<Object>, i64), StoreError> {
        let start = self.full_key(resource_prefix, prefix);
        let end = after_prefix(&start);
        let page = Box::pin(self.cache.store.list(&start, &end, 0, 0)).await?;
        let objects = page.items.iter().filter_map(|it| self.decode(it));
        Ok((objects.collect(), page.revision))
    }

    /// Reads an object from the store, with the store's revision.
    async fn read(
        &self,
        resource_prefix: &str,
        key: &str,
    ) -> Result<(Option<Object>, i64), StoreError> {
        let full_key = self.full_key(resource_prefix, key);
        let (stored, revision) = self.cache.store.get(&full_key).await?;
        // A cache lags under load, when decoding hurts most. Few of its objects are outdated even then.
        let cached = |stored: &Stored| {
            let is_held = self.cache.holds(resource_prefix);
            let cached = is_held.then(|| self.cache.bucket(resource_prefix).object(key))??;
            (cached.revision() == stored.revision && cached.is_decodable()).then_some(cached)
        };
        let object = stored.and_then(|it| cached(&it).or_else(|| self.decode(&it)));
        Ok((object, revision))
    }

    fn decode(&self, stored: &Stored) -> Option<Object> {
        let (_, object) = decode_one(self.cache, &self.cache.shapes.hold(), stored)?;
        Some(object)
    }

    fn full_key(&self, resource_prefix: &str, key: &str) -> Vec<u8> {
        format!("{}{resource_prefix}/{key}", self.cache.prefix).into_bytes()
    }
}
