//! Client request metrics, by request type and by the client's API version.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use parking_lot::RwLock;
use prometheus::{Histogram, HistogramVec, IntCounter, IntCounterVec};

use super::Error;
use super::register::Register;

/// Kinds that are counted on a hot path.
const FREQUENT: [&str; 5] = ["Range", "Put", "Txn", "DeleteRange", "ReadonlyTxn"];
/// Limits on the number and length of version labels, which clients control.
const VERSIONS_MAX: usize = 64;
const VERSION_LETTERS_MAX: usize = 16;
/// The label for all further versions.
const OTHERS: &str = "other";

/// Counters and latency histograms of client requests.
pub struct Requests {
    durations: HistogramVec,
    /// The histograms of [`FREQUENT`]: failure, then success.
    frequent: Vec<[Histogram; 2]>,
    ranges: [Histogram; 2],
    by_version: IntCounterVec,
    /// Counters by version: unary calls, then streams.
    versions: RwLock<HashMap<Vec<u8>, [IntCounter; 2]>>,
    /// The total of completed requests; not exported.
    completed: AtomicU64,
}

fn label(success: bool) -> &'static str {
    if success { "true" } else { "false" }
}

impl Requests {
    pub(super) fn new(r: &mut Register) -> Result<Self, Error> {
        let durations = r.histograms(
            "etcd_server_request_duration_seconds",
            "Server-side latency of requests, in seconds.",
            0.001,
            14,
            &["type", "success"],
        )?;
        let ranges = r.histograms(
            "etcd_server_range_duration_seconds",
            "Latency of range requests, in seconds.",
            0.0001,
            20,
            &["success"],
        )?;
        let by_version = r.counters(
            "etcd_server_client_requests_total",
            "Client requests, by type and client API version.",
            &["type", "client_api_version"],
        )?;
        let outcomes = [false, true];
        let of_kind =
            |name: &str| outcomes.map(|ok| durations.with_label_values(&[name, label(ok)]));
        Ok(Self {
            frequent: FREQUENT.iter().map(|name| of_kind(name)).collect(),
            ranges: outcomes.map(|ok| ranges.with_label_values(&[label(ok)])),
            durations,
            by_version,
            versions: RwLock::default(),
            completed: AtomicU64::new(0),
        })
    }

    /// Returns the number of completed requests.
    pub(crate) fn completed(&self) -> u64 {
        self.completed.load(Ordering::Relaxed)
    }

    /// Records a completed request of this type, given its start time.
    pub fn observe(&self, name: &str, success: bool, began: Instant) {
        self.completed.fetch_add(1, Ordering::Relaxed);
        let seconds = began.elapsed().as_secs_f64();
        let frequent = FREQUENT.iter().position(|known| *known == name);
        match frequent.and_then(|at| self.frequent.get(at)) {
            Some(outcomes) => outcomes[usize::from(success)].observe(seconds),
            None => self
                .durations
                .with_label_values(&[name, label(success)])
                .observe(seconds),
        }
    }

    /// Records a Range that started at `began`.
    pub(crate) fn observe_range(&self, success: bool, began: Instant) {
        self.ranges[usize::from(success)].observe(began.elapsed().as_secs_f64());
    }

    /// Counts a call by the client's API version, which may be empty.
    pub fn count(&self, version: &[u8], is_stream: bool) {
        let at = usize::from(is_stream);
        if let Some(counters) = self.versions.read().get(version) {
            counters[at].inc();
            return;
        }
        let mut versions = self.versions.write();
        let has_own_label = versions.len() < VERSIONS_MAX && version.len() <= VERSION_LETTERS_MAX;
        let name = match std::str::from_utf8(version) {
            Ok(name) if has_own_label => name,
            _ => OTHERS,
        };
        let counters =
            ["unary", "stream"].map(|kind| self.by_version.with_label_values(&[kind, name]));
        counters[at].inc();
        if has_own_label {
            versions.insert(version.to_vec(), counters);
        }
    }
}
