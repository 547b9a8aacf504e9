//! Health check metrics.

use super::register::table;
use prometheus::{IntCounter, IntCounterVec, IntGaugeVec};

table! {
    /// Those of `/health`, then those of `/livez` and `/readyz`.
    pub struct Health {
        pub success: IntCounter = counter("etcd_server_health_success", "Health checks that passed.");
        pub failures: IntCounter = counter("etcd_server_health_failures", "Health checks that failed.");
        check: IntGaugeVec = gauges("etcd_server_healthcheck", "Latest result of each health check.", &["type", "name"]);
        checks: IntCounterVec = counters("etcd_server_healthchecks_total", "Health check results, by check and status.", &["type", "name", "status"]);
    }
}

impl Health {
    /// Records the result of one check of `/livez` or `/readyz`.
    pub fn record(&self, kind: &str, name: &str, passed: bool) {
        let status = if passed { "success" } else { "error" };
        self.check
            .with_label_values(&[kind, name])
            .set(i64::from(passed));
        self.checks.with_label_values(&[kind, name, status]).inc();
    }
}
