//! Container restart backoff (`CrashLoopBackOff`): the first restart is immediate, and the delay doubles with each
//! further one.
//!
//! Source of the rule: client-go, `util/flowcontrol`, as the kubelet uses it.

use std::collections::HashMap;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};

/// The initial backoff.
pub const FIRST: Duration = Duration::from_secs(10);

/// The pauses of what fails, by any key.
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
    /// Pauses from 10 s up to `longest`.
    #[must_use]
    pub fn new(longest: Duration) -> Self {
        Self {
            entries: HashMap::new(),
            longest,
        }
    }

    /// The pause that `key` is in after what happened at `event`, and when that is over; none if it may go on.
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

    /// Counts one more try of `key` after what happened at `event`.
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

    /// Whoever did well for twice the longest pause begins anew.
    fn is_over(&self, entry: &Entry, event: Timestamp) -> bool {
        let longest = SignedDuration::try_from(self.longest * 2).unwrap_or(SignedDuration::MAX);
        event.duration_since(entry.since) > longest
    }
}
