//! Raft driver: owns the raft-rs `RawNode` and turns events into actions, with no I/O and no clock.
//!
//! It enforces the ordering that Raft requires:
//!
//! 1. A leader's messages are sent at once, so replication overlaps its own fsync. But its vote must be durable first:
//!    a sole voter elects itself, and after a crash could otherwise lead the same term again with different entries.
//! 2. Entries go to the in-memory log ([`super::log`]) and, with any changed vote or term, to the WAL.
//! 3. Messages that acknowledge state are sent only after that state is persisted. Heartbeat responses and forwarded
//!    proposals do not wait for the disk.
//! 4. Raft learns of persistence through [`Event::Persisted`], and entries committed as a result are applied.
//! 5. A received snapshot is first recorded in the WAL, then replaces the state, and then later entries are applied.
//!
//! Submodules: `event` (inputs and outputs), `inbound` (other members' messages), `round` (submitting a round's batch),
//! `proposals` (forwarding and retry), `reads` (ReadIndex), `quorum` (which voters confirm a read), `changes`
//! (configuration changes), `snapshots` (received snapshots), `leading` (leader duties), `flow_control` (slow followers),
//! `disk` (WAL writes in flight), `elections` (when to campaign), `leader_failure` (the order of a fast failover) and
//! `repair` (replacing a damaged state).

mod changes;
mod disk;
mod elections;
mod event;
mod flow_control;
mod inbound;
mod leader_failure;
mod leading;
mod proposals;
mod quorum;
mod reads;
mod repair;
mod round;
mod snapshots;

use std::collections::VecDeque;
use std::sync::Arc;

use raft::eraftpb::{ConfChangeV2, Entry, EntryType, HardState, Message, MessageType};
use raft::{Config, RawNode, SnapshotStatus, StateRole};

pub use event::{Actions, Committed, Event, Kind, LeaderStatus, Received, Settings};
pub(crate) use event::{Appends, PersistJob, Progress, ReadReady};

use self::disk::Disk;
use self::leader_failure::LeaderFailure;
use self::proposals::Proposals;
use self::quorum::Quorum;
use self::reads::Reads;
use self::repair::Repair;
use super::convert::{self, from_raft};
use super::error::LostLog;
use super::log::{Boot, EntrySource, Log};
use crate::cluster::Conf;
use crate::command;
use crate::wal::{self, Position};

/// The maximum bytes of entries per append message.
const MESSAGE_BYTES_MAX: u64 = 512 * 1024;
/// The maximum number of in-flight appends per follower.
const INFLIGHT_MESSAGES_MAX: usize = 512;
/// The maximum bytes of committed entries per `Ready`, which bounds the apply queue.
const COMMITTED_BYTES_PER_READY_MAX: u64 = 16 * 1024 * 1024;

/// Maximum total bytes of proposals in flight, which the proposer enforces.
pub(crate) const PROPOSAL_BYTES_MAX: usize = 256 * 1024 * 1024;
/// The maximum bytes of uncommitted entries. Timed-out proposals stay in the log, so nothing else bounds them while the
/// disk stalls.
pub(super) const UNCOMMITTED_BYTES_MAX: u64 = 2 * PROPOSAL_BYTES_MAX as u64;

/// The Raft state machine of one member.
pub struct Driver {
    raw: RawNode<Log>,
    conf: Conf,
    proposals: Proposals,
    reads: Reads,
    /// Followers' ReadIndex requests. raft-rs would drop those that reach a leader before its first commit.
    forwarded_reads: Vec<Message>,
    quorum: Quorum,
    /// The followers that were sent an empty append since the last tick.
    probed: Vec<u64>,
    /// The highest commit index sent to followers with entries.
    commit_sent: u64,
    /// The index of the last entry that another member forwarded.
    foreign_last: u64,
    hard_state: HardState,
    /// The number of the last `Ready`.
    last_ready: u64,
    /// The last job that changes the term or vote, until it is persisted.
    voting: Option<u64>,
    /// Messages to be sent when the job of that number is persisted.
    held_back: VecDeque<(u64, Vec<Message>)>,
    /// Configuration changes that the state machine has not yet applied.
    changing: VecDeque<(u64, ConfChangeV2)>,
    /// A snapshot that Raft has accepted, and the number of the job that will record it in the WAL.
    installing: Option<(u64, Received)>,
    /// The snapshot that is currently being stepped.
    offered: Option<Received>,
    /// The index of the last installed snapshot, which supersedes earlier committed entries.
    installed: u64,
    election_ticks: usize,
    /// Overrides Raft's randomized election timeout.
    election_timeout: Option<usize>,
    /// For how many more ticks extra entries are retained for a follower that is catching up.
    held_ticks: usize,
    disk: Disk,
    repair: Repair,
    vanished: LeaderFailure,
    /// The term of the last entry passed to the state machine.
    emitted_term: u64,
    leader_status: Option<LeaderStatus>,
    /// Once this is set the member takes no part any more: it could help to elect a leader that lacks committed entries.
    lost_log: Option<LostLog>,
    #[cfg(feature = "planted-bugs")]
    campaigns_before_sync: bool,
}

impl Driver {
    /// Creates a driver from the recovered state. `source` reads entries that were evicted from memory.
    ///
    /// # Errors
    /// Raft rejects the settings.
    pub fn new(
        settings: Settings,
        boot: &Boot,
        source: Option<Arc<dyn EntrySource>>,
    ) -> raft::Result<Self> {
        let config = Config {
            id: settings.id,
            election_tick: settings.election_ticks,
            heartbeat_tick: 1,
            applied: boot.applied.0,
            max_size_per_msg: MESSAGE_BYTES_MAX,
            max_inflight_msgs: INFLIGHT_MESSAGES_MAX,
            max_committed_size_per_ready: COMMITTED_BYTES_PER_READY_MAX,
            max_uncommitted_size: UNCOMMITTED_BYTES_MAX,
            check_quorum: true,
            // The commit index is sent with the next entries, or when the leader becomes idle.
            skip_bcast_commit: true,
            // With raft-rs's batching, a follower may get a commit index beyond its log. The simulation finds this as a
            // heartbeat's `to_commit` out of range.
            batch_append: false,
            pre_vote: settings.pre_vote,
            ..Default::default()
        };
        let log = Log::new(boot, settings.catchup_entries, source);
        let raw = RawNode::new(&config, log, &super::logger::to_tracing())?;
        let hard_state = raw.raft.hard_state();
        Ok(Self {
            raw,
            conf: boot.conf.clone(),
            proposals: Proposals::new(settings.id, settings.nonce),
            reads: Reads::new(settings.id, settings.nonce, settings.read_retry_ticks),
            forwarded_reads: Vec::new(),
            quorum: Quorum::default(),
            probed: Vec::new(),
            commit_sent: 0,
            foreign_last: 0,
            hard_state,
            last_ready: 0,
            voting: None,
            held_back: VecDeque::new(),
            changing: VecDeque::new(),
            installing: None,
            offered: None,
            installed: boot.applied.0,
            election_ticks: settings.election_ticks,
            election_timeout: None,
            held_ticks: 0,
            disk: Disk::default(),
            repair: Repair::default(),
            vanished: LeaderFailure::new(settings.election_ticks),
            emitted_term: boot.applied.1,
            leader_status: None,
            lost_log: None,
            #[cfg(feature = "planted-bugs")]
            campaigns_before_sync: false,
        })
    }

    /// Overrides Raft's randomized election timeout, in ticks. The simulation calls this before each round, to control
    /// all randomness.
    pub fn set_election_timeout(&mut self, ticks: usize) {
        self.election_timeout = Some(ticks);
    }

    /// Processes events and returns the resulting actions.
    pub fn handle(&mut self, events: impl IntoIterator<Item = Event>) -> Actions {
        let mut actions = Actions::default();
        for event in events {
            if self.lost_log.is_none() {
                self.handle_event(event, &mut actions);
            }
        }
        self.propose(&mut actions);
        self.request_read_index();
        while self.raw.has_ready() {
            self.ready(&mut actions);
        }
        if self.is_commit_untold() && self.foreign_last > self.commit_sent {
            // A follower's client waits for this commit index.
            self.quiet();
            while self.raw.has_ready() {
                self.ready(&mut actions);
            }
        }
        self.update_leader_status(&mut actions);
        actions.is_commit_untold = self.is_commit_untold();
        actions.is_gathering_reads = self.reads.is_gathering();
        actions
    }

    /// Whether further reads would wait for the response to a ReadIndex request.
    pub(super) fn awaits_read_index(&self) -> bool {
        self.reads.is_pending()
    }

    /// The number of this member's requests in flight.
    pub(super) fn in_flight(&self) -> usize {
        self.proposals.in_flight() + self.reads.in_flight()
    }

    /// Ticks for which the WAL has confirmed nothing although writes are waiting.
    pub(super) fn disk_stalled_ticks(&self) -> usize {
        self.disk.stalled_ticks()
    }

    /// Set once the leader has shown that this member's log lacks entries that it acknowledged.
    pub(super) fn lost_log(&self) -> Option<LostLog> {
        self.lost_log
    }

    fn handle_event(&mut self, event: Event, actions: &mut Actions) {
        match event {
            Event::Propose { data, waiter } => self.proposals.add(data, waiter),
            Event::Change {
                changes,
                data,
                waiter,
            } => self.proposals.add_change(&changes, data, waiter),
            Event::Read(waiter) => self.reads.add(waiter),
            Event::Message(bytes) => self.step(&bytes, actions),
            Event::Unreachable(id) => self.unreachable(id),
            Event::Vanished(id) => self.vanished(id),
            Event::SnapshotSent { to, ok } => {
                let status = match ok {
                    true => SnapshotStatus::Finish,
                    false => SnapshotStatus::Failure,
                };
                self.raw.report_snapshot(to, status);
            }
            Event::Transfer(to) => self.raw.transfer_leader(to),
            Event::Install(received) => self.install(received, actions),
            Event::Persisted { number, positions } => self.persisted(number, &positions, actions),
            Event::Changed { index, conf } => self.changed(index, conf, actions),
            // Progress from before an installed snapshot is stale.
            Event::Applied(index) if index < self.raw.raft.raft_log.applied => {}
            Event::Applied(index) => {
                self.repair.is_loading &= index < self.installed || self.installing.is_some();
                self.raw.advance_apply_to(index);
                let is_held = self.held_ticks > 0;
                self.raw.mut_store().trim(index, is_held);
            }
            // So is a checkpoint from before it.
            Event::Checkpointed(mark) if mark.index < self.installed => {}
            Event::Checkpointed(mark) => {
                let needed = self.raw.store().first();
                let cut = needed.min(mark.index + 1);
                actions.cut = Some((mark, cut));
            }
            Event::Tick => self.tick(actions),
            Event::Quiet => self.quiet(),
            Event::Gathered => self.reads.gathered(),
            Event::Campaign => self.campaign(),
            // The waiter may have timed out.
            Event::Progress(waiter) => drop(waiter.send(self.progress())),
        }
    }

    fn tick(&mut self, actions: &mut Actions) {
        // Set at every tick, since Raft draws a new timeout whenever it campaigns.
        if let Some(ticks) = self.election_timeout {
            self.raw.raft.set_randomized_election_timeout(ticks);
        }
        if self.may_campaign() {
            self.raw.tick();
        }
        // Raft resets `recent_active` every election timeout, so a single check is not enough.
        self.held_ticks = match self.has_follower_catching_up() {
            true => self.election_ticks,
            false => self.held_ticks.saturating_sub(1),
        };
        self.proposals.drop_abandoned();
        self.resend_proposals(actions);
        self.reads.tick();
        self.quorum.reset();
        self.probed.clear();
        self.disk.tick();
        self.tick_repair(actions);
        self.tick_failover();
        self.transfer_if_disk_stalls();
        self.leave_joint();
    }

    fn ready(&mut self, actions: &mut Actions) {
        let mut ready = self.raw.ready();
        let number = ready.number();
        self.last_ready = number;
        let own = (self.hard_state.term, self.hard_state.vote);
        if ready.hs().is_some_and(|hs| (hs.term, hs.vote) != own) {
            self.voting = Some(number);
        }
        // A leader sends its entries while it writes them, but nothing in a term or after a vote that a crash could undo.
        match self.voting {
            Some(voting) => self.held_back.push_back((voting, ready.take_messages())),
            None => self.send(ready.take_messages(), actions),
        }
        for state in ready.take_read_states() {
            if let Some(waiters) = self.reads.confirmed(&state.request_ctx) {
                actions.reads.push(ReadReady {
                    index: state.index,
                    waiters,
                });
            }
        }
        let snapshot = self.take_snapshot(ready.snapshot(), number);
        self.emit_committed(ready.take_committed_entries(), actions);
        if let Some(hard_state) = ready.hs() {
            self.hard_state = hard_state.clone();
            self.raw.mut_store().set_hard_state(hard_state.clone());
        }
        let entries = ready.take_entries();
        let held_back = ready.take_persisted_messages();
        // A new commit index alone is not worth an fsync: it is learned again after a restart.
        if ready.must_sync() {
            self.raw.mut_store().append(&entries);
            actions.persist.push(PersistJob {
                number,
                snapshot,
                entries: entries.iter().map(from_raft).collect(),
                hard_state: hard_state(&self.hard_state),
            });
            let bytes = entries.iter().map(|entry| entry.data.len()).sum();
            self.disk.submitted(number, bytes);
        }
        let (promises, others) = held_back
            .into_iter()
            .partition::<Vec<_>, _>(needs_durability);
        self.send(others, actions);
        if !promises.is_empty() {
            self.held_back.push_back((number, promises));
        }
        self.raw.advance_append_async(ready);
        // With no job in flight, no report from the WAL would complete this `Ready`.
        if self.disk.oldest().is_none() {
            self.raw.on_persist_ready(number);
            self.release(number, actions);
        }
    }

    fn persisted(&mut self, number: u64, positions: &[(u64, Position)], actions: &mut Actions) {
        debug_assert!(
            number <= self.last_ready,
            "the WAL confirms only what it was given"
        );
        self.raw.mut_store().written(positions);
        self.disk.persisted(number);
        // This job also completes the following `Ready`s that had nothing to persist, up to the next job.
        let upto = match self.disk.oldest() {
            Some(next) => next - 1,
            None => u64::MAX,
        };
        let installing = self.installing.take_if(|(n, _)| *n <= number);
        self.raw.on_persist_ready(upto);
        if let Some((_, received)) = installing {
            // Raft must not read entries that the snapshot replaced, as it would if it campaigned before the state
            // machine reports its index.
            self.raw.advance_apply_to(received.index);
            actions.install = Some(received);
        }
        self.release(upto, actions);
    }

    fn release(&mut self, upto: u64, actions: &mut Actions) {
        self.voting.take_if(|voting| *voting <= upto);
        while self.held_back.front().is_some_and(|(n, _)| *n <= upto) {
            if let Some((_, messages)) = self.held_back.pop_front() {
                self.send(messages, actions);
            }
        }
    }

    fn emit_committed(&mut self, entries: Vec<Entry>, actions: &mut Actions) {
        for entry in entries {
            let (kind, data, position) = match entry.get_entry_type() {
                EntryType::EntryNormal => {
                    let position = self.raw.store().position_of(entry.index);
                    (Kind::Command, entry.data, position)
                }
                _ => {
                    let change = convert::change_from_raft(&entry);
                    let kind = match change.changes.is_empty() {
                        true => Kind::Leave,
                        false => Kind::Change,
                    };
                    let data = change.context.clone();
                    self.changing.push_back((entry.index, change));
                    (kind, data, None)
                }
            };
            let waiter = self.proposals.settle(command::request_id(&data));
            debug_assert!(entry.term >= self.emitted_term, "committed terms ascend");
            if entry.term > self.emitted_term {
                self.emitted_term = entry.term;
                self.proposals.passed(entry.term);
            }
            actions.apply.push(Committed {
                index: entry.index,
                term: entry.term,
                kind,
                position,
                data,
                waiter,
            });
        }
    }

    fn update_leader_status(&mut self, actions: &mut Actions) {
        let raft = &self.raw.raft;
        let now = LeaderStatus {
            term: raft.term,
            leader: raft.leader_id,
            is_leader: raft.state == StateRole::Leader,
            is_sole_voter: self.conf.is_sole_voter(raft.id),
        };
        if self.leader_status == Some(now) {
            return;
        }
        let is_new_leader = |old: LeaderStatus| (old.leader, old.term) != (now.leader, now.term);
        if self.leader_status.is_some_and(is_new_leader) {
            self.reads.retry();
        }
        if now.leader != raft::INVALID_ID {
            self.vanished.settled();
        }
        self.leader_status = Some(now);
        actions.standing = Some(now);
    }

    fn send(&mut self, messages: Vec<Message>, actions: &mut Actions) {
        for message in messages {
            let to = message.to;
            if message.get_msg_type() == MessageType::MsgAppend {
                actions.appends.sent += 1;
                self.commit_sent = self.commit_sent.max(message.commit);
            }
            let bytes = convert::message_to_bytes(&message);
            match message.get_msg_type() {
                MessageType::MsgSnapshot => actions.snapshots.push((to, bytes)),
                _ => actions.messages.push((to, bytes)),
            }
        }
    }

    /// The first and last available log index.
    #[cfg(test)]
    pub(super) fn window(&self) -> (u64, u64) {
        (self.raw.store().first(), self.raw.store().last())
    }
}

/// Whether the message depends on durable state: it acknowledges entries or casts a vote.
fn needs_durability(message: &Message) -> bool {
    matches!(
        message.get_msg_type(),
        MessageType::MsgAppendResponse
            | MessageType::MsgRequestVote
            | MessageType::MsgRequestVoteResponse
            | MessageType::MsgTimeoutNow
    )
}

fn hard_state(state: &HardState) -> wal::HardState {
    wal::HardState {
        term: state.term,
        vote: state.vote,
        commit: state.commit,
    }
}
