//! Peer round-trip latency statistics, as `/v2/stats/leader` reports them.

use std::time::Duration;

use serde::{Serialize, Serializer};

/// Round-trip statistics, in milliseconds.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct Latency {
    /// Number of samples.
    pub count: u64,
    /// The latest sample.
    pub current: f64,
    sum: f64,
    squares: f64,
    /// The minimum.
    pub minimum: f64,
    /// The maximum.
    pub maximum: f64,
}

impl Latency {
    /// Records a sample.
    pub fn observe(&mut self, took: Duration) {
        let took = took.as_secs_f64() * 1e3;
        self.minimum = match self.count {
            0 => took,
            _ => self.minimum.min(took),
        };
        self.maximum = self.maximum.max(took);
        self.count += 1;
        self.current = took;
        self.sum += took;
        self.squares += took * took;
    }

    /// Returns the mean and the standard deviation.
    fn spread(&self) -> (f64, f64) {
        if self.count == 0 {
            return (0.0, 0.0);
        }
        let count = self.count as f64;
        let mean = self.sum / count;
        (mean, (self.squares / count - mean * mean).max(0.0).sqrt())
    }
}

impl Serialize for Latency {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        #[serde(rename_all = "camelCase")]
        struct LatencyJson {
            current: f64,
            average: f64,
            standard_deviation: f64,
            minimum: f64,
            maximum: f64,
        }
        let (average, standard_deviation) = self.spread();
        LatencyJson {
            current: self.current,
            average,
            standard_deviation,
            minimum: self.minimum,
            maximum: self.maximum,
        }
        .serialize(to)
    }
}
