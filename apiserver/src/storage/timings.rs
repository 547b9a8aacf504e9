//! etcd request metrics: counts, errors and latency.

use std::time::Instant;

use prometheus::{HistogramOpts, HistogramVec, IntCounterVec, Opts, Registry};

use super::keys;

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
    pub(crate) fn new(registry: &Registry, buckets: &[f64]) -> prometheus::Result<Self> {
        let labels = ["group", "operation", "resource"];
        let seconds = HistogramOpts::new(
            "etcd_request_duration_seconds",
            "Latency of etcd requests in seconds.",
        );
        let counters = |name: &str, help: &str| IntCounterVec::new(Opts::new(name, help), &labels);
        let timings = Self {
            seconds: HistogramVec::new(seconds.buckets(buckets.to_vec()), &labels)?,
            count: counters("etcd_requests_total", "Total number of etcd requests.")?,
            errors: counters(
                "etcd_request_errors_total",
                "Total number of failed etcd requests.",
            )?,
        };
        registry.register(Box::new(timings.seconds.clone()))?;
        registry.register(Box::new(timings.count.clone()))?;
        registry.register(Box::new(timings.errors.clone()))?;
        Ok(timings)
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
