//! Exponential backoff for operations that are retried until they succeed.

use std::time::Duration;

use jiff::Timestamp;

const INITIAL: Duration = Duration::from_millis(500);
const MAX: Duration = Duration::from_secs(16);

/// The backoff of one operation. The default is the state after a success.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Backoff(Duration);

impl Backoff {
    pub(crate) fn has_failed(self) -> bool {
        !self.0.is_zero()
    }

    /// Counts a failure, and returns the delay before the next attempt.
    pub(crate) fn next_delay(&mut self) -> Duration {
        self.next_between(INITIAL, MAX)
    }

    /// As [`Self::next_delay`], for an operation with limits of its own.
    pub(crate) fn next_between(&mut self, initial: Duration, max: Duration) -> Duration {
        self.0 = (self.0 * 2).clamp(initial, max);
        self.0
    }

    /// As [`Self::next_delay`], as a point in time.
    pub(crate) fn next_attempt(&mut self) -> Timestamp {
        Timestamp::now() + self.next_delay()
    }
}
