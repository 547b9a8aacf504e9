//! Disk metrics: WAL and backend latencies.

use super::Error;
use super::register::Register;
use prometheus::{Histogram, IntGauge};

/// The WAL and the backend.
pub struct Disk {
    /// WAL fsync latency.
    pub wal_fsync: Histogram,
    /// WAL write latency.
    pub wal_write: Histogram,
    /// Bytes written to the WAL.
    pub wal_write_bytes: IntGauge,
    /// Backend commit latency.
    pub backend_commit: Histogram,
    /// The duration of a defragmentation.
    pub backend_defrag: Histogram,
    /// The duration of a snapshot of the backend.
    pub backend_snapshot: Histogram,
    /// 1 while a defragmentation runs.
    pub defrag_inflight: IntGauge,
    /// The time to save a checkpoint.
    pub snap_save_total: Histogram,
    /// The duration of one sync of a checkpoint.
    pub snap_fsync: Histogram,
}

impl Disk {
    pub(super) fn new(r: &mut Register) -> Result<Self, Error> {
        Ok(Self {
            wal_fsync: r.histogram(
                "etcd_disk_wal_fsync_duration_seconds",
                "Latency of WAL fsync calls, in seconds.",
                0.001,
                14,
            )?,
            wal_write: r.histogram(
                "etcd_disk_wal_write_duration_seconds",
                "Latency of WAL writes, in seconds.",
                0.001,
                14,
            )?,
            wal_write_bytes: r.gauge(
                "etcd_disk_wal_write_bytes_total",
                "Bytes written to the WAL.",
            )?,
            backend_commit: r.histogram(
                "etcd_disk_backend_commit_duration_seconds",
                "Latency of backend commits, in seconds.",
                0.001,
                14,
            )?,
            backend_defrag: r.histogram(
                "etcd_disk_backend_defrag_duration_seconds",
                "Duration of defragmentations, in seconds.",
                0.1,
                13,
            )?,
            backend_snapshot: r.histogram(
                "etcd_disk_backend_snapshot_duration_seconds",
                "Duration of backend snapshots, in seconds.",
                0.01,
                17,
            )?,
            defrag_inflight: r.gauge(
                "etcd_disk_defrag_inflight",
                "1 while a defragmentation is running, otherwise 0.",
            )?,
            snap_save_total: r.histogram(
                "etcd_debugging_snap_save_total_duration_seconds",
                "Duration of saving a backend checkpoint, in seconds.",
                0.001,
                14,
            )?,
            snap_fsync: r.histogram(
                "etcd_snap_fsync_duration_seconds",
                "Latency of backend checkpoint fsyncs, in seconds.",
                0.001,
                14,
            )?,
        })
    }
}
