//! Replication flow control: a follower that has not acknowledged its entries is probed with empty appends.
//!
//! On every heartbeat response raft-rs sends a paused follower one more append with entries, and ReadIndex causes
//! thousands of heartbeats a second. On a slow link these copies would crowd out everything else, and behind a stalled
//! disk they would fill the follower's memory. An empty append finds a lost one just as well.

use raft::eraftpb::{Message, MessageType};
use raft::{ProgressState, StateRole};

use super::Driver;

impl Driver {
    pub(super) fn step_heartbeat_response(&mut self, message: Message) {
        let follower = message.from;
        self.quorum.responded(follower, &message.context);
        let Some(probe) = self.empty_append(&message) else {
            return self.step_raft(message);
        };
        // raft-rs sends nothing to a follower in this state, and leaves its window alone.
        let Some((state, paused)) = self.replace_progress(follower, ProgressState::Snapshot, true)
        else {
            return;
        };
        self.step_raft(message);
        self.replace_progress(follower, state, paused);
        if !self.probed.contains(&follower) {
            self.probed.push(follower);
            self.raw.raft.msgs.push(probe);
        }
    }

    pub(super) fn step_append_response(&mut self, message: Message) {
        let (follower, index) = (message.from, message.index);
        let is_accepted = !message.reject && self.leads_in(message.term);
        // raft-rs would answer the acknowledgement of a requested snapshot with another one.
        if is_accepted && let Some(progress) = self.raw.raft.mut_prs().get_mut(follower) {
            progress.pending_request_snapshot = raft::INVALID_INDEX;
        }
        self.step_raft(message);
        // raft-rs ends probing only when the follower has new entries, which an empty append does not give it.
        let raft = &mut self.raw.raft;
        if is_accepted
            && let Some(progress) = raft.mut_prs().get_mut(follower)
            && progress.state == ProgressState::Probe
            && progress.matched == index
        {
            progress.become_replicate();
            raft.send_append(follower);
        }
    }

    /// The append to send instead of entries, if the sender of this heartbeat response is paused.
    fn empty_append(&self, response: &Message) -> Option<Message> {
        let raft = &self.raw.raft;
        let progress = raft.prs().get(response.from)?;
        if !self.leads_in(response.term)
            || !progress.is_paused()
            || progress.state == ProgressState::Snapshot
        {
            return None;
        }
        let index = progress.next_idx - 1;
        // Before the start of the log, raft-rs has to send a snapshot.
        if index + 1 < raft.raft_log.first_index() {
            return None;
        }
        Some(Message {
            msg_type: MessageType::MsgAppend,
            from: raft.id,
            to: response.from,
            term: raft.term,
            index,
            log_term: raft.raft_log.term(index).ok()?,
            commit: raft.raft_log.committed,
            ..Default::default()
        })
    }

    fn leads_in(&self, term: u64) -> bool {
        self.raw.raft.state == StateRole::Leader && self.raw.raft.term == term
    }

    /// Sets a follower's state and pause flag, and returns the previous ones.
    fn replace_progress(
        &mut self,
        follower: u64,
        state: ProgressState,
        paused: bool,
    ) -> Option<(ProgressState, bool)> {
        let progress = self.raw.raft.mut_prs().get_mut(follower)?;
        Some((
            std::mem::replace(&mut progress.state, state),
            std::mem::replace(&mut progress.paused, paused),
        ))
    }
}
