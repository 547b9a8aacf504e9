//! Exponential backoff and logging for the server's background loops.

use std::fmt::Display;
use std::time::Duration;

use faults::Backoff;

/// The delay after the first failure; it doubles with each further one.
const FIRST_DELAY: Duration = Duration::from_millis(100);
const MAX_DELAY: Duration = Duration::from_secs(5);
/// Fewer consecutive failures than this are expected, for example when two servers write the same object.
const PERSISTENT_AFTER: u32 = 4;

/// Counts the consecutive failures of one task.
#[derive(Debug)]
pub(crate) struct Retry {
    /// Completes "failed to …".
    task: &'static str,
    failures: u32,
    backoff: Backoff,
}

impl Retry {
    pub(crate) fn new(task: &'static str) -> Self {
        Self {
            task,
            failures: 0,
            backoff: Backoff::new(FIRST_DELAY, MAX_DELAY),
        }
    }

    /// Whether the task keeps failing.
    pub(crate) fn is_persistent(&self) -> bool {
        self.failures >= PERSISTENT_AFTER
    }

    /// Resets the backoff.
    pub(crate) fn succeeded(&mut self) {
        self.failures = 0;
        self.backoff.reset();
    }

    /// Logs a failure, at WARN if it is persistent, and returns the delay before the next attempt.
    pub(crate) fn failed(&mut self, error: &dyn Display) -> Duration {
        self.failures = self.failures.saturating_add(1);
        let (task, attempts) = (self.task, self.failures);
        if self.is_persistent() {
            tracing::warn!(%error, attempts, "failed to {task}");
        } else {
            tracing::debug!(%error, attempts, "failed to {task}");
        }
        self.backoff.next_delay()
    }
}
