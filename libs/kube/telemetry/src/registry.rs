//! Prometheus registries of metrics with constant names.

use prometheus::core::Collector;
use prometheus::proto::MetricFamily;
use prometheus::{Registry, TextEncoder};

/// Registers a metric, and returns it.
///
/// # Panics
/// If its name is invalid or taken.
#[must_use]
pub fn register<C: Collector + Clone + 'static>(
    registry: &Registry,
    metric: prometheus::Result<C>,
) -> C {
    let metric = metric.expect("the names and buckets are valid constants");
    let registered = registry.register(Box::new(metric.clone()));
    registered.expect("each metric is defined once");
    metric
}

/// Renders metrics in the text format.
#[must_use]
pub fn encode(families: &[MetricFamily]) -> String {
    let mut text = String::new();
    if let Err(error) = TextEncoder::new().encode_utf8(families, &mut text) {
        tracing::warn!(%error, "failed to encode metrics");
    }
    text
}
