//! Registers metrics with constant names, so that a module can list its own as a table.

use prometheus::{
    GaugeVec, HistogramOpts, HistogramVec, IntCounter, IntCounterVec, IntGauge, IntGaugeVec, Opts,
    Registry,
};
use telemetry::registry::register;

/// Each method takes a name, the labels if there are any, and the help. It panics if the name is invalid or taken.
#[derive(Debug, Default)]
pub(crate) struct MetricTable(pub(crate) Registry);

impl MetricTable {
    pub(crate) fn counter(&self, name: &str, help: &str) -> IntCounter {
        register(&self.0, IntCounter::new(name, help))
    }

    pub(crate) fn gauge(&self, name: &str, help: &str) -> IntGauge {
        register(&self.0, IntGauge::new(name, help))
    }

    pub(crate) fn counters(&self, name: &str, labels: &[&str], help: &str) -> IntCounterVec {
        register(&self.0, IntCounterVec::new(Opts::new(name, help), labels))
    }

    pub(crate) fn gauges(&self, name: &str, labels: &[&str], help: &str) -> IntGaugeVec {
        register(&self.0, IntGaugeVec::new(Opts::new(name, help), labels))
    }

    pub(crate) fn float_gauges(&self, name: &str, labels: &[&str], help: &str) -> GaugeVec {
        register(&self.0, GaugeVec::new(Opts::new(name, help), labels))
    }

    pub(crate) fn histograms(
        &self,
        name: &str,
        labels: &[&str],
        buckets: &[f64],
        help: &str,
    ) -> HistogramVec {
        let options = HistogramOpts::new(name, help).buckets(buckets.to_vec());
        register(&self.0, HistogramVec::new(options, labels))
    }
}
