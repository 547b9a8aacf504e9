//! Raft's part in repairing a damaged state: asks the leader for a snapshot that covers this member's whole log.
//!
//! Such a snapshot takes back no acknowledged entry, and term and vote stay in the WAL, so the member keeps voting.
//! The log has to stand still for it, so appends are dropped meanwhile. raft-rs' own `request_snapshot` does that too,
//! but for good, which deadlocks with a leader that needs this member to commit its first entry.

use raft::eraftpb::{Message, MessageType};
use raft::{INVALID_ID, INVALID_INDEX, StateRole};

use super::{Actions, Driver};

/// The entries that a halted member takes while its repair waits. Unapplied entries stay in memory.
const HALTED_BYTES_MAX: usize = 64 << 20;

/// The state of a repair.
#[derive(Default)]
pub(super) struct Repair {
    /// The state machine applies nothing, so the configuration may be out of date.
    pub(super) is_halted: bool,
    wants_snapshot: bool,
    /// Raft has accepted a snapshot, which the state machine is still loading.
    pub(super) is_loading: bool,
    ticks: usize,
    /// The tick from which the next request may be sent.
    next_request: usize,
}

impl Driver {
    /// Tells the driver whether the state machine has halted, and whether it is to be replaced.
    pub fn set_damage(&mut self, is_halted: bool, wants_snapshot: bool) {
        self.repair.is_halted = is_halted;
        self.repair.wants_snapshot = wants_snapshot;
        if is_halted {
            self.step_down();
        }
    }

    /// Whether the state machine has halted, and not even an unapplied entry names another voter to repair it from.
    pub(in crate::raft) fn is_beyond_repair(&self) -> bool {
        let raft = &self.raw.raft;
        self.repair.is_halted
            && self.conf.is_sole_voter(raft.id)
            && !self.raw.store().has_change_after(raft.raft_log.applied)
    }

    pub(super) fn tick_repair(&mut self, actions: &mut Actions) {
        if self.repair.is_halted {
            // Raft does not tick then, and would refuse its vote for the sake of a leader that is long gone.
            self.raw.raft.election_elapsed += 1;
        }
        if !self.is_repairing() {
            self.repair.ticks = 0;
            self.repair.next_request = 0;
            return;
        }
        self.repair.ticks += 1;
        if !self.is_log_settled() || self.repair.ticks < self.repair.next_request {
            return;
        }
        self.repair.next_request = self.repair.ticks + self.election_ticks;
        let raft = &self.raw.raft;
        let last = raft.raft_log.last_index();
        let request = Message {
            msg_type: MessageType::MsgAppendResponse,
            from: raft.id,
            to: raft.leader_id,
            term: raft.term,
            index: last,
            reject: true,
            reject_hint: last,
            request_snapshot: last,
            ..Default::default()
        };
        self.send(vec![request], actions);
    }

    /// Whether this append is to be dropped. A log that does not settle within an election timeout may need the
    /// leader's entries for that, and takes them for as long.
    pub(super) fn repair_drops(&self, append: &Message) -> bool {
        if self.repair.is_halted && !self.repair.wants_snapshot {
            return self.raw.store().bytes() > HALTED_BYTES_MAX;
        }
        let raft = &self.raw.raft;
        if !self.is_repairing()
            || append.entries.is_empty()
            || raft.raft_log.last_term() != append.term
        {
            return false;
        }
        self.is_log_settled() || (self.repair.ticks / self.election_ticks).is_multiple_of(2)
    }

    /// Steps a snapshot. raft-rs ignores one that its log has reached, unless it believes that it has asked for it.
    pub(super) fn step_snapshot(&mut self, message: Message) {
        let index = message.get_snapshot().get_metadata().index;
        if self.is_repairing() && index >= self.raw.raft.raft_log.last_index() {
            self.raw.raft.pending_request_snapshot = index;
        }
        self.step_raft(message);
        self.raw.raft.pending_request_snapshot = INVALID_INDEX;
    }

    fn is_repairing(&self) -> bool {
        self.repair.wants_snapshot && !self.repair.is_loading
    }

    /// Whether the current leader has committed this member's whole log, and so will apply it without anyone's help.
    fn is_log_settled(&self) -> bool {
        let raft = &self.raw.raft;
        let log = &raft.raft_log;
        raft.state == StateRole::Follower
            && raft.leader_id != INVALID_ID
            && log.committed == log.last_index()
            && log.last_term() == raft.term
    }
}
