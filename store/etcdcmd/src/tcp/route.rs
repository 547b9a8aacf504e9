//! Where the gateway's clients go, and the means to hold them all back while that changes.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{RwLock, watch};

use super::remotes::Remotes;

/// The current members, shared by all connections.
pub(super) struct Route {
    remotes: Mutex<Arc<Remotes>>,
    /// The number of live [`Hold`]s.
    holds: watch::Sender<usize>,
    /// Each forwarded connection has a read guard, so the write guard proves that none is left.
    forwarding: RwLock<()>,
}

/// Keeps clients waiting until it is dropped.
pub(super) struct Hold(watch::Sender<usize>);

impl Route {
    pub(super) fn new(remotes: Remotes) -> Self {
        Self {
            remotes: Mutex::new(Arc::new(remotes)),
            holds: watch::Sender::new(0),
            forwarding: RwLock::new(()),
        }
    }

    pub(super) fn remotes(&self) -> Arc<Remotes> {
        Arc::clone(&self.remotes.lock())
    }

    /// Replaces the members, which needs a hold, since no client may stay with the old ones.
    pub(super) fn replace(&self, remotes: Remotes, _: &Hold) {
        *self.remotes.lock() = Arc::new(remotes);
    }

    /// Waits until there is no hold, and then runs `forward` until it ends or the next hold begins.
    pub(super) async fn admit<F: Future>(&self, forward: impl FnOnce(Arc<Remotes>) -> F) {
        let mut holds = self.holds.subscribe();
        // The sender is part of `self`, so waiting cannot fail.
        drop(holds.wait_for(|count| *count == 0).await);
        let _forwarding = self.forwarding.read().await;
        tokio::select! {
            biased;
            _ = holds.changed() => {}
            _ = forward(self.remotes()) => {}
        }
    }

    /// Returns when all clients are disconnected.
    pub(super) async fn hold(&self) -> Hold {
        self.holds.send_modify(|count| *count += 1);
        let hold = Hold(self.holds.clone());
        drop(self.forwarding.write().await);
        hold
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        self.0.send_modify(|count| *count -= 1);
    }
}
