//! Exponential backoff for operations that are retried until they succeed.

use std::time::Duration;

use jiff::Timestamp;

const INITIAL: Duration = Duration::from_millis(500);
const MAX: Duration = Duration::from_secs(16);

/// The backoff of one operation, with the kubelet's usual limits. The default is the state after a success.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Backoff(Option<reconcile::Backoff>);

impl Backoff {
    pub(crate) fn has_failed(self) -> bool {
        self.0.is_some()
    }

    /// Counts a failure, and returns the delay before the next attempt.
    pub(crate) fn next_delay(&mut self) -> Duration {
        self.0
            .get_or_insert_with(|| reconcile::Backoff::new(INITIAL, MAX))
            .next_delay()
    }

    /// As [`Self::next_delay`], as a point in time.
    pub(crate) fn next_attempt(&mut self) -> Timestamp {
        Timestamp::now() + self.next_delay()
    }
}
