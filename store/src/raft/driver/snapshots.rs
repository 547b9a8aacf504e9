//! Raft snapshot handling in the driver: a received snapshot replaces the log, and the entries after a sent one are
//! retained for its receiver.

use bytes::Bytes;
use raft::{ProgressState, StateRole};

use super::{Actions, Driver, Received};
use crate::raft::convert;
use crate::wal::SnapshotMark;

impl Driver {
    /// Offers a received snapshot to Raft, which decides whether it is still of use.
    pub(super) fn install(&mut self, received: Received, actions: &mut Actions) {
        // One at a time; the leader sends another if it is still needed.
        if self.installing.is_some() {
            actions.refused.push(received);
            return;
        }
        let Some(message) = convert::snapshot_message(&received) else {
            actions.refused.push(received);
            return;
        };
        self.offered = Some(received);
        self.step_snapshot(message);
        // An accepted snapshot appears in the next `Ready`, which must be handled before any other event.
        while self.raw.has_ready() {
            self.ready(actions);
        }
        actions.refused.extend(self.offered.take());
    }

    /// Replaces the log with a snapshot that Raft has just accepted.
    pub(super) fn take_snapshot(
        &mut self,
        snapshot: &raft::eraftpb::Snapshot,
        number: u64,
    ) -> Option<SnapshotMark> {
        let metadata = snapshot.get_metadata();
        if metadata.index == 0 {
            return None;
        }
        let received = self
            .offered
            .take()
            .filter(|received| received.index == metadata.index)
            .expect("raft accepts only the snapshot it has just been offered");
        self.conf = received.conf.clone();
        self.installed = metadata.index;
        self.emitted_term = self.emitted_term.max(metadata.term);
        self.repair.is_loading = true;
        self.changing.clear();
        self.proposals.skipped();
        let conf = metadata.get_conf_state().clone();
        self.raw
            .mut_store()
            .install(metadata.index, metadata.term, conf);
        let mark = SnapshotMark {
            index: metadata.index,
            term: metadata.term,
            conf: Bytes::new(),
        };
        self.installing = Some((number, received));
        Some(mark)
    }

    /// Whether an active follower is receiving a snapshot, or lags beyond the normal retention but can still be served
    /// from the log.
    pub(super) fn has_follower_catching_up(&self) -> bool {
        let raft = &self.raw.raft;
        if raft.state != StateRole::Leader {
            return false;
        }
        let log = self.raw.store();
        let kept_from = raft.raft_log.applied.saturating_sub(log.catchup_entries());
        raft.prs().iter().any(|(id, progress)| {
            let lags = progress.matched < kept_from && progress.matched + 1 >= log.first();
            let lives = progress.recent_active && *id != raft.id;
            progress.state == ProgressState::Snapshot || (lives && lags)
        })
    }
}
