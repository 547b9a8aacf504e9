//! Container restart backoff (`CrashLoopBackOff`): the first restart is immediate, and the delay doubles with each
//! further one.
//!
//! Source of the rule: client-go, `util/flowcontrol`, as the kubelet uses it.

use std::collections::HashMap;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};

/// The initial backoff.
pub(crate) const FIRST: Duration = Duration::from_secs(10);

/// Exponential backoff state, by key.
#[derive(Clone, Debug)]
pub(crate) struct BackOffs {
    entries: HashMap<String, Entry>,
    max_delay: Duration,
}

#[derive(Clone, Copy, Debug)]
struct Entry {
    delay: Duration,
    since: Timestamp,
}

impl BackOffs {
    /// Backs off from 10 s up to `max_delay`.
    #[must_use]
    pub(crate) fn new(max_delay: Duration) -> Self {
        Self {
            entries: HashMap::new(),
            max_delay,
        }
    }

    /// Returns the backoff that `key` is in after the failure at `event`, and when it ends; `None` if it may proceed.
    #[must_use]
    pub(crate) fn waits(
        &self,
        key: &str,
        event: Timestamp,
        now: Timestamp,
    ) -> Option<(Duration, Timestamp)> {
        let entry = self.entries.get(key)?;
        if self.has_expired(entry, event) {
            return None;
        }
        let until = event.checked_add(entry.delay).ok()?;
        // A failure in the future is from before the clock was set back.
        (event..until)
            .contains(&now)
            .then_some((entry.delay, until))
    }

    /// As [`BackOffs::waits`], counted from the last failure itself.
    #[must_use]
    pub(crate) fn waits_since_failure(
        &self,
        key: &str,
        now: Timestamp,
    ) -> Option<(Duration, Timestamp)> {
        let since = self.entries.get(key)?.since;
        self.waits(key, since, now)
    }

    /// Records another attempt for `key`, after the failure at time `event`.
    pub(crate) fn count(&mut self, key: &str, event: Timestamp, now: Timestamp) {
        let delay = match self.entries.get(key) {
            Some(entry) if !self.has_expired(entry, event) => (entry.delay * 2).min(self.max_delay),
            _ => FIRST.min(self.max_delay),
        };
        self.entries
            .insert(key.to_owned(), Entry { delay, since: now });
    }

    /// Resets the backoff of `key`.
    pub(crate) fn forget(&mut self, key: &str) {
        self.entries.remove(key);
    }

    /// Removes the backoffs that have reset by `now`, and returns their keys.
    pub(crate) fn remove_expired(&mut self, now: Timestamp) -> Vec<String> {
        let entries = self.entries.iter();
        let expired = entries.filter(|(_, entry)| self.has_expired(entry, now));
        let keys = Vec::from_iter(expired.map(|(key, _)| key.clone()));
        for key in &keys {
            self.entries.remove(key);
        }
        keys
    }

    /// The backoff resets after twice the maximum has passed without a failure.
    fn has_expired(&self, entry: &Entry, event: Timestamp) -> bool {
        let max_delay = SignedDuration::try_from(self.max_delay * 2).unwrap_or(SignedDuration::MAX);
        event.duration_since(entry.since) > max_delay
    }
}

#[test]
fn only_backoffs_that_have_reset_are_removed() {
    let at = |seconds| Timestamp::constant(seconds, 0);
    let mut back_offs = BackOffs::new(Duration::from_secs(300));
    back_offs.count("old", at(0), at(0));
    back_offs.count("recent", at(500), at(500));
    assert_eq!(back_offs.remove_expired(at(601)), ["old"]);
    assert_eq!(Vec::from_iter(back_offs.entries.keys()), ["recent"]);
}

#[test]
fn a_failure_in_the_future_delays_nothing() {
    let at = |seconds| Timestamp::constant(seconds, 0);
    let mut back_offs = BackOffs::new(Duration::from_secs(300));
    back_offs.count("a", at(0), at(0));
    assert_eq!(back_offs.waits("a", at(5), at(5)), Some((FIRST, at(15))));
    assert_eq!(back_offs.waits("a", at(500), at(5)), None);
}
