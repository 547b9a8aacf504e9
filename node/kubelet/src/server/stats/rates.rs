//! CPU usage in nanocores, from the cumulative CPU time of successive samples.

use std::collections::HashMap;
use std::time::Duration;

use jiff::Timestamp;
use parking_lot::Mutex;
use proto::cri::{CpuUsage, UInt64Value};

use super::pods::number;

/// A rate covers at least this long, however many agents scrape at once.
pub(super) const WINDOW_MIN: Duration = Duration::from_millis(500);
/// An older sample says little about the present.
const WINDOW_MAX: Duration = Duration::from_secs(150);

/// The last sample of the node, and of each pod and container.
#[derive(Debug, Default)]
pub(super) struct Rates(Mutex<HashMap<String, Sample>>);

#[derive(Debug)]
struct Sample {
    time: Timestamp,
    total: u64,
    rate: Option<u64>,
}

impl Rates {
    /// Drops the samples that are too old, and returns whether any is left.
    pub(super) fn keep_recent(&self, now: Timestamp) -> bool {
        let mut all = self.0.lock();
        all.retain(|_, it| now.duration_since(it.time).unsigned_abs() < WINDOW_MAX);
        !all.is_empty()
    }

    /// Records a sample. The first one of an ID has no rate.
    pub(super) fn add(&self, id: &str, time: Timestamp, total: u64) -> Option<u64> {
        let mut all = self.0.lock();
        let mut rate = None;
        if let Some(last) = all.get(id) {
            let elapsed = time.duration_since(last.time).unsigned_abs();
            if elapsed < WINDOW_MIN {
                return last.rate;
            }
            let used = u128::from(total.saturating_sub(last.total)) * 1_000_000_000;
            rate = u64::try_from(used / elapsed.as_nanos()).ok();
        }
        all.insert(id.to_owned(), Sample { time, total, rate });
        rate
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
    assert_eq!(rates.add("a", at(0), 7), None);
    assert_eq!(rates.add("a", at(2000), 1007), Some(500));
    assert_eq!(rates.add("a", at(2001), 2007), Some(500));
    assert_eq!(rates.add("b", at(2001), 2007), None);
    assert_eq!(rates.add("a", at(3000), 3007), Some(2000));
    assert!(rates.keep_recent(at(60_000)));
    assert!(!rates.keep_recent(at(600_000)));
}
