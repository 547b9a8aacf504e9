//! Exponential backoff for loops that decide themselves when to wait and when to start over.

#[cfg(test)]
mod tests;

use std::time::Duration;

use backon::{BackoffBuilder as _, ExponentialBuilder};

/// A delay that doubles up to a maximum, in whole milliseconds.
#[derive(Clone, Copy, Debug)]
pub struct Backoff {
    min: Duration,
    max: Duration,
    delay: Duration,
}

impl Backoff {
    /// Starts at `min`, which must be at least a millisecond.
    #[must_use]
    pub fn new(min: Duration, max: Duration) -> Self {
        Self {
            min,
            max,
            delay: min,
        }
    }

    /// Returns the current delay.
    #[must_use]
    pub fn delay(&self) -> Duration {
        self.delay
    }

    /// Returns the current delay, and increases it for the next call.
    pub fn next_delay(&mut self) -> Duration {
        let delay = self.delay;
        self.increase();
        delay
    }

    /// Doubles the delay, up to the maximum.
    pub fn increase(&mut self) {
        let mut delays = ExponentialBuilder::new()
            .with_min_delay(self.delay)
            .with_max_delay(self.max)
            .build();
        self.delay = delays.nth(1).map_or(self.max, round_to_millis);
    }

    /// Goes back to the minimum.
    pub fn reset(&mut self) {
        self.delay = self.min;
    }
}

/// backon multiplies in `f32`, where twice 100 ms is 200.000003 ms.
fn round_to_millis(delay: Duration) -> Duration {
    let millis = (delay.as_micros() + 500) / 1000;
    u64::try_from(millis).map_or(delay, Duration::from_millis)
}
