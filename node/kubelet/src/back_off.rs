//! Container restart backoff (`CrashLoopBackOff`): the first restart is immediate, and the delay doubles with each
//! further one.
//!
//! Source of the rule: client-go, `util/flowcontrol`, as the kubelet uses it.

use std::collections::HashMap;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};

/// The initial backoff.
pub const FIRST: Duration = Duration::from_secs(10);

/// Exponential backoff state, by key.
#[derive(Clone, Debug)]
pub struct BackOffs {
    entries: HashMap<String, Entry>,
    longest: Duration,
}

#[derive(Clone, Copy, Debug)]
struct Entry {
    pause: Duration,
    since: Timestamp,
}

impl BackOffs {
    /// Backs off from 10 s up to `longest`.
    #[must_use]
    pub fn new(longest: Duration) -> Self {
        Self {
            entries: HashMap::new(),
            longest,
        }
    }

    /// Returns the backoff that `key` is in after the failure at `event`, and when it ends; `None` if it may proceed.
    #[must_use]
    pub fn waits(
        &self,
        key: &str,
        event: Timestamp,
        now: Timestamp,
    ) -> Option<(Duration, Timestamp)> {
        let entry = self.entries.get(key)?;
        if self.is_over(entry, event) {
            return None;
        }
        let until = event.checked_add(entry.pause).ok()?;
        (now < until).then_some((entry.pause, until))
    }

    /// As [`BackOffs::waits`], counted from the last failure itself.
    #[must_use]
    pub fn waits_since_failure(&self, key: &str, now: Timestamp) -> Option<(Duration, Timestamp)> {
        let since = self.entries.get(key)?.since;
        self.waits(key, since, now)
    }

    /// Records another attempt for `key`, after the failure at time `event`.
    pub fn count(&mut self, key: &str, event: Timestamp, now: Timestamp) {
        let pause = match self.entries.get(key) {
            Some(entry) if !self.is_over(entry, event) => (entry.pause * 2).min(self.longest),
            _ => FIRST.min(self.longest),
        };
        self.entries
            .insert(key.to_owned(), Entry { pause, since: now });
    }

    /// Resets the backoff of `key`.
    pub fn forget(&mut self, key: &str) {
        self.entries.remove(key);
    }

    /// The backoff resets after twice the maximum has passed without a failure.
    fn is_over(&self, entry: &Entry, event: Timestamp) -> bool {
        let longest = SignedDuration::try_from(self.longest * 2).unwrap_or(SignedDuration::MAX);
        event.duration_since(entry.since) > longest
    }
}
