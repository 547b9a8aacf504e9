//! Inputs and outputs of the Raft driver: settings, events and actions.

use std::collections::BTreeMap;

use bytes::Bytes;
use tokio::sync::oneshot;

use crate::cluster::Conf;
use crate::outcome::{ProposalWaiter, ReadWaiter};
use crate::raft::Change;
use crate::wal::{self, Position, SnapshotMark};

/// How this member takes part in elections.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// This member's id.
    pub id: u64,
    /// Ticks without a leader after which a follower stands for election.
    pub election_ticks: usize,
    /// Whether Raft's pre-vote phase is enabled.
    pub pre_vote: bool,
    /// Ticks after which an unconfirmed ReadIndex request is retried.
    pub read_retry_ticks: usize,
    /// Entries kept behind the applied ones for members that lag (`--snapshot-catchup-entries`).
    pub catchup_entries: usize,
    /// A random number, another one at each start.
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
        /// Who waits for the outcome.
        waiter: ProposalWaiter,
    },
    /// Order this change of the configuration.
    Change {
        /// What changes; several make a joint change.
        changes: Vec<Change>,
        /// The encoded command that says the same to the state machine, which has the last word.
        data: Bytes,
        /// Who waits for the outcome.
        waiter: ProposalWaiter,
    },
    /// Notify the waiter when everything committed by now is applied.
    Read(ReadWaiter),
    /// Another member's message.
    Message(Bytes),
    /// A message to this member was lost.
    Unreachable(u64),
    /// The process of this member is gone: its system refuses connections.
    Vanished(u64),
    /// The transfer of a snapshot ended.
    SnapshotSent {
        /// ID of the receiving member.
        to: u64,
        /// Whether the transfer succeeded.
        ok: bool,
    },
    /// Let another member lead.
    Transfer(u64),
    /// A snapshot has been received.
    Install(Received),
    /// The WAL holds everything up to this job.
    Persisted {
        /// The job's number.
        number: u64,
        /// Where it keeps the entries.
        positions: Vec<(u64, Position)>,
    },
    /// The state machine applied or rejected the configuration change at `index`. Sent before the [`Event::Applied`] of
    /// that index.
    Changed {
        /// Index of the entry.
        index: u64,
        /// The configuration from then on; `None` when the change was refused.
        conf: Option<Conf>,
    },
    /// The state machine has applied up to this index.
    Applied(u64),
    /// A checkpoint is durable: what lies before it is not needed any more.
    Checkpointed(SnapshotMark),
    /// Report the members' replication progress.
    Progress(oneshot::Sender<BTreeMap<u64, Progress>>),
}

/// A received snapshot: the state of the cluster at `index`, on its way to replace this member's.
#[derive(Clone, Debug, PartialEq)]
pub struct Received {
    /// What the leader's raft said along with it (a `MsgSnapshot`).
    pub message: Bytes,
    /// The last entry that the received state contains.
    pub index: u64,
    /// Raft term of the snapshot.
    pub term: u64,
    /// The configuration at that entry.
    pub conf: Conf,
    /// Where the state lies.
    pub path: std::path::PathBuf,
}

/// How far a member is with the log, as its leader knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The last entry that the member is known to hold.
    pub matched: u64,
    /// The next entry that it will be sent.
    pub next: u64,
    /// It has no vote.
    pub is_learner: bool,
    /// Whether the member responded within the last election timeout.
    pub is_active: bool,
}

/// What a committed entry is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// An encoded command, or nothing: a new leader begins with an empty entry.
    Command,
    /// An encoded command that changes the configuration; its result is reported with [`Event::Changed`].
    Change,
    /// Leaves the joint configuration; also reported with [`Event::Changed`].
    Leave,
}

/// A committed entry on its way to the state machine.
pub struct Committed {
    /// Its place in the log.
    pub index: u64,
    /// The term it was proposed in.
    pub term: u64,
    /// The entry's type.
    pub kind: Kind,
    /// The encoded command; empty for the entry a new leader begins with.
    pub data: Bytes,
    /// Where the WAL keeps it, where known.
    pub position: Option<Position>,
    /// The local proposer that waits for the result, if any.
    pub waiter: Option<ProposalWaiter>,
}

/// Entries and hard state to be made durable; the mark first.
#[derive(Debug)]
pub struct PersistJob {
    /// To be named in [`Event::Persisted`].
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

/// What has to be done now, in the order of the fields.
#[derive(Default)]
pub struct Actions {
    /// To other members, encoded.
    pub messages: Vec<(u64, Bytes)>,
    /// Snapshots to be brought to other members, with the message that goes along.
    pub snapshots: Vec<(u64, Bytes)>,
    /// To be made durable, in order.
    pub persist: Vec<PersistJob>,
    /// Segments of the log with nothing from this index on are not needed any more.
    pub cut: Option<(SnapshotMark, u64)>,
    /// A received state that replaces the present one.
    pub install: Option<Received>,
    /// Received states that came too late.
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
    /// How many messages with entries, or with what is committed, came in and go out.
    pub appends: Appends,
}

/// A number of such messages in each direction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Appends {
    /// Appends sent to followers.
    pub sent: u64,
    /// Appends received from the leader.
    pub received: u64,
}

/// The current leader and term as this member sees them (Raft's soft state).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderStatus {
    /// The current term.
    pub term: u64,
    /// The leader's id, 0 for none.
    pub leader: u64,
    /// This member leads.
    pub is_leader: bool,
    /// This member is the only one whose vote counts.
    pub is_sole_voter: bool,
}
