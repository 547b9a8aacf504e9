//! Applies configuration changes to raft-rs once the state machine has accepted or rejected them.

use raft::StateRole;
use raft::eraftpb::ConfChangeV2;

use super::{Actions, Driver, PersistJob, hard_state};
use crate::cluster::Conf;
use crate::raft::convert;

impl Driver {
    /// Applies the state machine's result of a configuration change to Raft.
    pub(super) fn changed(&mut self, index: u64, conf: Option<Conf>, actions: &mut Actions) {
        // A later snapshot supersedes the change.
        if index <= self.installed {
            return;
        }
        let (at, change) = self
            .changing
            .pop_front()
            .expect("a configuration change is pending when its result arrives");
        assert!(
            at == index,
            "configuration change at {at} is pending, but the result is for {index}"
        );
        let Some(conf) = conf else { return };
        let state = self.raw.apply_conf_change(&change).unwrap_or_else(|error| {
            panic!("raft rejected the configuration change at {index}: {error}")
        });
        let raft_conf = convert::conf_from_raft(&state);
        assert!(
            raft_conf == conf,
            "after the configuration change at {index}, raft has {raft_conf:?} but the state machine has {conf:?}"
        );
        self.raw.mut_store().set_conf_state(state);
        self.conf = conf;
        self.keep_commit(index, actions);
        self.step_down_if_not_voter();
        // A removed leader's handover may come too early, before this change is applied, or not at all.
        let leader = self.raw.raft.leader_id;
        if leader != raft::INVALID_ID && !self.conf.has_vote(leader) {
            self.vanished(leader);
        }
    }

    /// Persists the commit index of a change. A removed member exits once the others know of it; if they forgot that,
    /// they would wait for its vote under the old configuration.
    fn keep_commit(&mut self, index: u64, actions: &mut Actions) {
        self.hard_state.commit = self.hard_state.commit.max(index);
        actions.persist.push(PersistJob {
            // Jobs are persisted in order, so this also covers all earlier ones.
            number: self.last_ready,
            snapshot: None,
            entries: Vec::new(),
            hard_state: hard_state(&self.hard_state),
        });
    }

    /// A removed or demoted leader transfers leadership to the most advanced voter and steps down; raft-rs would
    /// continue and fail at the next acknowledgement. Such a member also stops campaigning, since raft-rs would fail if
    /// it won.
    fn step_down_if_not_voter(&mut self) {
        if !self.conf.has_vote(self.raw.raft.id) {
            self.step_down();
        }
    }

    /// Becomes a follower. A leader first asks the most advanced voter to take over.
    pub(super) fn step_down(&mut self) {
        let raft = &self.raw.raft;
        let term = raft.term;
        if raft.state == StateRole::Follower {
            return;
        }
        if raft.state == StateRole::Leader
            && let Some(best) = self.most_advanced_voter()
        {
            self.raw.transfer_leader(best);
        }
        self.raw.raft.become_follower(term, raft::INVALID_ID);
    }

    /// Proposes leaving a joint configuration. raft-rs does so only on the leader that applied the change, not on one
    /// elected later.
    pub(super) fn leave_joint(&mut self) {
        let raft = &self.raw.raft;
        if self.conf.is_joint()
            && self.conf.auto_leave
            && raft.state == StateRole::Leader
            && !raft.has_pending_conf()
        {
            // Rejected only during a leadership transfer; the next tick retries.
            let _ = self
                .raw
                .propose_conf_change(Vec::new(), ConfChangeV2::default());
        }
    }
}
