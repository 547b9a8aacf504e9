//! Server metrics: Raft leadership, proposals and versions.

use super::Error;
use super::register::{Register, table};
use crate::config::gates::Gates;
use crate::version;
use prometheus::{HistogramVec, IntCounter, IntCounterVec, IntGauge, IntGaugeVec};

table! {
    /// Raft, proposals and versions.
    pub struct Server {
        pub has_leader: IntGauge = gauge("etcd_server_has_leader", "1 if the cluster has a leader, otherwise 0.");
        pub is_leader: IntGauge = gauge("etcd_server_is_leader", "1 if this member is the leader, otherwise 0.");
        pub is_learner: IntGauge = gauge("etcd_server_is_learner", "1 if this member is a learner, otherwise 0.");
        pub leader_changes_seen: IntCounter = counter("etcd_server_leader_changes_seen_total", "Leader changes seen by this member.");
        pub proposals_committed: IntGauge = gauge("etcd_server_proposals_committed_total", "Highest committed Raft index.");
        pub proposals_applied: IntGauge = gauge("etcd_server_proposals_applied_total", "Highest applied Raft index.");
        pub proposals_pending: IntGauge = gauge("etcd_server_proposals_pending", "Proposals in flight.");
        pub proposals_failed: IntCounter = counter("etcd_server_proposals_failed_total", "Failed proposals.");
        pub slow_apply: IntCounter = counter("etcd_server_slow_apply_total", "Entries that took too long to apply.");
        pub slow_read_indexes: IntCounter = counter("etcd_server_slow_read_indexes_total", "ReadIndex requests that were slow.");
        pub read_indexes_failed: IntCounter = counter("etcd_server_read_indexes_failed_total", "ReadIndex requests that failed.");
        pub snapshot_apply_in_progress: IntGauge = gauge("etcd_server_snapshot_apply_in_progress_total", "1 while a Raft snapshot is being applied, otherwise 0.");
        pub quota_backend_bytes: IntGauge = gauge("etcd_server_quota_backend_bytes", "Storage quota, in bytes.");
        pub lease_expired: IntCounter = counter("etcd_debugging_server_lease_expired_total", "Expired leases.");
        pub apply_duration: HistogramVec = histograms("etcd_server_apply_duration_seconds", "Latency of applying an entry, in seconds.", 0.0001, 20, &["version", "op", "success"]);
        pub auth_revision: IntGauge = gauge("etcd_debugging_auth_revision", "Current revision of the auth store.");
        pub(crate) promotions: IntCounter = counter("etcd_server_learner_promote_successes", "Learners that this member promoted as the leader.");
        pub(crate) failed_promotions: IntCounterVec = counters("etcd_server_learner_promote_failures", "Promotions that failed at this member as the leader.", &["Reason"]);
        id: IntGaugeVec = gauges("etcd_server_id", "ID of this member, as a label.", &["server_id"]);
        cluster_version: IntGaugeVec = gauges("etcd_cluster_version", "Cluster version, as a label.", &["cluster_version"]);
        feature_enabled: IntGaugeVec = gauges("etcd_server_feature_enabled", "1 for each enabled feature gate, otherwise 0.", &["name", "stage"]);
        version: IntGaugeVec = gauges("etcd_server_version", "Server version, as a label.", &["server_version"]);
        toolchain: IntGaugeVec = gauges("etcd_server_go_version", "Toolchain that built the server, as a label.", &["server_go_version"]);
    }
}

impl Server {
    pub(super) fn new(r: &mut Register) -> Result<Self, Error> {
        let server = Self::register(r)?;
        server.version.with_label_values(&[version::SERVER]).set(1);
        server
            .toolchain
            .with_label_values(&[version::TOOLCHAIN])
            .set(1);
        Ok(server)
    }

    /// Exports this member's ID.
    pub(crate) fn set_id(&self, id: u64) {
        self.id.reset();
        self.id.with_label_values(&[&format!("{id:x}")]).set(1);
    }

    /// Exports the cluster version, such as `3.7`.
    pub(crate) fn set_cluster_version(&self, version: &str) {
        self.cluster_version.reset();
        self.cluster_version.with_label_values(&[version]).set(1);
    }

    /// Exports the state of the feature gates.
    pub(crate) fn set_features(&self, gates: &Gates) {
        for (name, stage, on) in gates.iter() {
            self.feature_enabled
                .with_label_values(&[name, stage.name()])
                .set(i64::from(on));
        }
    }
}
