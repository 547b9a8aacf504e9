//! The requests that one worker has served since the last report.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use http::StatusCode;
use parking_lot::Mutex;

use crate::metrics::Counts;
use crate::rule::{Owner, Rule};

/// A rule is found by its address, which stays unique because the entry keeps it alive.
type ByRule = BTreeMap<usize, (Option<Arc<Rule>>, Counts)>;

#[derive(Default)]
pub(super) struct Counters(Mutex<ByRule>);

impl Counters {
    pub(super) fn observe(&self, rule: Option<&Arc<Rule>>, status: StatusCode, duration: Duration) {
        let (mut all, address) = (self.0.lock(), rule.map_or(0, |it| Arc::as_ptr(it).addr()));
        let (_, counts) = all
            .entry(address)
            .or_insert_with(|| (rule.cloned(), Counts::default()));
        counts.observe(status.as_u16(), duration);
    }
}

/// Resets the counters, and returns a report for each route, for [`crate::record_statistics`].
pub(super) fn take<'a>(workers: impl Iterator<Item = &'a Counters>) -> Vec<String> {
    let mut totals = BTreeMap::<Owner, Counts>::new();
    for (rule, counts) in workers.flat_map(|it| std::mem::take(&mut *it.0.lock()).into_values()) {
        totals
            .entry(rule.map(|it| it.owner.clone()).unwrap_or_default())
            .or_default()
            .add(&counts);
    }
    totals
        .iter()
        .filter_map(|it| serde_json::to_string(&it).ok())
        .collect()
}
