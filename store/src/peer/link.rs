//! Connection state of one peer: its URLs, send queues, status and metrics.

use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;
use proto::peer::DiskState;
use tokio::sync::watch;
use tokio::task::AbortHandle;

use super::dial::Client;
use super::kind::Kind;
use super::queue::Queue;
use super::renew::Renewals;
use super::status::Status;
use crate::config::Url;
use crate::metrics::{Metrics, PeerMetrics};

/// The capacity of a peer's control queue, in bytes.
const CONTROL_BYTES_MAX: usize = 4 * 1024 * 1024;
/// The capacity of a peer's append queue, in bytes, so that a stuck peer cannot exhaust memory. Raft retransmits
/// dropped entries.
const APPEND_BYTES_MAX: usize = 32 * 1024 * 1024;

/// The state shared by all connections to one peer.
pub(super) struct Link {
    pub(super) id: u64,
    control: Queue,
    append: Queue,
    bulk: Queue,
    /// Whether notices arrive on the control connection. Only then is the bulk stream dialled and used.
    pub(super) has_notices: watch::Sender<bool>,
    /// The peer's URLs; one is used until it fails.
    pub(super) urls: watch::Sender<Arc<[Url]>>,
    /// Notified when the peer opens a stream, which ends the reconnect backoff.
    pub(super) peer_connected: watch::Sender<()>,
    /// What the peer last reported of its disk, while it is connected.
    pub(super) disk: watch::Sender<DiskState>,
    pub(super) renewals: Arc<Renewals>,
    pub(super) status: Status,
    pub(super) peer_metrics: PeerMetrics,
    /// The client for unary RPCs, while the peer is connected.
    client: Mutex<Option<Client>>,
    /// The snapshot that is being sent.
    transfer: Mutex<Option<AbortHandle>>,
    /// The streams that the peer has accepted.
    #[cfg(test)]
    pub(super) established: Mutex<std::collections::HashSet<Kind>>,
}

impl Link {
    pub(super) fn new(own: u64, id: u64, urls: Arc<[Url]>, metrics: &Metrics) -> Self {
        let peer_metrics = metrics.peer.for_peer(own, id);
        Self {
            id,
            control: Queue::new(CONTROL_BYTES_MAX),
            append: Queue::new(APPEND_BYTES_MAX),
            bulk: Queue::new(APPEND_BYTES_MAX),
            has_notices: watch::Sender::new(false),
            urls: watch::Sender::new(urls),
            peer_connected: watch::Sender::new(()),
            disk: watch::Sender::default(),
            renewals: Arc::default(),
            status: Status::new(
                id,
                peer_metrics.active.clone(),
                peer_metrics.disconnected.clone(),
            ),
            peer_metrics,
            client: Mutex::new(None),
            transfer: Mutex::new(None),
            #[cfg(test)]
            established: Mutex::default(),
        }
    }

    pub(super) fn queue(&self, kind: Kind) -> &Queue {
        match kind {
            Kind::Control => &self.control,
            Kind::Append => &self.append,
            Kind::Bulk => &self.bulk,
        }
    }

    /// Replaces the URLs. Returns whether they changed.
    pub(super) fn set_urls(&self, urls: Arc<[Url]>) -> bool {
        self.urls.send_if_modified(|known| {
            let is_new = *known != urls;
            if is_new {
                *known = urls;
            }
            is_new
        })
    }

    pub(super) fn set_disk(&self, disk: DiskState) {
        self.disk
            .send_if_modified(|known| std::mem::replace(known, disk) != disk);
    }

    /// When the peer became active; `None` while it is not.
    pub(super) fn active_since(&self) -> Option<Instant> {
        self.status.active_since()
    }

    pub(super) fn client(&self) -> Option<Client> {
        self.client.lock().clone()
    }

    pub(super) fn set_client(&self, client: Option<Client>) {
        *self.client.lock() = client;
    }

    /// Registers a snapshot transfer, aborting the previous one.
    pub(super) fn set_transfer(&self, task: AbortHandle) {
        if let Some(before) = self.transfer.lock().replace(task) {
            before.abort();
        }
    }

    /// Aborts the running snapshot transfer, if any.
    pub(super) fn end_transfer(&self) {
        if let Some(transfer) = self.transfer.lock().take() {
            transfer.abort();
        }
    }
}
