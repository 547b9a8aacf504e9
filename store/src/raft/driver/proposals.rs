//! Forwards proposals to the leader and retries those that were lost.
//!
//! As in etcd, a proposal waits while there is no leader, until the proposer's timeout. A follower forwards it tagged
//! with the current term, and only the leader of exactly that term may append it, once. That makes its outcome
//! decidable: terms never decrease along the log, so once an entry of a later term is committed, an earlier term's
//! proposal that has not appeared never will. It is then proposed again, so a leader failure delays the followers'
//! clients but does not fail their requests. A proposal that a received snapshot may contain is not retried, because
//! its outcome is unknown.
//!
//! When the connection to the leader breaks, the messages that are not settled are sent again under their numbers, which
//! the leader ignores if it has seen them. Small messages may overtake [large](BULK_PROPOSAL_BYTES) ones, so the leader
//! tracks the two sequences apart, by their nonces.

use std::collections::{BTreeMap, HashMap, VecDeque};

use bytes::{Buf, BufMut, Bytes, BytesMut};
use protobuf::Message as _;
use raft::eraftpb::{Entry, EntryType, Message, MessageType};

use super::super::{BULK_PROPOSAL_BYTES, Change, convert};
use crate::command;
use crate::outcome::ProposalWaiter;

/// The approximate bytes of entries per forwarded message.
const FORWARD_BYTES: usize = BULK_PROPOSAL_BYTES / 4;
/// The term of a proposal that is never proposed again.
const FINAL: u64 = u64::MAX;

/// This member's pending and forwarded proposals.
pub(super) struct Proposals {
    id: u64,
    nonce: u64,
    /// Local proposals without an outcome yet.
    pending: HashMap<u64, Pending>,
    /// Request IDs of commands to be proposed.
    commands: VecDeque<u64>,
    /// Changes of the configuration to be proposed.
    changes: VecDeque<Waiting>,
    /// Commands that followers forwarded in the current term.
    foreign: Vec<Entry>,
    /// The sequence number of the last forwarded message.
    forwarded: u64,
    /// Messages to the leader were lost. Nothing is forwarded until they are resent, since the leader would then ignore them.
    is_resend_due: bool,
    /// The last sequence number accepted in the current term, per member and nonce.
    taken: HashMap<(u64, u64), u64>,
    /// The current term.
    term: u64,
}

struct Pending {
    waiter: ProposalWaiter,
    entry: Bytes,
    is_change: bool,
    /// The term in which it was proposed, 0 while it waits.
    term: u64,
    /// The number and nonce of the message that forwarded it in that term.
    message: Option<(u64, u64)>,
}

impl Pending {
    fn to_entry(&self) -> Entry {
        let mut entry = Entry {
            data: self.entry.clone(),
            ..Default::default()
        };
        if self.is_change {
            entry.set_entry_type(EntryType::EntryConfChangeV2);
        }
        entry
    }
}

enum Waiting {
    Own(u64),
    Foreign(Entry),
}

impl Proposals {
    /// Local proposals without an outcome yet.
    pub(super) fn in_flight(&self) -> usize {
        self.pending.len()
    }

    pub(super) fn new(id: u64, nonce: u64) -> Self {
        Self {
            id,
            nonce,
            pending: HashMap::new(),
            commands: VecDeque::new(),
            changes: VecDeque::new(),
            foreign: Vec::new(),
            forwarded: 0,
            is_resend_due: false,
            taken: HashMap::new(),
            term: 0,
        }
    }

    pub(super) fn add(&mut self, data: Bytes, waiter: ProposalWaiter) {
        let id = command::request_id(&data);
        self.commands.push_back(id);
        let pending = Pending {
            waiter,
            entry: data,
            is_change: false,
            term: 0,
            message: None,
        };
        self.pending.insert(id, pending);
    }

    pub(super) fn add_change(
        &mut self,
        changes: &[Change],
        command: Bytes,
        waiter: ProposalWaiter,
    ) {
        let id = command::request_id(&command);
        self.changes.push_back(Waiting::Own(id));
        let pending = Pending {
            waiter,
            entry: convert::change_to_raft(changes, command).data,
            is_change: true,
            term: 0,
            message: None,
        };
        self.pending.insert(id, pending);
    }

    /// Accepts forwarded proposals, if this member leads the term that they were meant for and they are not duplicates.
    pub(super) fn take_foreign(&mut self, mut message: Message, leads: bool, term: u64) {
        self.enter(term);
        let mut context = std::mem::take(&mut message.context);
        if !leads || message.log_term != term || context.len() != 16 {
            return;
        }
        let origin = (message.from, context.get_u64_le());
        let number = context.get_u64_le();
        let last = self.taken.entry(origin).or_default();
        if number <= *last {
            return;
        }
        *last = number;
        for entry in message.take_entries() {
            match entry.get_entry_type() {
                EntryType::EntryNormal => self.foreign.push(entry),
                _ => self.changes.push_back(Waiting::Foreign(entry)),
            }
        }
    }

    /// Enters a term, dropping the proposals forwarded in an earlier one.
    pub(super) fn enter(&mut self, term: u64) {
        if self.term == term {
            return;
        }
        self.term = term;
        self.is_resend_due = false;
        self.taken.clear();
        self.foreign.clear();
        self.changes
            .retain(|change| matches!(change, Waiting::Own(_)));
    }

    /// Whether nothing is to be proposed.
    pub(super) fn is_idle(&self) -> bool {
        self.commands.is_empty() && self.foreign.is_empty() && self.changes.is_empty()
    }

    /// Whether forwarded commands are queued.
    pub(super) fn has_foreign(&self) -> bool {
        !self.foreign.is_empty()
    }

    /// Drains the local and forwarded commands for the leader's log.
    pub(super) fn append(&mut self) -> Vec<Entry> {
        let mut entries = std::mem::take(&mut self.foreign);
        while let Some(id) = self.commands.pop_front() {
            entries.extend(self.propose(id));
        }
        entries
    }

    /// Returns the next configuration change. One at a time, since Raft would replace all but the first with empty
    /// entries.
    pub(super) fn append_change(&mut self) -> Option<Entry> {
        loop {
            match self.changes.pop_front()? {
                Waiting::Foreign(entry) => return Some(entry),
                Waiting::Own(id) => {
                    if let Some(entry) = self.propose(id) {
                        return Some(entry);
                    }
                }
            }
        }
    }

    /// Returns size-limited messages that forward all proposals to `leader`.
    pub(super) fn forward(&mut self, leader: u64) -> Vec<Message> {
        if self.is_resend_due {
            return Vec::new();
        }
        let mut entries = Vec::new();
        while let Some(id) = self.commands.pop_front() {
            entries.extend(self.propose(id));
        }
        while let Some(change) = self.append_change() {
            entries.push(change);
        }
        let mut messages = Vec::new();
        let mut portion = Vec::new();
        let mut bytes = 0;
        for entry in entries {
            if entry.data.len() >= FORWARD_BYTES {
                messages.push(self.next_message(leader, vec![entry]));
                continue;
            }
            bytes += entry.data.len();
            portion.push(entry);
            if bytes >= FORWARD_BYTES {
                messages.push(self.next_message(leader, std::mem::take(&mut portion)));
                bytes = 0;
            }
        }
        if !portion.is_empty() {
            messages.push(self.next_message(leader, portion));
        }
        messages
    }

    /// Messages to the leader were lost.
    pub(super) fn lost(&mut self) {
        self.is_resend_due = true;
    }

    /// After a loss, this term's messages whose proposals are not settled, in order.
    pub(super) fn resend(&mut self, leader: u64) -> Vec<Message> {
        if !std::mem::take(&mut self.is_resend_due) {
            return Vec::new();
        }
        let mut messages = BTreeMap::<(u64, u64), BTreeMap<u64, Entry>>::new();
        for (id, pending) in &self.pending {
            if let Some(tag) = pending.message.filter(|_| pending.term == self.term) {
                messages
                    .entry(tag)
                    .or_default()
                    .insert(*id, pending.to_entry());
            }
        }
        let messages = messages.into_iter();
        messages
            .map(|(tag, entries)| self.message(leader, tag, entries.into_values().collect()))
            .collect()
    }

    fn next_message(&mut self, leader: u64, entries: Vec<Entry>) -> Message {
        self.forwarded += 1;
        let mut tag = (self.forwarded, self.nonce);
        let mut message = self.message(leader, tag, entries);
        if message.compute_size() as usize >= BULK_PROPOSAL_BYTES {
            tag.1 = !self.nonce;
            message = self.message(leader, tag, message.take_entries().into());
        }
        for entry in message.get_entries() {
            if let Some(pending) = self.pending.get_mut(&request_of(entry)) {
                pending.message = Some(tag);
            }
        }
        message
    }

    fn message(&self, leader: u64, (number, nonce): (u64, u64), entries: Vec<Entry>) -> Message {
        let mut context = BytesMut::with_capacity(16);
        context.put_u64_le(nonce);
        context.put_u64_le(number);
        let mut message = Message {
            msg_type: MessageType::MsgPropose,
            from: self.id,
            to: leader,
            log_term: self.term,
            context: context.freeze(),
            ..Default::default()
        };
        message.set_entries(entries.into());
        message
    }

    /// The entry of a proposal, which counts as proposed in the current term.
    fn propose(&mut self, id: u64) -> Option<Entry> {
        let pending = self.pending.get_mut(&id)?;
        pending.term = self.term;
        pending.message = None;
        Some(pending.to_entry())
    }

    /// Fails the requests that Raft rejected.
    pub(super) fn rejected(&mut self, requests: &[u64], error: super::super::ProposeError) {
        for request in requests {
            if let Some(pending) = self.pending.remove(request) {
                // The waiter may have timed out.
                let _ = pending.waiter.send(Err(error));
            }
        }
    }

    /// Removes a committed request and returns its waiter.
    pub(super) fn settle(&mut self, id: u64) -> Option<ProposalWaiter> {
        match self.pending.is_empty() {
            true => None,
            false => self.pending.remove(&id).map(|pending| pending.waiter),
        }
    }

    /// Called for a committed entry of this term. Pending proposals of earlier terms are then lost, and are proposed
    /// again.
    pub(super) fn passed(&mut self, term: u64) {
        let is_lost = |pending: &Pending| pending.term != 0 && pending.term < term;
        let mut lost: Vec<u64> = self
            .pending
            .iter()
            .filter(|(_, pending)| is_lost(pending))
            .map(|(id, _)| *id)
            .collect();
        // In their original order.
        lost.sort_unstable();
        for id in lost {
            let Some(pending) = self.pending.get_mut(&id) else {
                continue;
            };
            pending.term = 0;
            match pending.is_change {
                true => self.changes.push_back(Waiting::Own(id)),
                false => self.commands.push_back(id),
            }
        }
    }

    /// Called when a snapshot skips entries, which may have contained any of the pending proposals.
    pub(super) fn skipped(&mut self) {
        for pending in self.pending.values_mut().filter(|p| p.term != 0) {
            pending.term = FINAL;
        }
    }

    /// Drops the proposals whose waiters have given up.
    pub(super) fn drop_abandoned(&mut self) {
        self.pending
            .retain(|_, pending| !pending.waiter.is_closed());
        self.commands.retain(|id| self.pending.contains_key(id));
    }
}

/// The request ID in an entry to be proposed.
pub(super) fn request_of(entry: &Entry) -> u64 {
    match entry.get_entry_type() {
        EntryType::EntryNormal => command::request_id(&entry.data),
        _ => command::request_id(&convert::change_from_raft(entry).context),
    }
}
