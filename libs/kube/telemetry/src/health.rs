//! `/metrics/slis`: the results of the health checks that clients have requested.

use prometheus::{IntCounterVec, IntGaugeVec, Opts, Registry};

use crate::registry::{encode, register};

/// The results of one component's checks.
#[derive(Clone, Debug)]
pub struct HealthMetrics {
    registry: Registry,
    last: IntGaugeVec,
    counts: IntCounterVec,
}

impl Default for HealthMetrics {
    fn default() -> Self {
        let registry = Registry::new();
        let last = Opts::new(
            "kubernetes_healthcheck",
            "Whether a health check passed when it last ran.",
        );
        let counts = Opts::new(
            "kubernetes_healthchecks_total",
            "Runs of a health check, by result.",
        );
        Self {
            last: register(&registry, IntGaugeVec::new(last, &["name", "type"])),
            counts: register(
                &registry,
                IntCounterVec::new(counts, &["name", "status", "type"]),
            ),
            registry,
        }
    }
}

impl HealthMetrics {
    /// Records a check of the endpoint `healthz`, `livez` or `readyz`.
    pub fn record(&self, endpoint: &str, check: &str, has_passed: bool) {
        let status = if has_passed { "success" } else { "error" };
        self.last
            .with_label_values(&[check, endpoint])
            .set(has_passed.into());
        self.counts
            .with_label_values(&[check, status, endpoint])
            .inc();
    }

    /// The body of `/metrics/slis`.
    #[must_use]
    pub fn render(&self) -> String {
        encode(&self.registry.gather())
    }
}
