//! Submits one round's batched proposals and ReadIndex requests to raft-rs.

use raft::eraftpb::{Entry, Message, MessageType};
use raft::{RawNode, StateRole};

use super::{Actions, Driver, proposals};
use crate::raft::ProposeError;
use crate::raft::log::Log;

impl Driver {
    /// Proposes or forwards the queued proposals, once there is a leader to accept them.
    pub(super) fn propose(&mut self, actions: &mut Actions) {
        let raft = &self.raw.raft;
        self.proposals.enter(raft.term);
        if self.proposals.is_idle()
            || raft.leader_id == raft::INVALID_ID
            || raft.lead_transferee.is_some()
        {
            return;
        }
        if raft.state != StateRole::Leader {
            let messages = self.proposals.forward(raft.leader_id);
            self.send(messages, actions);
            return;
        }
        // One message carries all commands of a round, so Raft appends them at once.
        let has_foreign = self.proposals.has_foreign();
        let commands = self.proposals.append();
        if !commands.is_empty() {
            self.append(commands);
        }
        if has_foreign {
            self.foreign_last = self.raw.raft.raft_log.last_index();
        }
        let raft = &self.raw.raft;
        if !raft.has_pending_conf()
            && !self.conf.is_joint()
            && let Some(change) = self.proposals.append_change()
        {
            self.append(vec![change]);
        }
    }

    /// Forwards again what may have been lost. Done at ticks, because the connection may still be down.
    pub(super) fn resend_proposals(&mut self, actions: &mut Actions) {
        let raft = &self.raw.raft;
        if raft.state == StateRole::Follower && raft.leader_id != raft::INVALID_ID {
            self.proposals.enter(raft.term);
            let messages = self.proposals.resend(raft.leader_id);
            self.send(messages, actions);
        }
    }

    fn append(&mut self, entries: Vec<Entry>) {
        let mut message = Message {
            msg_type: MessageType::MsgPropose,
            from: self.raw.raft.id,
            ..Default::default()
        };
        let requests: Vec<u64> = entries.iter().map(proposals::request_of).collect();
        message.set_entries(entries.into());
        if self.raw.raft.step(message).is_err() {
            self.proposals
                .rejected(&requests, ProposeError::TooManyRequests);
        }
    }

    /// Submits the followers' ReadIndex requests, and one for all local reads.
    pub(super) fn request_read_index(&mut self) {
        let raft = &self.raw.raft;
        // A leader knows the commit index only after committing an entry of its own term (Raft §8).
        if raft.state == StateRole::Leader && !raft.commit_to_current_term() {
            return;
        }
        for request in std::mem::take(&mut self.forwarded_reads) {
            // The requester retries if this member no longer leads.
            self.confirm(Some(request.from), |raw| drop(raw.step(request)));
        }
        if self.raw.raft.leader_id != raft::INVALID_ID
            && let Some(context) = self.reads.next_request()
        {
            self.confirm(None, |raw| raw.read_index(context));
        }
    }

    /// Submits a ReadIndex request, and sends its heartbeats to no more members than needed.
    fn confirm(&mut self, requester: Option<u64>, submit: impl FnOnce(&mut RawNode<Log>)) {
        let before = self.raw.raft.msgs.len();
        submit(&mut self.raw);
        let raft = &mut self.raw.raft;
        let is_heartbeat = |message: &Message| message.get_msg_type() == MessageType::MsgHeartbeat;
        if let Some(selected) = self.quorum.select(&self.conf, raft.id, requester) {
            let added = raft.msgs.split_off(before).into_iter();
            let is_wanted = |m: &Message| !is_heartbeat(m) || selected.contains(&m.to);
            raft.msgs.extend(added.filter(is_wanted));
        } else if let Some(heartbeat) = raft.msgs[before..].iter().find(|m| is_heartbeat(m)) {
            self.quorum.broadcast(&heartbeat.context);
        }
    }

    /// Messages to a member were lost. If reads may be waiting for it, the others confirm them.
    pub(super) fn unreachable(&mut self, id: u64) {
        self.raw.report_unreachable(id);
        let raft = &self.raw.raft;
        if raft.state != StateRole::Leader && [id, raft::INVALID_ID].contains(&raft.leader_id) {
            self.proposals.enter(raft.term);
            self.proposals.lost();
        }
        if self.quorum.is_ranked(id) {
            self.quorum.reset();
            self.raw.ping();
        }
    }
}
