//! Inputs and outputs of the Raft driver: settings, events and actions.

use std::collections::BTreeMap;

use bytes::Bytes;
use tokio::sync::oneshot;

use crate::cluster::Conf;
use crate::outcome::{ProposalWaiter, ReadWaiter};
use crate::raft::Change;
use crate::wal::{self, Position, SnapshotMark};

/// The Raft settings of this member.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// This member's ID.
    pub id: u64,
    /// Ticks without a leader after which a follower campaigns.
    pub election_ticks: usize,
    /// Whether Raft's pre-vote phase is enabled.
    pub pre_vote: bool,
    /// Ticks after which an unconfirmed ReadIndex request is retried.
    pub read_retry_ticks: usize,
    /// Applied entries retained for slow followers (`--snapshot-catchup-entries`).
    pub catchup_entries: usize,
    /// A random number that differs for each start.
    pub nonce: u64,
}

/// An input to the driver.
pub enum Event {
    /// One tick of the clock passed (`--heartbeat-interval`).
    Tick,
    /// The idle delay requested by [`Actions::is_commit_untold`] has passed.
    Quiet,
    /// The batching delay requested by [`Actions::is_gathering_reads`] is over.
    Gathered,
    /// Start an election now, without waiting for the timeout.
    Campaign,
    /// Propose this command.
    Propose {
        /// The encoded command.
        data: Bytes,
        /// Receives the outcome.
        waiter: ProposalWaiter,
    },
    /// Propose a configuration change.
    Change {
        /// The changes; several use joint consensus.
        changes: Vec<Change>,
        /// The equivalent encoded command, which the state machine may still reject.
        data: Bytes,
        /// Receives the outcome.
        waiter: ProposalWaiter,
    },
    /// Notify the waiter when everything committed by now is applied.
    Read(ReadWaiter),
    /// Another member's message.
    Message(Bytes),
    /// A message to this member was lost.
    Unreachable(u64),
    /// This member's process is down: connections to it are refused.
    Vanished(u64),
    /// The transfer of a snapshot ended.
    SnapshotSent {
        /// ID of the receiving member.
        to: u64,
        /// Whether the transfer succeeded.
        ok: bool,
    },
    /// Transfer leadership to this member.
    Transfer(u64),
    /// A snapshot has been received.
    Install(Received),
    /// The WAL holds everything up to this job.
    Persisted {
        /// The job's number.
        number: u64,
        /// The WAL positions of the entries.
        positions: Vec<(u64, Position)>,
    },
    /// The state machine applied or rejected the configuration change at `index`. Sent before the [`Event::Applied`] of
    /// that index.
    Changed {
        /// Index of the entry.
        index: u64,
        /// The configuration from then on; `None` when the change was rejected.
        conf: Option<Conf>,
    },
    /// The state machine has applied up to this index.
    Applied(u64),
    /// A checkpoint is durable, so the log before it can be compacted.
    Checkpointed(SnapshotMark),
    /// Report the members' replication progress.
    Progress(oneshot::Sender<BTreeMap<u64, Progress>>),
}

/// A received Raft snapshot: the cluster's state at `index`, which will replace this member's.
#[derive(Clone, Debug, PartialEq)]
pub struct Received {
    /// The leader's encoded `MsgSnapshot`.
    pub message: Bytes,
    /// The last entry that the received state contains.
    pub index: u64,
    /// Raft term of the snapshot.
    pub term: u64,
    /// The configuration at that entry.
    pub conf: Conf,
    /// The directory of the snapshot.
    pub path: std::path::PathBuf,
}

/// A member's replication progress, as tracked by the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The last entry that the member is known to hold.
    pub matched: u64,
    /// The next entry that it will be sent.
    pub next: u64,
    /// Whether it is a learner.
    pub is_learner: bool,
    /// Whether the member responded within the last election timeout.
    pub is_active: bool,
}

/// The type of a committed entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// An encoded command, or nothing: a new leader begins with an empty entry.
    Command,
    /// An encoded command that changes the configuration; its result is reported with [`Event::Changed`].
    Change,
    /// Leaves the joint configuration; also reported with [`Event::Changed`].
    Leave,
}

/// A committed entry for the state machine.
pub struct Committed {
    /// The Raft index.
    pub index: u64,
    /// The term it was proposed in.
    pub term: u64,
    /// The entry's type.
    pub kind: Kind,
    /// The encoded command; empty for the entry a new leader begins with.
    pub data: Bytes,
    /// Its WAL position, if known.
    pub position: Option<Position>,
    /// The local proposer that waits for the result, if any.
    pub waiter: Option<ProposalWaiter>,
}

/// Entries and hard state to persist, after the snapshot mark.
#[derive(Debug)]
pub struct PersistJob {
    /// Reported back in [`Event::Persisted`].
    pub number: u64,
    /// A received snapshot replaces the log.
    pub snapshot: Option<SnapshotMark>,
    /// The entries to append.
    pub entries: Vec<wal::Entry>,
    /// Vote and term.
    pub hard_state: wal::HardState,
}

/// Reads that may be served once `index` is applied.
pub struct ReadReady {
    /// The confirmed read index.
    pub index: u64,
    /// The reads that wait for it.
    pub waiters: Vec<ReadWaiter>,
}

/// The driver's output, to be executed in field order.
#[derive(Default)]
pub struct Actions {
    /// Encoded messages to peers.
    pub messages: Vec<(u64, Bytes)>,
    /// Snapshots to send to peers, each with its `MsgSnapshot`.
    pub snapshots: Vec<(u64, Bytes)>,
    /// To be made durable, in order.
    pub persist: Vec<PersistJob>,
    /// WAL segments that end before this index can be removed.
    pub cut: Option<(SnapshotMark, u64)>,
    /// A snapshot to install.
    pub install: Option<Received>,
    /// Stale snapshots to discard.
    pub refused: Vec<Received>,
    /// Committed entries to apply.
    pub apply: Vec<Committed>,
    /// Reads whose index has been confirmed.
    pub reads: Vec<ReadReady>,
    /// The followers do not know the commit index yet. If no entries follow shortly, [`Event::Quiet`] must trigger a
    /// broadcast. Regular heartbeats carry it in any case.
    pub is_commit_untold: bool,
    /// Reads are being batched; [`Event::Gathered`] must follow after a short delay.
    pub is_gathering_reads: bool,
    /// Set when this member's view of the leader changed.
    pub standing: Option<LeaderStatus>,
    /// The number of append messages received and sent.
    pub appends: Appends,
}

/// Counts of append messages in each direction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Appends {
    /// Appends sent to followers.
    pub(crate) sent: u64,
    /// Appends received from the leader.
    pub(crate) received: u64,
}

/// The current leader and term as this member sees them (Raft's soft state).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderStatus {
    /// The current term.
    pub term: u64,
    /// The leader's ID, 0 for none.
    pub leader: u64,
    /// Whether this member is the leader.
    pub is_leader: bool,
    /// Whether this member is the only voter.
    pub is_sole_voter: bool,
}
