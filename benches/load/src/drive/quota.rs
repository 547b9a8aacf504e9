//! Request budget of a load loop: a request count, a deadline, or both.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// A loop's limit: a number of requests, a duration, or whichever is reached first.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Budget {
    /// Requests to make; `None`: no bound.
    pub(crate) total: Option<u64>,
    /// Time to take; `None`: no bound.
    pub(crate) time: Option<Duration>,
}

impl Budget {
    /// No bound.
    pub(crate) fn endless() -> Self {
        Self {
            total: None,
            time: None,
        }
    }

    /// A bound on the number alone.
    pub(crate) fn total(total: u64) -> Self {
        Self {
            total: Some(total),
            time: None,
        }
    }
}

/// Hands out unique request numbers until the budget is used up or [`Quota::end`] is called.
#[derive(Debug)]
pub(crate) struct Quota {
    next: AtomicU64,
    first: u64,
    budget: Budget,
    began: Instant,
    is_over: AtomicBool,
    /// The time between two requests, if their rate is fixed.
    interval: Option<Duration>,
}

impl Quota {
    /// Numbers from 0. The time runs from now.
    pub(crate) fn new(budget: Budget) -> Self {
        Self::from(0, budget)
    }

    /// Numbers from `first`.
    pub(super) fn from(first: u64, budget: Budget) -> Self {
        Self {
            next: AtomicU64::new(0),
            first,
            budget,
            began: Instant::now(),
            is_over: AtomicBool::new(false),
            interval: None,
        }
    }

    /// Fixes the requests per second of all clients together; 0 leaves the loop closed.
    #[must_use]
    pub(crate) fn at_rate(mut self, rate: f64) -> Self {
        self.interval = (rate > 0.0).then(|| Duration::from_secs_f64(1.0 / rate));
        self
    }

    /// Waits until a request is due, and returns the time from which its latency counts. That of a request which has
    /// found no free client includes its wait.
    pub(crate) async fn due(&self, number: u64) -> Instant {
        let Some(interval) = self.interval else {
            return Instant::now();
        };
        let due = self.began + interval.mul_f64((number - self.first) as f64);
        if due <= Instant::now() {
            return due;
        }
        tokio::time::sleep_until(due.into()).await;
        Instant::now()
    }

    /// The number of the next request, `None` when there is none to be made.
    pub(crate) fn take(&self) -> Option<u64> {
        let is_late = |time| self.began.elapsed() >= time;
        if self.is_over.load(Ordering::Relaxed) || self.budget.time.is_some_and(is_late) {
            return None;
        }
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        if self.budget.total.is_some_and(|total| number >= total) {
            return None;
        }
        Some(self.first + number)
    }

    /// No more requests.
    pub(crate) fn end(&self) {
        self.is_over.store(true, Ordering::Relaxed);
    }
}
