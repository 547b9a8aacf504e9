//! etcd request metrics: counts, errors and latency.

use std::time::Instant;

use prometheus::{HistogramVec, IntCounterVec};

use super::keys;
use crate::metric_table::MetricTable;

/// The type of an etcd request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(
    missing_docs,
    reason = "the variants are named after kube-apiserver's label values"
)]
pub enum Operation {
    Get,
    List,
    Create,
    Update,
    Delete,
}

impl Operation {
    fn name(self) -> &'static str {
        match self {
            Self::Get => "get",
            Self::List => "list",
            Self::Create => "create",
            Self::Update => "update",
            Self::Delete => "delete",
        }
    }
}

/// The counters and latency histogram of etcd requests.
#[derive(Debug)]
pub struct Timings {
    seconds: HistogramVec,
    count: IntCounterVec,
    errors: IntCounterVec,
}

impl Timings {
    #[rustfmt::skip]
    pub(crate) fn new(table: &MetricTable, buckets: &[f64]) -> Self {
        let labels = ["group", "operation", "resource"];
        Self {
            seconds: table.histograms("etcd_request_duration_seconds", &labels, buckets,
                "Latency of etcd requests in seconds."),
            count: table.counters("etcd_requests_total", &labels, "Total number of etcd requests."),
            errors: table.counters("etcd_request_errors_total", &labels, "Total number of failed etcd requests."),
        }
    }

    /// Records a completed request for a key, or for a range that starts with it.
    pub fn ended(&self, operation: Operation, key: &[u8], since: Instant, succeeded: bool) {
        let (group, resource) = resource(key);
        let labels = [group, operation.name(), resource];
        self.count.with_label_values(&labels).inc();
        if succeeded {
            let took = since.elapsed().as_secs_f64();
            self.seconds.with_label_values(&labels).observe(took);
        } else {
            self.errors.with_label_values(&labels).inc();
        }
    }
}

/// Returns the group and resource of a key. The storage prefix must be one path segment, like the default.
fn resource(key: &[u8]) -> (&str, &str) {
    let key = std::str::from_utf8(key).unwrap_or_default();
    let rest = key.trim_start_matches('/');
    let rest = rest.split_once('/').map_or("", |(_, rest)| rest);
    let prefix = keys::split(rest).map_or("", |(prefix, _)| prefix);
    match prefix.split_once('/') {
        Some(("services", "specs")) => ("", "services"),
        Some(("services", "endpoints")) => ("", "endpoints"),
        Some((group, resource)) => (group, resource),
        None => ("", prefix),
    }
}
