//! Prometheus metrics of API server clients, in the process-wide registry ([`prometheus::gather`]).
//!
//! A component keeps each metric in a `LazyLock`, so a process exports only the metrics of the components that it runs.
//! Names, labels and buckets are those of Kubernetes, on which dashboards and alerts depend.

use prometheus::core::Collector;
use prometheus::{GaugeVec, HistogramOpts, HistogramVec, IntCounterVec, Opts};

/// The label values of a metric that has no labels.
pub const NO_LABELS: &[&str] = &[];

/// Registers a counter.
///
/// # Panics
///
/// If the name is invalid or taken, as do all functions of this module.
#[must_use]
pub fn counter(name: &str, help: &str, labels: &[&str]) -> IntCounterVec {
    register(IntCounterVec::new(Opts::new(name, help), labels))
}

/// Registers a gauge.
#[must_use]
pub fn gauge(name: &str, help: &str, labels: &[&str]) -> GaugeVec {
    register(GaugeVec::new(Opts::new(name, help), labels))
}

/// Registers a histogram with these upper bounds.
#[must_use]
pub fn histogram(name: &str, help: &str, labels: &[&str], buckets: &[f64]) -> HistogramVec {
    let options = HistogramOpts::new(name, help).buckets(buckets.to_vec());
    register(HistogramVec::new(options, labels))
}

/// `count` bucket bounds from `first`, each `factor` times the previous one.
#[must_use]
pub fn exponential(first: f64, factor: f64, count: usize) -> Vec<f64> {
    let bounds = std::iter::successors(Some(first), |bound| Some(bound * factor));
    bounds.take(count).collect()
}

pub(crate) fn register<C: Collector + Clone + 'static>(metric: prometheus::Result<C>) -> C {
    telemetry::registry::register(prometheus::default_registry(), metric)
}
