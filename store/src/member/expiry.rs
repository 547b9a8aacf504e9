//! TTL expiry of v2 keys: the leader proposes it, and every member applies it from the log.

use std::time::Duration;

use crate::apply::Shared;
use crate::clock;
use crate::command::Command;
use crate::propose::Proposer;
use crate::raft::Handle;
use crate::v2::{Method, Request};

/// The interval between the leader's checks, as in etcd.
const INTERVAL: Duration = Duration::from_millis(500);

/// Runs the periodic check. Never returns.
pub(super) async fn run(state: Shared, proposer: Proposer, raft: Handle) {
    loop {
        tokio::time::sleep(INTERVAL).await;
        if !raft.link().is_leader() {
            continue;
        }
        let now = clock::unix_nanos();
        let due = state.read().v2.next_due();
        if due.is_none_or(|due| due > now) {
            continue;
        }
        let sync = Command::V2(Request::new(Method::Sync, "/", now));
        if let Err(error) = proposer.propose(&sync).await {
            tracing::debug!(%error, "failed to expire v2 API keys, will retry");
        }
    }
}
