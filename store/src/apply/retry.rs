//! Exponential backoff for retrying a failed checkpoint.

use std::time::{Duration, Instant};

use faults::Backoff;

/// Backoff after the first failure.
const BACKOFF_MIN: Duration = Duration::from_secs(1);
/// The maximum backoff. Only a retry detects that the cause has gone.
const BACKOFF_MAX: Duration = Duration::from_secs(60);

/// The backoff state after consecutive failures.
#[derive(Debug, Default)]
pub(super) struct Retry {
    /// The backoff and the end of the current delay; `None` if the last attempt succeeded.
    backoff: Option<(Backoff, Instant)>,
}

impl Retry {
    /// Records a failed attempt and increases the backoff.
    pub(super) fn failed(&mut self, now: Instant) {
        let mut backoff = match self.backoff {
            None => Backoff::new(BACKOFF_MIN, BACKOFF_MAX),
            Some((backoff, _)) => backoff,
        };
        let end = now + backoff.next_delay();
        self.backoff = Some((backoff, end));
    }

    /// Resets the backoff.
    pub(super) fn succeeded(&mut self) {
        self.backoff = None;
    }

    /// Whether the last attempt failed.
    pub(super) fn has_failed(&self) -> bool {
        self.backoff.is_some()
    }

    /// Whether the last attempt failed and its backoff has elapsed.
    pub(super) fn is_due(&self, now: impl FnOnce() -> Instant) -> bool {
        self.backoff.is_some_and(|(_, end)| now() >= end)
    }
}

#[cfg(test)]
mod tests;
