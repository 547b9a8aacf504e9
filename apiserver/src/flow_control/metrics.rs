//! The `apiserver_flowcontrol_*` metrics, with Kubernetes' names, labels and buckets.

use std::time::Duration;

use prometheus::{
    GaugeVec, Histogram, HistogramVec, IntCounter, IntCounterVec, IntGauge, IntGaugeVec,
};

use super::borrowing::Claim;
use crate::metric_table::MetricTable;

const SECONDS: [f64; 13] = [
    0.0, 0.005, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0, 15.0, 30.0,
];

#[rustfmt::skip]
const SCHEMA_GAUGES: [(&str, &str); 4] = [
    ("current_inqueue_requests", "Requests that wait in a queue."),
    ("current_inqueue_seats", "Seats that the requests in a queue wait for."),
    ("current_executing_requests", "Requests that hold seats."),
    ("current_executing_seats", "Seats in use."),
];

#[rustfmt::skip]
const LEVEL_GAUGES: [(&str, &str); 6] = [
    ("nominal_limit_seats", "Seats of a priority level by its shares."),
    ("lower_limit_seats", "Seats that a priority level never lends."),
    ("upper_limit_seats", "Seats of a priority level if it borrows all it may."),
    ("current_limit_seats", "Seats of a priority level after lending and borrowing."),
    ("demand_seats_high_watermark", "Highest demand for seats in the last adjustment period."),
    ("demand_seats_smoothed", "Smoothed demand for seats, by which spare ones are lent."),
];

pub(super) struct Metrics {
    dispatched: IntCounterVec,
    rejected: IntCounterVec,
    waited: HistogramVec,
    executed: HistogramVec,
    of_schemas: [IntGaugeVec; 4],
    of_levels: [GaugeVec; 6],
}

/// The series of one FlowSchema, looked up once.
pub(super) struct Series {
    labels: [String; 2],
    dispatched: IntCounter,
    rejected: IntCounterVec,
    all_waits: HistogramVec,
    waited: Histogram,
    /// Of regular requests, and of watches.
    executed: [Histogram; 2],
    /// In the order of [`SCHEMA_GAUGES`].
    gauges: [IntGauge; 4],
}

impl Metrics {
    #[rustfmt::skip]
    pub(super) fn new(table: &MetricTable) -> Self {
        const LABELS: [&str; 2] = ["flow_schema", "priority_level"];
        let name = |name: &str| format!("apiserver_flowcontrol_{name}");
        let with = |label: &'static str| [LABELS[0], LABELS[1], label];
        Self {
            dispatched: table.counters(&name("dispatched_requests_total"), &LABELS,
                "Requests that got seats."),
            rejected: table.counters(&name("rejected_requests_total"), &with("reason"),
                "Requests that got no seats."),
            waited: table.histograms(&name("request_wait_duration_seconds"), &with("execute"), &SECONDS,
                "Time that requests waited for seats."),
            executed: table.histograms(&name("request_execution_seconds"), &with("type"), &SECONDS,
                "Time that requests held seats."),
            of_schemas: SCHEMA_GAUGES.map(|it| table.gauges(&name(it.0), &LABELS, it.1)),
            of_levels: LEVEL_GAUGES.map(|it| table.float_gauges(&name(it.0), &LABELS[1..], it.1)),
        }
    }

    pub(super) fn series(&self, schema: &str, level: &str) -> Series {
        let executed = |kind: &str| self.executed.with_label_values(&[schema, level, kind]);
        Series {
            labels: [schema.to_owned(), level.to_owned()],
            dispatched: self.dispatched.with_label_values(&[schema, level]),
            rejected: self.rejected.clone(),
            all_waits: self.waited.clone(),
            waited: self.waited.with_label_values(&[schema, level, "true"]),
            executed: ["regular", "watch"].map(executed),
            gauges: std::array::from_fn(|at| {
                self.of_schemas[at].with_label_values(&[schema, level])
            }),
        }
    }

    pub(super) fn set_limits(&self, level: &str, claim: &Claim, limit: usize) {
        let seats = [claim.nominal, claim.lower, claim.upper, limit, claim.peak];
        let values = seats.map(|seats| seats as f64).into_iter();
        for (gauge, value) in self.of_levels.iter().zip(values.chain([claim.smoothed])) {
            gauge.with_label_values(&[level]).set(value);
        }
    }

    pub(super) fn forget_level(&self, level: &str) {
        for gauge in &self.of_levels {
            // It fails only if there is nothing to remove.
            let _ = gauge.remove_label_values(&[level]);
        }
    }
}

impl Series {
    pub(super) fn queued(&self, seats: usize) {
        self.count(0, 1, seats);
    }

    pub(super) fn left_queue(&self, seats: usize) {
        self.count(0, -1, seats);
    }

    pub(super) fn started(&self, seats: usize, waited: Duration) {
        self.dispatched.inc();
        self.waited.observe(waited.as_secs_f64());
        self.count(2, 1, seats);
    }

    pub(super) fn finished(&self, seats: usize, seconds: f64, is_watch: bool) {
        self.executed[usize::from(is_watch)].observe(seconds);
        self.count(2, -1, seats);
    }

    pub(super) fn rejected(&self, reason: &str) {
        self.rejected.with_label_values(&self.with(reason)).inc();
    }

    pub(super) fn gave_up(&self, seats: usize, waited: Duration, reason: &str) {
        self.left_queue(seats);
        self.rejected(reason);
        let histogram = self.all_waits.with_label_values(&self.with("false"));
        histogram.observe(waited.as_secs_f64());
    }

    /// Adds a request to the gauge at `at` and its seats to the next, or subtracts them.
    fn count(&self, at: usize, sign: i64, seats: usize) {
        self.gauges[at].add(sign);
        self.gauges[at + 1].add(sign * seats as i64);
    }

    fn with<'a>(&'a self, label: &'a str) -> [&'a str; 3] {
        [&self.labels[0], &self.labels[1], label]
    }
}
