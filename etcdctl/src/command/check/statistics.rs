//! Throughput, latency and error statistics of a load test.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::time::Duration;

/// The results of a load test. Times are in seconds.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Statistics {
    /// Successful requests per second.
    pub(super) rate: f64,
    /// The maximum latency.
    pub(super) slowest: f64,
    /// The standard deviation of the latency.
    pub(super) deviation: f64,
    /// The count of each error.
    pub(super) errors: BTreeMap<String, usize>,
}

impl Statistics {
    /// Summarizes concurrent requests that took `total` of wall time.
    pub(super) fn of(outcomes: &[Result<Duration, String>], total: Duration) -> Self {
        let mut errors = BTreeMap::new();
        let mut seconds = Vec::with_capacity(outcomes.len());
        for outcome in outcomes {
            match outcome {
                Ok(took) => seconds.push(took.as_secs_f64()),
                Err(text) => *errors.entry(text.clone()).or_default() += 1,
            }
        }
        let count = seconds.len() as f64;
        let mean = seconds.iter().sum::<f64>() / count;
        let squares: f64 = seconds.iter().map(|took| (took - mean).powi(2)).sum();
        Self {
            rate: count / total.as_secs_f64(),
            slowest: seconds.iter().copied().fold(0.0, f64::max),
            deviation: (squares / count).sqrt(),
            errors,
        }
    }
}
