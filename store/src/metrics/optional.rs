//! Metrics of features that are off by default. They exist only while the feature is on.

use prometheus::{IntCounter, IntGauge, IntGaugeVec};

use super::register::{Register, table};
use super::{Error, Metrics};

table! {
    /// Those of scheduled snapshots, under the names of a server's.
    pub(crate) struct Snapshots {
        pub(crate) failures: IntCounter = counter("pintle_snapshot_failures_total", "Failed attempts to take, upload or prune scheduled snapshots.");
        pub(crate) last_success: IntGaugeVec = gauges("pintle_snapshot_last_success_timestamp_seconds", "Creation time of this member's newest scheduled snapshot in each storage.", &["storage"]);
        interval: IntGauge = gauge("pintle_snapshot_interval_seconds", "Time between scheduled snapshots.");
    }
}

impl Metrics {
    pub(crate) fn add_snapshots(&self, interval_seconds: i64) -> Result<Snapshots, Error> {
        let snapshots = Snapshots::register(&mut self.register())?;
        snapshots.interval.set(interval_seconds);
        Ok(snapshots)
    }

    pub(crate) fn add_lost_audit_lines(&self) -> Result<IntCounter, Error> {
        self.register().counter(
            "pintle_audit_lost_lines_total",
            "Calls that are missing in the audit log, because it could not be written.",
        )
    }

    fn register(&self) -> Register {
        let registry = self.registry.clone();
        Register { registry }
    }
}
