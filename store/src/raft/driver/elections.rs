//! Decides when this member may campaign, and starts an early election after a leader failure.

use raft::StateRole;
use raft::eraftpb::Message;

use super::Driver;

impl Driver {
    /// Campaigns, unless this member leads already, has no vote, or may not now.
    pub(super) fn campaign(&mut self) {
        let raft = &self.raw.raft;
        if self.may_campaign() && raft.promotable() && raft.state != StateRole::Leader {
            // Fails only on a leader.
            let _ = self.raw.campaign();
        }
    }

    /// Whether raft-rs survives a campaign. While a snapshot is being installed, it would look for entries that are
    /// gone. And it asserts that a new leader's log is persisted, which only a request for votes ensures.
    pub(super) fn may_campaign(&self) -> bool {
        let raft = &self.raw.raft;
        let mut voters = self.conf.voters.iter().chain(&self.conf.voters_outgoing);
        let wins_unpersisted = raft.state != StateRole::Leader
            && raft.raft_log.persisted < raft.raft_log.last_index()
            && voters.all(|id| *id == raft.id);
        #[cfg(feature = "planted-bugs")]
        let wins_unpersisted = wins_unpersisted && !self.campaigns_before_sync;
        self.installing.is_none() && !wins_unpersisted && !self.repair.is_halted
    }

    /// Plants a bug for the simulation to find: the last voter campaigns before its log is persisted.
    #[cfg(feature = "planted-bugs")]
    pub fn plant_campaign_before_sync(&mut self) {
        self.campaigns_before_sync = true;
    }

    /// Advances the early election by one tick.
    pub(super) fn tick_failover(&mut self) {
        // The last voter needs no other votes.
        if self.vanished.tick() || self.conf.is_sole_voter(self.raw.raft.id) {
            self.campaign();
        }
        // The first in the order campaigns at the next tick, when the others have dropped the leader too.
        let raft = &self.raw.raft;
        let is_led = raft.leader_id != raft::INVALID_ID;
        if is_led && raft.election_elapsed >= self.vanished.timeout_ticks() {
            self.vanished(raft.leader_id);
        }
    }

    /// Steps a pre-vote request. Of two voters that are left, only the one with the newer log can win, so it does not
    /// wait for its turn once the other has tried.
    pub(super) fn step_pre_vote(&mut self, request: Message) {
        let log = &self.raw.raft.raft_log;
        let is_ahead = !log.is_up_to_date(request.index, request.log_term);
        self.step_raft(request);
        if is_ahead && self.conf.voters.len() <= 3 && self.vanished.take_turn() {
            self.campaign();
        }
    }

    /// Handles a peer that is down or silent. If it was the leader, an election follows.
    pub(super) fn vanished(&mut self, id: u64) {
        let raft = &mut self.raw.raft;
        if raft.leader_id != id || raft.state != StateRole::Follower {
            return;
        }
        let term = raft.term;
        raft.become_follower(term, raft::INVALID_ID);
        if self.conf.voters.contains(&raft.id) {
            self.vanished.noticed(raft.id, id, &self.conf.voters);
        }
    }
}
