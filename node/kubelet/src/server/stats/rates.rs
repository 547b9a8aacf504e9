//! CPU usage in nanocores, from the cumulative CPU time of successive samples.

use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use jiff::Timestamp;
use parking_lot::Mutex;
use proto::cri::{CpuUsage, UInt64Value};

use super::pods::number;

/// A rate covers at least this long once there is such a sample, as in cAdvisor, however many agents scrape.
const WINDOW: Duration = Duration::from_secs(10);
/// The shortest window, and the shortest time between two samples that are kept.
pub(super) const WINDOW_MIN: Duration = Duration::from_millis(500);
/// An older sample says little about the present.
const WINDOW_MAX: Duration = Duration::from_secs(150);

/// The recent samples of the node, and of each pod and container.
#[derive(Debug, Default)]
pub(super) struct Rates(Mutex<HashMap<String, VecDeque<Sample>>>);

#[derive(Debug)]
struct Sample {
    time: Timestamp,
    total: u64,
}

impl Sample {
    fn age(&self, now: Timestamp) -> Duration {
        now.duration_since(self.time).unsigned_abs()
    }
}

impl Rates {
    /// Drops the samples that are too old, and returns whether any is left.
    pub(super) fn keep_recent(&self, now: Timestamp) -> bool {
        let mut all = self.0.lock();
        all.retain(|_, samples| {
            samples.retain(|it| it.age(now) < WINDOW_MAX);
            !samples.is_empty()
        });
        !all.is_empty()
    }

    /// Records a sample. The first one of an ID has no rate.
    pub(super) fn add(&self, id: &str, time: Timestamp, total: u64) -> Option<u64> {
        let mut all = self.0.lock();
        let samples = all.entry(id.to_owned()).or_default();
        if samples.back().is_none_or(|it| it.age(time) >= WINDOW_MIN) {
            samples.push_back(Sample { time, total });
        }
        while samples.get(1).is_some_and(|it| it.age(time) >= WINDOW) {
            samples.pop_front();
        }
        let first = samples.front().filter(|it| it.age(time) >= WINDOW_MIN)?;
        let used = u128::from(total.saturating_sub(first.total)) * 1_000_000_000;
        u64::try_from(used / first.age(time).as_nanos()).ok()
    }

    /// Sets the rate, unless the runtime has.
    pub(super) fn fill(&self, id: &str, usage: &mut Option<CpuUsage>) {
        if let Some(usage) = usage.as_mut().filter(|it| it.usage_nano_cores.is_none())
            && let Some(total) = number(&usage.usage_core_nano_seconds)
            && let Ok(time) = Timestamp::from_nanosecond(usage.timestamp.into())
        {
            let rate = self.add(id, time, total);
            usage.usage_nano_cores = rate.map(|value| UInt64Value { value });
        }
    }
}

#[test]
fn a_rate_covers_neither_an_instant_nor_an_age() {
    let rates = Rates::default();
    let at = |milliseconds| Timestamp::from_millisecond(milliseconds).expect("it is in range");
    assert_eq!(rates.add("a", at(0), 0), None);
    assert_eq!(rates.add("a", at(2000), 1000), Some(500));
    assert_eq!(rates.add("b", at(2000), 1000), None);
    // One agent's scrape does not shorten the window of the next.
    assert_eq!(rates.add("a", at(21_000), 1000), Some(0));
    assert_eq!(rates.add("a", at(22_000), 3000), Some(100));
    assert!(rates.keep_recent(at(60_000)));
    assert!(!rates.keep_recent(at(600_000)));
}
