//! Peer network metrics: traffic, round-trip time and snapshot transfers.
//!
//! Peers are labelled with their IDs in hexadecimal. As in etcd, a peer's series appears only once it has a value.

use std::sync::Arc;

use parking_lot::Mutex;

use super::Latency;
use super::register::table;
use prometheus::{Histogram, HistogramVec, IntCounter, IntCounterVec, IntGauge, IntGaugeVec};

table! {
    /// Metric families of peer traffic.
    pub struct Peer {
        active: IntGaugeVec = gauges("etcd_network_active_peers", "1 for each peer with an active connection.", &["Local", "Remote"]);
        disconnected: IntCounterVec = counters("etcd_network_disconnected_peers_total", "Disconnections from each peer.", &["Local", "Remote"]);
        sent_bytes: IntCounterVec = counters("etcd_network_peer_sent_bytes_total", "Bytes sent to peers.", &["To"]);
        received_bytes: IntCounterVec = counters("etcd_network_peer_received_bytes_total", "Bytes received from peers.", &["From"]);
        sent_failures: IntCounterVec = counters("etcd_network_peer_sent_failures_total", "Messages to peers that were dropped.", &["To"]);
        received_failures: IntCounterVec = counters("etcd_network_peer_received_failures_total", "Peer streams that ended with an error.", &["From"]);
        round_trip: HistogramVec = histograms("etcd_network_peer_round_trip_time_seconds", "Round-trip time to peers, in seconds.", 0.0001, 16, &["To"]);
        snapshot_sent: IntCounterVec = counters("etcd_network_snapshot_send_success", "Snapshots sent.", &["To"]);
        snapshot_sending: IntGaugeVec = gauges("etcd_network_snapshot_send_inflights_total", "Snapshot sends in flight.", &["To"]);
        snapshot_send_failures: IntCounterVec = counters("etcd_network_snapshot_send_failures", "Failed snapshot sends.", &["To"]);
        snapshot_send_seconds: HistogramVec = histograms("etcd_network_snapshot_send_total_duration_seconds", "Duration of snapshot sends, in seconds.", 0.1, 10, &["To"]);
        snapshot_received: IntCounterVec = counters("etcd_network_snapshot_receive_success", "Snapshots received.", &["From"]);
        snapshot_receiving: IntGaugeVec = gauges("etcd_network_snapshot_receive_inflights_total", "Snapshot receives in flight.", &["From"]);
        snapshot_receive_failures: IntCounterVec = counters("etcd_network_snapshot_receive_failures", "Failed snapshot receives.", &["From"]);
        snapshot_receive_seconds: HistogramVec = histograms("etcd_network_snapshot_receive_total_duration_seconds", "Duration of snapshot receives, in seconds.", 0.1, 10, &["From"]);
    }
}

/// The metrics of one peer.
#[derive(Clone)]
pub(crate) struct PeerMetrics {
    /// 1 while it is connected.
    pub(crate) active: IntGauge,
    /// The number of disconnects.
    pub(crate) disconnected: IntCounter,
    /// Bytes of Raft's messages to it.
    pub(crate) sent_bytes: IntCounter,
    /// Messages to it that were dropped.
    pub(crate) sent_failures: IntCounter,
    /// Round-trip time to the peer.
    pub(crate) round_trip: Histogram,
    /// Round-trip statistics for the v2 API.
    pub(crate) latency: Arc<Mutex<Latency>>,
}

/// The metrics of snapshot transfers to or from one peer.
pub(crate) struct SnapshotMetrics {
    /// Successful transfers.
    pub(crate) success: IntCounter,
    /// Transfers in flight.
    pub(crate) inflight: IntGauge,
    /// Transfers that failed.
    pub(crate) failures: IntCounter,
    /// The duration of successful transfers.
    pub(crate) seconds: Histogram,
}

impl Peer {
    /// Returns the metrics of the peer `remote`, as seen by member `local`.
    pub(crate) fn for_peer(&self, local: u64, remote: u64) -> PeerMetrics {
        let (local, remote) = (format!("{local:x}"), format!("{remote:x}"));
        let pair = [local.as_str(), remote.as_str()];
        let to = [remote.as_str()];
        PeerMetrics {
            active: self.active.with_label_values(&pair),
            disconnected: self.disconnected.with_label_values(&pair),
            sent_bytes: self.sent_bytes.with_label_values(&to),
            sent_failures: self.sent_failures.with_label_values(&to),
            round_trip: self.round_trip.with_label_values(&to),
            latency: Arc::default(),
        }
    }

    /// Bytes received from a member.
    pub(crate) fn received_bytes(&self, from: u64) -> IntCounter {
        let from = format!("{from:x}");
        self.received_bytes.with_label_values(&[&from])
    }

    /// Failed inbound streams from a member.
    pub(crate) fn received_failures(&self, from: u64) -> IntCounter {
        let from = format!("{from:x}");
        self.received_failures.with_label_values(&[&from])
    }

    /// Snapshots to a member.
    pub(crate) fn snapshots_to(&self, to: u64) -> SnapshotMetrics {
        let to = format!("{to:x}");
        let to = [to.as_str()];
        SnapshotMetrics {
            success: self.snapshot_sent.with_label_values(&to),
            inflight: self.snapshot_sending.with_label_values(&to),
            failures: self.snapshot_send_failures.with_label_values(&to),
            seconds: self.snapshot_send_seconds.with_label_values(&to),
        }
    }

    /// Snapshots from a member.
    pub(crate) fn snapshots_from(&self, from: u64) -> SnapshotMetrics {
        let from = format!("{from:x}");
        let from = [from.as_str()];
        SnapshotMetrics {
            success: self.snapshot_received.with_label_values(&from),
            inflight: self.snapshot_receiving.with_label_values(&from),
            failures: self.snapshot_receive_failures.with_label_values(&from),
            seconds: self.snapshot_receive_seconds.with_label_values(&from),
        }
    }

    /// Drops a removed member from the gauge of active peers.
    pub fn forget(&self, local: u64, remote: u64) {
        let (local, remote) = (format!("{local:x}"), format!("{remote:x}"));
        // The series may not exist.
        let _ = self.active.remove_label_values(&[&local, &remote]);
    }
}
