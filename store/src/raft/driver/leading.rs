//! Leader duties beyond raft-rs: broadcasting the commit index, checking for a stalled disk, and reporting follower
//! progress.

use std::collections::BTreeMap;

use raft::StateRole;

use super::{Driver, Progress};

impl Driver {
    pub(super) fn is_commit_untold(&self) -> bool {
        let raft = &self.raw.raft;
        raft.state == StateRole::Leader
            && raft.raft_log.committed > self.commit_sent
            && self.conf.voters.len() + self.conf.learners.len() > 1
    }

    /// Broadcasts the commit index when no append is pending that would carry it.
    pub(super) fn quiet(&mut self) {
        let raft = &mut self.raw.raft;
        if raft.state == StateRole::Leader {
            self.commit_sent = raft.raft_log.committed;
            raft.bcast_append();
        }
    }

    /// Transfers leadership once the disk has stalled for an election timeout, if the followers commit without it. So
    /// leadership does not circle when all disks are slow.
    pub(super) fn transfer_if_disk_stalls(&mut self) {
        let raft = &self.raw.raft;
        if self.disk.stalled_ticks() >= self.election_ticks
            && raft.lead_transferee.is_none()
            && raft.state == StateRole::Leader
            && raft.raft_log.committed > raft.raft_log.persisted
            && let Some(best) = self.most_advanced_voter()
        {
            tracing::warn!("WAL disk is stalled, attempting to transfer leadership to {best:x}");
            self.raw.transfer_leader(best);
        }
    }

    /// Returns the recently active voter with the longest log, other than this member.
    pub(super) fn most_advanced_voter(&self) -> Option<u64> {
        let raft = &self.raw.raft;
        raft.prs()
            .iter()
            .filter(|(id, progress)| {
                **id != raft.id && progress.recent_active && self.conf.voters.contains(id)
            })
            .max_by_key(|(id, progress)| (progress.matched, std::cmp::Reverse(**id)))
            .map(|(id, _)| *id)
    }

    pub(super) fn progress(&self) -> BTreeMap<u64, Progress> {
        let raft = &self.raw.raft;
        if raft.state != StateRole::Leader {
            return BTreeMap::new();
        }
        let progress = raft.prs().iter().map(|(id, progress)| {
            let progress = Progress {
                matched: progress.matched,
                next: progress.next_idx,
                is_learner: self.conf.learners.contains(id),
                is_active: progress.recent_active || *id == raft.id,
            };
            (*id, progress)
        });
        progress.collect()
    }
}
