//! The work queue's rate limiter: exponential backoff per key, and a token bucket across all keys.
//!
//! The numbers are those of the default controller rate limiter in client-go's `util/workqueue`.

#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::hash::Hash;
use std::time::Duration;

use faults::TokenBucket;
use tokio::time::Instant;

/// The backoff after the first failure.
pub(crate) const BASE: Duration = Duration::from_millis(5);
/// The maximum backoff of most controllers.
pub(crate) const LONGEST: Duration = Duration::from_secs(1000);

/// A rate limiter with exponential backoff per key.
#[derive(Debug)]
pub(crate) struct Limiter<K> {
    longest: Duration,
    failures: HashMap<K, u32>,
    bucket: TokenBucket,
}

impl<K: Eq + Hash> Limiter<K> {
    /// Backs off from 5 ms up to `longest`; allows a burst of 100 retries, then 10 per second.
    #[must_use]
    pub(crate) fn new(longest: Duration, now: Instant) -> Self {
        Self {
            longest,
            failures: HashMap::new(),
            bucket: TokenBucket::new(10.0, 100.0, now.into_std()),
        }
    }

    /// Counts a failure of `key` and returns its backoff.
    pub(crate) fn failed(&mut self, key: K, now: Instant) -> Duration {
        let failures = self.failures.entry(key).or_insert(0);
        let factor = 1u32.checked_shl(*failures).unwrap_or(u32::MAX);
        *failures = failures.saturating_add(1);
        let backoff = BASE.saturating_mul(factor).min(self.longest);
        backoff.max(self.bucket.reserve(1.0, now.into_std()))
    }

    /// Resets the backoff of a key after a success.
    pub(crate) fn forget(&mut self, key: &K) {
        self.failures.remove(key);
    }
}
