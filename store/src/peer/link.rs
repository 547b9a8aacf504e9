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

/// Bytes of small messages that may wait for one member.
const CONTROL_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Bytes of log entries that may wait for one member. A member that takes none must not cost the
/// others their memory; what is dropped here, raft sends again.
const APPEND_BYTES_MAX: usize = 32 * 1024 * 1024;

/// The state shared by all connections to one peer.
pub(super) struct Link {
    pub(super) id: u64,
    control: Queue,
    append: Queue,
    bulk: Queue,
    /// Whether the peer sends notices on the control connection, and so knows the bulk stream.
    pub(super) has_notices: watch::Sender<bool>,
    /// Where it is reached; one is used until it fails.
    pub(super) urls: watch::Sender<Arc<[Url]>>,
    /// Told when the member has been heard of: then it is worth trying again at once.
    pub(super) heard: watch::Sender<()>,
    /// What the peer last reported of its disk, while it is connected.
    pub(super) disk: watch::Sender<DiskState>,
    pub(super) renewals: Arc<Renewals>,
    pub(super) status: Status,
    pub(super) peer_metrics: PeerMetrics,
    /// The way for single calls, while the member is reached.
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
            heard: watch::Sender::new(()),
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

    /// Replaces the URLs, if they are others.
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

    /// Since when it is reached.
    pub(super) fn active_since(&self) -> Option<Instant> {
        self.status.active_since()
    }

    pub(super) fn client(&self) -> Option<Client> {
        self.client.lock().clone()
    }

    pub(super) fn set_client(&self, client: Option<Client>) {
        *self.client.lock() = client;
    }

    /// Notes a transfer; one that was under way ends.
    pub(super) fn set_transfer(&self, task: AbortHandle) {
        if let Some(before) = self.transfer.lock().replace(task) {
            before.abort();
        }
    }

    /// Ends the transfer that is under way, if one is.
    pub(super) fn end_transfer(&self) {
        if let Some(transfer) = self.transfer.lock().take() {
            transfer.abort();
        }
    }
}
