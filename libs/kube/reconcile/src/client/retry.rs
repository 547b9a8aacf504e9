//! The backoff between the attempts of a watch, and the log of its failures.

use std::time::Duration;

use faults::FailureLog;
use tokio::time::Instant;

use crate::Error;

/// A watch that stayed open this long resets the backoff.
pub(super) const HEALTHY_AFTER: Duration = Duration::from_secs(1);
/// The first backoff; it doubles with each failure.
const MIN_BACKOFF: Duration = Duration::from_millis(100);
/// The longest backoff while the server is unreachable or starting, when attempts cost it little.
const MAX_BACKOFF_UNREACHABLE: Duration = Duration::from_secs(5);
/// The longest backoff otherwise.
const MAX_BACKOFF: Duration = Duration::from_secs(30);
/// A server loses all its watches at once, so their first reconnects are spread over this time.
const RECONNECT_JITTER: Duration = Duration::from_millis(500);
const ACTION: &str = "list and watch";

#[derive(Default)]
pub(crate) struct Retry {
    pub(crate) failures: FailureLog,
    /// Zero after a success.
    backoff: Duration,
    /// When the server accepted the current watch.
    accepted: Option<Instant>,
}

impl Retry {
    /// Records that the server has accepted a watch.
    pub(crate) fn accepted(&mut self) {
        self.accepted = Some(Instant::now());
    }

    /// Records that the watch of `name` has ended without a failure.
    pub(crate) fn ended(&mut self, name: &str) {
        self.accepted = None;
        self.backoff = Duration::ZERO;
        self.failures.clear(ACTION, name);
    }

    /// Records a failure, and returns the time until the next request.
    pub(crate) fn failed(&mut self, name: &str, error: &Error) -> Duration {
        let accepted = self.accepted.take();
        if accepted.is_some_and(|at| at.elapsed() >= HEALTHY_AFTER) {
            self.backoff = Duration::ZERO;
            if !error.is_timeout() {
                self.failures.clear(ACTION, name);
            }
        }
        if error.is_timeout() {
            self.failures.warn(ACTION, name, error);
        } else {
            self.failures.transient(ACTION, name, error);
        }
        let is_unreachable = accepted.is_none()
            && matches!(error, Error::Call(_))
            && matches!(error.code(), None | Some(503));
        let longest = if is_unreachable {
            MAX_BACKOFF_UNREACHABLE
        } else {
            MAX_BACKOFF
        };
        self.backoff = (self.backoff * 2).clamp(MIN_BACKOFF, longest);
        let mut delay = self.backoff.mul_f64(rand::random_range(0.5..1.0));
        if accepted.is_some() {
            delay += RECONNECT_JITTER.mul_f64(rand::random());
        }
        delay
    }
}
