//! An LRU cache with TTLs for TokenReview and SubjectAccessReview results, of the size of Kubernetes' token cache.

use std::borrow::Borrow;
use std::hash::Hash;
use std::num::NonZeroUsize;
use std::time::{Duration, Instant};

use lru::LruCache;
use parking_lot::Mutex;

const SIZE: NonZeroUsize = NonZeroUsize::new(4096).expect("the size is not zero");

/// An LRU cache whose entries expire.
pub(super) struct Cache<K: Eq + Hash, V>(Mutex<LruCache<K, (Instant, V)>>);

impl<K: Eq + Hash, V> Default for Cache<K, V> {
    fn default() -> Self {
        Self(Mutex::new(LruCache::new(SIZE)))
    }
}

impl<K: Eq + Hash, V: Clone> Cache<K, V> {
    /// The cached value, unless it has expired at `now`.
    pub(super) fn get<Q>(&self, key: &Q, now: Instant) -> Option<V>
    where
        K: Borrow<Q>,
        Q: Eq + Hash + ?Sized,
    {
        let mut cache = self.0.lock();
        let (until, value) = cache.get(key)?;
        (now < *until).then(|| value.clone())
    }

    /// Caches a value, with its TTL counted from `now`.
    pub(super) fn put(&self, key: K, value: V, now: Instant, is_fresh: Duration) {
        self.0.lock().put(key, (now + is_fresh, value));
    }
}
