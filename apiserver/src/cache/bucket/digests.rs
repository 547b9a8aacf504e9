//! Recently computed digests of a bucket's objects, so that many clients that resume the same watch cost one scan.

use std::collections::VecDeque;
use std::hash::{BuildHasher as _, Hash, RandomState};

use parking_lot::Mutex;

const CAPACITY: usize = 64;

#[derive(Debug, Default)]
pub(crate) struct Digests {
    /// Keys contain selectors of any length, so only their hashes are kept.
    hasher: RandomState,
    /// Newest first.
    recent: Mutex<VecDeque<(u64, u64)>>,
}

impl Digests {
    pub(crate) fn get_or_compute(
        &self,
        key: impl Hash,
        compute: impl FnOnce() -> Option<u64>,
    ) -> Option<u64> {
        let key = self.hasher.hash_one(key);
        if let Some((_, digest)) = self.recent.lock().iter().find(|it| it.0 == key) {
            return Some(*digest);
        }
        let digest = compute()?;
        let mut recent = self.recent.lock();
        recent.truncate(CAPACITY - 1);
        recent.push_front((key, digest));
        Some(digest)
    }
}
