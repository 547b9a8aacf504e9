//! Tracks whether and since when a peer is active, and suppresses repeated log lines about it.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use parking_lot::Mutex;
use prometheus::{IntCounter, IntGauge};

use super::handshake::Rejection;

/// Whether a peer is active, and what has been logged about it.
pub(super) struct Status {
    id: u64,
    active_since: Mutex<Option<Instant>>,
    /// The last rejection logged, so that retries do not repeat it.
    rejected: Mutex<Option<(Rejection, String)>>,
    /// Whether messages were dropped since the peer last became active.
    has_dropped: AtomicBool,
    active: IntGauge,
    disconnected: IntCounter,
}

impl Status {
    pub(super) fn new(id: u64, active: IntGauge, disconnected: IntCounter) -> Self {
        Self {
            id,
            active_since: Mutex::new(None),
            rejected: Mutex::new(None),
            has_dropped: AtomicBool::new(false),
            active,
            disconnected,
        }
    }

    /// When the peer became active; `None` while it is not.
    pub(super) fn active_since(&self) -> Option<Instant> {
        *self.active_since.lock()
    }

    pub(super) fn activate(&self) {
        self.rejected.lock().take();
        let mut since = self.active_since.lock();
        if since.is_none() {
            *since = Some(Instant::now());
            self.has_dropped.store(false, Ordering::Relaxed);
            self.active.set(1);
            tracing::info!("peer-id" = %format_args!("{:x}", self.id), "peer became active");
        }
    }

    pub(super) fn deactivate(&self, error: &str) {
        let id = self.id;
        if self.active_since.lock().take().is_some() {
            self.active.set(0);
            self.disconnected.inc();
            tracing::warn!("peer-id" = %format_args!("{id:x}"), error, "peer became inactive (message send to peer failed)");
        } else {
            tracing::debug!("peer-id" = %format_args!("{id:x}"), error, "peer deactivated again");
        }
    }

    /// Whether this is the first drop on an active stream; later ones are not logged.
    pub(super) fn is_first_drop(&self) -> bool {
        self.active_since().is_some() && !self.has_dropped.swap(true, Ordering::Relaxed)
    }

    /// Whether this rejection has not been logged yet.
    pub(super) fn is_new_rejection(&self, rejection: Rejection, cluster_id: &str) -> bool {
        let mut last = self.rejected.lock();
        let now = Some((rejection, cluster_id.to_owned()));
        let is_new = *last != now;
        *last = now;
        is_new
    }
}
