//! A token bucket: a limit on a rate that allows bursts. The caller supplies the time.

#[cfg(test)]
mod tests;

use std::time::{Duration, Instant};

/// Holds up to `burst` tokens, and gains `per_second` of them each second.
#[derive(Clone, Copy, Debug)]
pub struct TokenBucket {
    per_second: f64,
    burst: f64,
    /// Negative while reservations wait.
    tokens: f64,
    refilled: Instant,
}

impl TokenBucket {
    /// Starts full.
    #[must_use]
    pub fn new(per_second: f64, burst: f64, now: Instant) -> Self {
        Self {
            per_second,
            burst,
            tokens: burst,
            refilled: now,
        }
    }

    /// Takes a token, if there is one.
    pub fn try_take(&mut self, now: Instant) -> bool {
        self.refill(now);
        let is_available = self.tokens >= 1.0;
        if is_available {
            self.tokens -= 1.0;
        }
        is_available
    }

    /// Takes `count` tokens, even if the bucket has yet to gain them. Returns how long that will take:
    /// [`Duration::MAX`] at a rate of zero.
    pub fn reserve(&mut self, count: f64, now: Instant) -> Duration {
        self.refill(now);
        self.tokens -= count;
        if self.tokens >= 0.0 {
            return Duration::ZERO;
        }
        Duration::try_from_secs_f64(-self.tokens / self.per_second).unwrap_or(Duration::MAX)
    }

    /// Returns the tokens gained each second.
    #[must_use]
    pub fn rate(&self) -> f64 {
        self.per_second
    }

    /// Changes the rate from `now` on.
    pub fn set_rate(&mut self, per_second: f64, now: Instant) {
        self.refill(now);
        self.per_second = per_second;
    }

    fn refill(&mut self, now: Instant) {
        // A caller that read the clock before it got a lock can be behind the previous one.
        let elapsed = now.saturating_duration_since(self.refilled);
        self.refilled = self.refilled.max(now);
        self.tokens = (self.tokens + elapsed.as_secs_f64() * self.per_second).min(self.burst);
    }
}
