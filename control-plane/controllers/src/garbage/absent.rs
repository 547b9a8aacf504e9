//! The garbage collector's LRU cache of absent owners, so that each is looked up once rather than once per dependent.

use std::num::NonZeroUsize;

use lru::LruCache;
use parking_lot::Mutex;

use super::identity::Identity;

/// The capacity, as in Kubernetes.
const SIZE: NonZeroUsize = NonZeroUsize::new(500).expect("500 is not zero");

/// Entries never become stale, since UIDs are not reused.
pub(super) struct AbsentOwners(Mutex<LruCache<Identity, ()>>);

impl Default for AbsentOwners {
    fn default() -> Self {
        Self(Mutex::new(LruCache::new(SIZE)))
    }
}

impl AbsentOwners {
    /// Adds an owner, and evicts the least recently used one if the cache is full.
    pub(super) fn add(&self, identity: Identity) {
        let Identity {
            api_version,
            kind,
            name,
            uid,
            ..
        } = &identity;
        // Nothing limits the texts of an owner reference.
        if api_version.len() + kind.len() + name.len() + uid.len() <= 1024 {
            self.0.lock().put(identity, ());
        }
    }

    /// Whether an owner is known to be absent.
    pub(super) fn has(&self, identity: &Identity) -> bool {
        self.0.lock().get(identity).is_some()
    }
}
