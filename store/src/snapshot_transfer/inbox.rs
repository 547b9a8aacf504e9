//! Receiver state that is kept between snapshot transfers, so that an interrupted one can resume.

use std::sync::Arc;

use tokio::sync::{Mutex, watch};

use super::Staging;
use super::incoming::Incoming;

/// A member's partially received snapshot, which does not survive a restart.
pub struct Inbox {
    pub(super) incoming: Arc<Mutex<Incoming>>,
    /// The transfer generation; a new transfer ends all earlier ones.
    pub(super) turn: watch::Sender<u64>,
}

impl Inbox {
    /// Creates an empty inbox for a member of this cluster, which stages snapshots in `staging`.
    pub fn new(cluster_id: u64, staging: Arc<dyn Staging>) -> Self {
        Self {
            incoming: Arc::new(Mutex::new(Incoming::new(cluster_id, staging))),
            turn: watch::Sender::new(0),
        }
    }

    /// Discards the data of an interrupted transfer, because the member has caught up without it. A transfer in
    /// progress is not affected.
    pub fn abandon(&self) {
        if let Ok(mut incoming) = self.incoming.try_lock() {
            incoming.abandon();
        }
    }
}
