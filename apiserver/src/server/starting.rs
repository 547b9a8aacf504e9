//! Holds the requests of nodes back while the server starts.
//!
//! All nodes reconnect long before a large cluster is cached. If their requests waited in authorization, they would
//! occupy all seats, and flow control would reject the rest. A node also replaces a connection on which a request has
//! timed out. So they wait before flow control, are answered within their timeouts, and go on a few at a time.

#[cfg(test)]
mod tests;

use std::time::Duration;

use tokio::sync::{Semaphore, SemaphorePermit};

use super::Server;
use crate::audit;
use crate::authn::User;
use crate::authz::node::node_of;
use crate::chain::info::Info;
use crate::fault::{Result, Status};
use crate::serve::Peer;

/// A node gives a Lease renewal 10 s, and a watch 30 s to begin.
const MAX_WAIT: Duration = Duration::from_secs(7);
const MAX_WATCH_WAIT: Duration = Duration::from_secs(25);
/// How many released requests may be queued in flow control. One of its queues holds 50.
const TURNS: usize = 32;
const RETRY_AFTER_SECONDS: u32 = 1;

pub(super) struct WaitingRoom {
    turns: Semaphore,
}

impl Default for WaitingRoom {
    fn default() -> Self {
        Self {
            turns: Semaphore::new(TURNS),
        }
    }
}

impl WaitingRoom {
    /// Waits for `started` and then for a turn. Returns `None` if that takes too long for a request with this verb.
    async fn wait(
        &self,
        verb: &str,
        started: impl Future<Output = ()>,
    ) -> Option<SemaphorePermit<'_>> {
        let limit = if verb == "watch" {
            MAX_WATCH_WAIT
        } else {
            MAX_WAIT
        };
        let waiting = async {
            started.await;
            self.turns.acquire().await.ok()
        };
        tokio::time::timeout(limit, waiting).await.ok()?
    }
}

impl Server {
    /// Completes once no request of a node has to wait for the start.
    pub(crate) async fn can_serve_nodes(&self) {
        self.cache.filled().await;
        if let Some(synced) = self.shared.gate.pending_sync("pods") {
            synced.await;
        }
    }

    /// Waits until a remote node's request can be authorized. If it had to wait, it keeps the returned turn until it
    /// has passed flow control.
    pub(super) async fn wait_for_start(
        &self,
        peer: &Peer,
        user: &User,
        info: &Info,
    ) -> Result<Option<SemaphorePermit<'_>>> {
        let Some(synced) = self.shared.gate.pending_sync(&info.resource) else {
            return Ok(None);
        };
        if !info.is_resource || peer.address.is_none() || node_of(user).is_none() {
            return Ok(None);
        }
        if let Some(turn) = Box::pin(self.waiting_room.wait(info.verb, synced)).await {
            return Ok(Some(turn));
        }
        audit::authenticated(user).await?;
        Err(Status::unavailable("apiserver is starting").retry_after(RETRY_AFTER_SECONDS))
    }
}
