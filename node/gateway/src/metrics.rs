//! Request metrics. The daemon counts, and the server adds its reports up for the routes that exist.

use std::collections::{BTreeMap, HashSet};
use std::sync::{Arc, Once};
use std::time::Duration;

use parking_lot::Mutex;
use prometheus::core::{Collector, Desc};
use prometheus::proto::{Bucket, Counter, Histogram, LabelPair, Metric, MetricFamily, MetricType};
use serde::{Deserialize, Serialize};

use crate::rule::Owner;
use crate::table::Table;

const REQUESTS: (&str, &str) = (
    "pintle_gateway_requests_total",
    "Requests by route and status code.",
);
const DURATION: (&str, &str) = (
    "pintle_gateway_request_duration_seconds",
    "Time from the header of a request to that of its response.",
);
const LABELS: [&str; 4] = ["kind", "namespace", "name", "code"];
const BOUNDS: [f64; 11] = [
    0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0,
];

static TOTALS: Mutex<Totals> = Mutex::new(Totals {
    table: None,
    counts: BTreeMap::new(),
    owners: None,
});

/// The requests of one route.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Counts {
    codes: BTreeMap<u16, u64>,
    /// Not cumulative. The last has no bound.
    buckets: [u64; BOUNDS.len() + 1],
    seconds: f64,
}

struct Totals {
    table: Option<Arc<Table>>,
    /// Those of the table, once they are needed.
    owners: Option<HashSet<Owner>>,
    counts: BTreeMap<Owner, Counts>,
}

struct Exporter([Desc; 2]);

/// Adds a report of the gateway's daemon to the process-wide Prometheus registry.
pub fn record_statistics(report: &str) {
    static REGISTERED: Once = Once::new();
    REGISTERED.call_once(|| {
        let descriptions =
            [(REQUESTS, &LABELS[..]), (DURATION, &LABELS[..3])].map(|((name, help), labels)| {
                let labels = labels.iter().map(ToString::to_string).collect();
                Desc::new(name.to_owned(), help.to_owned(), labels, [].into())
                    .expect("the names are valid")
            });
        prometheus::register(Box::new(Exporter(descriptions))).expect("it is registered once");
    });
    let mut totals = TOTALS.lock();
    if let Ok((owner, counts)) = serde_json::from_str::<(Owner, Counts)>(report)
        && totals.prune().contains(&owner)
    {
        totals.counts.entry(owner).or_default().add(&counts);
    }
}

/// Limits the series to the routes of a table.
pub(crate) fn set_table(table: &Arc<Table>) {
    let mut totals = TOTALS.lock();
    (totals.table, totals.owners) = (Some(table.clone()), None);
}

impl Counts {
    pub(crate) fn observe(&mut self, code: u16, duration: Duration) {
        let seconds = duration.as_secs_f64();
        *self.codes.entry(code).or_default() += 1;
        self.buckets[BOUNDS.iter().take_while(|it| seconds > **it).count()] += 1;
        self.seconds += seconds;
    }

    pub(crate) fn add(&mut self, other: &Self) {
        for (code, count) in other.codes.range(100..600) {
            let total = self.codes.entry(*code).or_default();
            *total = total.saturating_add(*count);
        }
        for (total, count) in self.buckets.iter_mut().zip(other.buckets) {
            *total = total.saturating_add(count);
        }
        self.seconds += other.seconds;
    }

    fn histogram(&self) -> Histogram {
        let (mut histogram, mut below) = (Histogram::default(), 0_u64);
        let buckets = BOUNDS.into_iter().zip(self.buckets).map(|(bound, count)| {
            below = below.saturating_add(count);
            let mut bucket = Bucket::default();
            bucket.set_upper_bound(bound);
            bucket.set_cumulative_count(below);
            bucket
        });
        histogram.set_bucket(buckets.collect());
        histogram.set_sample_count(below.saturating_add(self.buckets[BOUNDS.len()]));
        histogram.set_sample_sum(self.seconds);
        histogram
    }
}

impl Totals {
    /// Drops the series of deleted routes, and returns the routes that exist.
    fn prune(&mut self) -> &HashSet<Owner> {
        self.owners.get_or_insert_with(|| {
            let routes = self.table.iter().flat_map(|it| it.owners()).cloned();
            let owners: HashSet<Owner> = routes.chain([Owner::default()]).collect();
            self.counts.retain(|it, _| owners.contains(it));
            owners
        })
    }
}

impl Collector for Exporter {
    fn desc(&self) -> Vec<&Desc> {
        self.0.iter().collect()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        let (mut totals, mut requests, mut durations) = (TOTALS.lock(), Vec::new(), Vec::new());
        totals.prune();
        for (owner, counts) in &totals.counts {
            for (code, count) in &counts.codes {
                let (mut metric, mut counter) = (series(owner, Some(*code)), Counter::default());
                counter.set_value(*count as f64);
                metric.set_counter(counter);
                requests.push(metric);
            }
            let mut metric = series(owner, None);
            metric.set_histogram(counts.histogram());
            durations.push(metric);
        }
        vec![
            family(REQUESTS, MetricType::COUNTER, requests),
            family(DURATION, MetricType::HISTOGRAM, durations),
        ]
    }
}

fn series(owner: &Owner, code: Option<u16>) -> Metric {
    let values = owner
        .parts()
        .map(str::to_owned)
        .into_iter()
        .chain(code.map(|it| it.to_string()));
    let pairs = LABELS.into_iter().zip(values).map(|(name, value)| {
        let mut pair = LabelPair::default();
        pair.set_name(name.to_owned());
        pair.set_value(value);
        pair
    });
    Metric::from_label(pairs.collect())
}

fn family((name, help): (&str, &str), kind: MetricType, metrics: Vec<Metric>) -> MetricFamily {
    let mut family = MetricFamily::default();
    family.set_name(name.to_owned());
    family.set_help(help.to_owned());
    family.set_field_type(kind);
    family.set_metric(metrics);
    family
}
