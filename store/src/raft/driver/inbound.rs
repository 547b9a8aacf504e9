//! Steps other members' messages, and keeps from raft-rs those on which it would panic or that it would drop.

use bytes::Bytes;
use raft::StateRole;
use raft::eraftpb::{Message, MessageType};

use super::{Actions, Driver};
use crate::raft::convert;
use crate::raft::error::LostLog;

/// Responses that may wait for the disk. Beyond that, appends are dropped like those that exceed the WAL's backlog.
const HELD_BACK_MAX: usize = 16 * 1024;

impl Driver {
    pub(super) fn step(&mut self, bytes: &Bytes, actions: &mut Actions) {
        let Some(message) = convert::message_from_bytes(bytes) else {
            return;
        };
        let raft = &self.raw.raft;
        match message.get_msg_type() {
            // A snapshot arrives with its data, as `Event::Install`.
            MessageType::MsgSnapshot => {}
            MessageType::MsgTimeoutNow
            | MessageType::MsgRequestPreVoteResponse
            | MessageType::MsgRequestVoteResponse
                if !self.may_campaign() => {}
            MessageType::MsgPropose => {
                let leads = raft.state == StateRole::Leader;
                self.proposals.take_foreign(message, leads, raft.term);
            }
            MessageType::MsgReadIndex => {
                // A member has one request in flight; a newer one replaces it.
                self.forwarded_reads
                    .retain(|held| held.from != message.from);
                self.forwarded_reads.push(message);
            }
            MessageType::MsgAppend
                if self.disk.is_backlogged() || self.held_back.len() > HELD_BACK_MAX => {}
            MessageType::MsgAppend if self.repair_drops(&message) => {}
            MessageType::MsgAppend => {
                actions.appends.received += 1;
                self.step_raft(message);
            }
            // A heartbeat commits only entries that this member has acknowledged.
            MessageType::MsgHeartbeat
                if message.term >= raft.term && message.commit > raft.raft_log.last_index() =>
            {
                self.lost_log = Some(LostLog {
                    member: raft.id,
                    acknowledged: message.commit,
                    last: raft.raft_log.last_index(),
                });
            }
            MessageType::MsgRequestPreVote => self.step_pre_vote(message),
            MessageType::MsgHeartbeatResponse => self.step_heartbeat_response(message),
            MessageType::MsgAppendResponse => self.step_append_response(message),
            _ => self.step_raft(message),
        }
    }

    pub(super) fn step_raft(&mut self, message: Message) {
        if let Err(error) = self.raw.step(message) {
            tracing::debug!(%error, "failed to step Raft message");
        }
    }
}
