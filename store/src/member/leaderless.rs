//! Leader loss monitor: reports when the cluster has had no leader for several election timeouts.

use std::time::Duration;

use tokio::sync::watch;

use crate::raft::Handle;

/// Consecutive checks without a leader, one election timeout apart, before it counts as lost, as in etcd.
const LEADERLESS_CHECKS: u32 = 3;

/// Monitors the leader for as long as there are receivers.
pub(super) async fn run(raft: Handle, election_timeout: Duration, sender: watch::Sender<bool>) {
    let mut without = 0;
    loop {
        tokio::time::sleep(election_timeout).await;
        without = match raft.link().leader() {
            0 => without + 1,
            _ => 0,
        };
        let is_leaderless = without >= LEADERLESS_CHECKS;
        sender.send_if_modified(|known| std::mem::replace(known, is_leaderless) != is_leaderless);
    }
}
