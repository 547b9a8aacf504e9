//! Deprecated aliases that keep released names compiling. Each `in_*` module is re-exported at its old path.

#![allow(deprecated, reason = "aliases refer to each other")]

use bytes::Bytes;

use crate::combining_queue::{CombiningQueue, Work};
use crate::{
    apply, cluster, etcd, lease, metrics, mvcc, raft, snapshot_transfer, threads, v2, wal,
};

pub(crate) mod in_root {
    /// Old name of [`crate::responder`].
    #[deprecated(note = "renamed to `responder`")]
    pub mod answers {
        pub use crate::responder::*;

        /// Old name of [`crate::responder::Responder`].
        #[deprecated(note = "renamed to `Responder`")]
        pub type Answers = crate::responder::Responder;
    }

    /// Old name of [`crate::snapshot_transfer`].
    #[deprecated(note = "renamed to `snapshot_transfer`")]
    pub mod catchup {
        pub use crate::snapshot_transfer::*;

        /// Old name of [`crate::snapshot_transfer::DiskStaging`].
        #[deprecated(note = "renamed to `DiskStaging`")]
        pub type Folder = crate::snapshot_transfer::DiskStaging;

        /// Old name of [`crate::snapshot_transfer::MemoryStaging`].
        #[deprecated(note = "renamed to `MemoryStaging`")]
        pub type MemorySite = crate::snapshot_transfer::MemoryStaging;

        /// Old name of [`crate::snapshot_transfer::Staging`].
        #[deprecated(note = "renamed to `Staging`")]
        pub use crate::snapshot_transfer::Staging as Site;
    }

    /// Old name of [`crate::combining_queue`].
    #[deprecated(note = "renamed to `combining_queue`")]
    pub mod desk {
        pub use crate::combining_queue::*;

        /// Old name of [`crate::combining_queue::CombiningQueue`].
        #[deprecated(note = "renamed to `CombiningQueue`")]
        pub type Desk<T> = crate::combining_queue::CombiningQueue<T>;

        /// Old name of [`crate::combining_queue::Consumer`].
        #[deprecated(note = "renamed to `Consumer`")]
        pub use crate::combining_queue::Consumer as Hand;
    }

    /// Old name of [`crate::inline_executor`].
    #[deprecated(note = "renamed to `inline_executor`")]
    pub mod together {
        pub use crate::inline_executor::*;

        /// Old name of [`crate::inline_executor::InlineExecutor`].
        #[deprecated(note = "renamed to `InlineExecutor`")]
        pub type Together = crate::inline_executor::InlineExecutor;
    }
}

pub(crate) mod in_apply {
    /// Old name of [`crate::apply::EntryContext`].
    #[deprecated(note = "renamed to `EntryContext`")]
    pub type Place<'a> = crate::apply::EntryContext<'a>;

    /// Old name of [`crate::apply::ApplyStats`].
    #[deprecated(note = "renamed to `ApplyStats`")]
    pub type Tally = crate::apply::ApplyStats;
}

pub(crate) mod in_apply_machine {
    use crate::apply::{Effects, Outcome, State};
    use crate::raft::Committed;

    /// Old name of [`crate::apply::machine::execute`].
    #[deprecated(note = "renamed to `execute`")]
    pub fn carry_out(
        state: &mut State,
        entry: &Committed,
        effects: &mut Effects,
    ) -> Option<Outcome> {
        crate::apply::machine::execute(state, entry, effects)
    }
}

pub(crate) mod in_config_value {
    /// Forwards to [`gocompat::strconv::parse_bool`].
    #[deprecated(note = "use `gocompat::strconv::parse_bool`")]
    #[must_use]
    pub fn parse_bool(text: &str) -> Option<bool> {
        gocompat::strconv::parse_bool(text.as_bytes()).ok()
    }
}

pub(crate) mod in_lease {
    /// Old name of [`crate::lease::LeaseRef`].
    #[deprecated(note = "renamed to `LeaseRef`")]
    pub type Which = crate::lease::LeaseRef;

    /// Old name of [`crate::lease::CheckpointRef`].
    #[deprecated(note = "renamed to `CheckpointRef`")]
    pub type Noted = crate::lease::CheckpointRef;

    /// Old name of [`crate::lease::DueProposal`].
    #[deprecated(note = "renamed to `DueProposal`")]
    pub use crate::lease::DueProposal as Due;

    /// Old name of [`crate::lease::Lessor`].
    #[deprecated(note = "renamed to `Lessor`")]
    pub type Keeper = crate::lease::Lessor;
}

pub(crate) mod in_metrics {
    /// Old name of [`crate::metrics::PeerMetrics`].
    #[deprecated(note = "renamed to `PeerMetrics`")]
    pub type PeerFigures = crate::metrics::PeerMetrics;

    /// Old name of [`crate::metrics::SnapshotMetrics`].
    #[deprecated(note = "renamed to `SnapshotMetrics`")]
    pub type SnapshotFigures = crate::metrics::SnapshotMetrics;
}

pub(crate) mod in_mvcc {
    /// Old name of [`crate::mvcc::PieceImporter`].
    #[deprecated(note = "renamed to `PieceImporter`")]
    pub type Intake = crate::mvcc::PieceImporter;

    /// Old name of [`crate::mvcc::PieceImportError`].
    #[deprecated(note = "renamed to `PieceImportError`")]
    pub use crate::mvcc::PieceImportError as IntakeError;

    /// Old name of [`crate::mvcc::LiveRevisions`].
    #[deprecated(note = "renamed to `LiveRevisions`")]
    pub type Roll = crate::mvcc::LiveRevisions;
}

pub(crate) mod in_raft_driver {
    /// Old name of [`crate::raft::driver::LeaderStatus`].
    #[deprecated(note = "renamed to `LeaderStatus`")]
    pub type Standing = crate::raft::driver::LeaderStatus;
}

pub(crate) mod in_rpc {
    /// Old name of [`crate::rpc::MemoryPermit`].
    #[deprecated(note = "renamed to `MemoryPermit`")]
    pub type Held = crate::rpc::MemoryPermit;

    /// Old name of [`crate::rpc::MemoryBudget`].
    #[deprecated(note = "renamed to `MemoryBudget`")]
    pub type Room = crate::rpc::MemoryBudget;
}

pub(crate) mod in_config {
    /// Old name of [`crate::config::NoticeLevel`].
    #[deprecated(note = "renamed to `NoticeLevel`")]
    pub use crate::config::NoticeLevel as Loudness;
}

pub(crate) mod in_corrupt {
    /// Old name of [`crate::corrupt::PeerHash`].
    #[deprecated(note = "renamed to `PeerHash`")]
    pub type Answer = crate::corrupt::PeerHash;
}

pub(crate) mod in_member {
    /// Old name of [`crate::member::QueryPeer`].
    #[deprecated(note = "renamed to `QueryPeer`")]
    pub type Ask<'a> = crate::member::QueryPeer<'a>;
}

pub(crate) mod in_peer {
    /// Old name of [`crate::peer::RemoteClusterError`].
    #[deprecated(note = "renamed to `RemoteClusterError`")]
    pub use crate::peer::RemoteClusterError as AskError;

    /// Old name of [`crate::peer::Rejection`].
    #[deprecated(note = "renamed to `Rejection`")]
    pub use crate::peer::Rejection as Refusal;
}

pub(crate) mod in_snapshot_transfer_incoming {
    /// Old name of [`crate::snapshot_transfer::incoming::FrameOutcome`].
    #[deprecated(note = "renamed to `FrameOutcome`")]
    pub use crate::snapshot_transfer::incoming::FrameOutcome as Heard;
}

pub(crate) mod in_v2 {
    /// Old name of [`crate::v2::NodeExtern`].
    #[deprecated(note = "renamed to `NodeExtern`")]
    pub type Shown = crate::v2::NodeExtern;

    /// Old name of [`crate::v2::Persisted`].
    #[deprecated(note = "renamed to `Persisted`")]
    pub type Kept = crate::v2::Persisted;
}

pub(crate) mod in_datadir {
    use std::path::Path;

    /// Old name of [`crate::datadir::unknown_files`].
    #[deprecated(note = "renamed to `unknown_files`")]
    pub fn strangers(path: &Path) -> Result<Vec<String>, crate::datadir::Error> {
        crate::datadir::unknown_files(path)
    }

    /// Old name of [`crate::datadir::record_wal_location`].
    #[deprecated(note = "renamed to `record_wal_location`")]
    pub fn note_log(member: &Path, wal: Option<&Path>) -> std::io::Result<()> {
        crate::datadir::record_wal_location(member, wal)
    }
}

impl<T: Work> CombiningQueue<T> {
    /// Old name of [`Self::push`].
    #[deprecated(note = "renamed to `push`")]
    pub fn leave(&self, task: T) -> bool {
        self.push(task)
    }

    /// Old name of [`Self::push_and_wake`].
    #[deprecated(note = "renamed to `push_and_wake`")]
    pub fn tell(&self, task: T) {
        self.push_and_wake(task)
    }

    /// Old name of [`Self::run_inline`].
    #[deprecated(note = "renamed to `run_inline`")]
    pub fn work_here(&self) {
        self.run_inline()
    }

    /// Old name of [`Self::is_empty`].
    #[deprecated(note = "renamed to `is_empty`")]
    pub fn is_clear(&self) -> bool {
        self.is_empty()
    }
}

impl etcd::Ready {
    /// Old name of [`Self::notify`].
    #[deprecated(note = "renamed to `notify`")]
    pub fn tell(self) {
        self.notify()
    }
}

impl metrics::Peer {
    /// Old name of [`Self::for_peer`].
    #[deprecated(note = "renamed to `for_peer`")]
    pub fn figures(&self, local: u64, remote: u64) -> metrics::PeerMetrics {
        self.for_peer(local, remote)
    }
}

impl v2::Store {
    /// Old name of [`Self::execute`].
    #[deprecated(note = "renamed to `execute`")]
    pub fn carry_out(&mut self, request: &v2::Request) -> Result<Option<v2::Event>, v2::Error> {
        self.execute(request)
    }
}

impl apply::machine::Machine {
    /// Old name of [`Self::abort_checkpoint`].
    #[deprecated(note = "renamed to `abort_checkpoint`")]
    pub fn give_up_checkpoint(&mut self) {
        self.abort_checkpoint()
    }
}

impl cluster::Versions {
    /// Old name of [`Self::validate_downgrade`].
    #[deprecated(note = "renamed to `validate_downgrade`")]
    pub fn may_go_down_to(&self, target: cluster::Version) -> Result<(), cluster::DowngradeError> {
        self.validate_downgrade(target)
    }
}

impl lease::Deadlines {
    /// Old name of [`Self::is_expiring`].
    #[deprecated(note = "renamed to `is_expiring`")]
    pub fn is_ending(&self, lease: lease::LeaseRef) -> bool {
        self.is_expiring(lease)
    }

    /// Old name of [`Self::by_expiry`].
    #[deprecated(note = "renamed to `by_expiry`")]
    pub fn by_end(&self) -> Vec<i64> {
        self.by_expiry()
    }
}

impl lease::Lessor {
    /// Old name of [`Self::by_expiry`].
    #[deprecated(note = "renamed to `by_expiry`")]
    pub fn by_end(&self) -> Vec<i64> {
        self.by_expiry()
    }
}

impl lease::Table {
    /// Old name of [`Self::set_grant_index`].
    #[deprecated(note = "renamed to `set_grant_index`")]
    pub fn know(&mut self, id: i64, granted: u64) {
        self.set_grant_index(id, granted)
    }
}

impl metrics::Requests {
    /// Old name of [`Self::completed`].
    #[deprecated(note = "renamed to `completed`")]
    pub fn answered(&self) -> u64 {
        self.completed()
    }
}

impl mvcc::PieceImporter {
    /// Old name of [`Self::begin_live_lists`].
    #[deprecated(note = "renamed to `begin_live_lists`")]
    pub fn begin_roll(&mut self) {
        self.begin_live_lists()
    }

    /// Old name of [`Self::are_live_lists_complete`].
    #[deprecated(note = "renamed to `are_live_lists_complete`")]
    pub fn is_roll_complete(&self) -> bool {
        self.are_live_lists_complete()
    }

    /// Old name of [`Self::retain_live`].
    #[deprecated(note = "renamed to `retain_live`")]
    pub fn call(&mut self, live: &mvcc::LiveRevisions) -> Result<(), mvcc::PieceImportError> {
        self.retain_live(live)
    }
}

impl mvcc::Pieces {
    /// Old name of [`Self::next_live_list`].
    #[deprecated(note = "renamed to `next_live_list`")]
    pub fn next_roll(&mut self) -> Result<Option<mvcc::LiveRevisions>, mvcc::Error> {
        self.next_live_list()
    }
}

impl raft::Link {
    /// Old name of [`Self::is_caught_up_leader`].
    #[deprecated(note = "renamed to `is_caught_up_leader`")]
    pub fn leads_with_all(&self) -> bool {
        self.is_caught_up_leader()
    }
}

impl snapshot_transfer::incoming::Incoming {
    /// Old name of [`Self::handle_frame`].
    #[deprecated(note = "renamed to `handle_frame`")]
    pub fn hear(
        &mut self,
        frame: Bytes,
    ) -> Result<snapshot_transfer::incoming::FrameOutcome, snapshot_transfer::Error> {
        self.handle_frame(frame)
    }
}

impl snapshot_transfer::outgoing::Outgoing {
    /// Old name of [`Self::handle_frame`].
    #[deprecated(note = "renamed to `handle_frame`")]
    pub fn hear(&mut self, frame: Bytes) -> Result<(), snapshot_transfer::Error> {
        self.handle_frame(frame)
    }
}

impl threads::Threads {
    /// Old name of [`Self::is_current`].
    #[deprecated(note = "renamed to `is_current`")]
    pub fn are_here(&self) -> bool {
        self.is_current()
    }
}

impl wal::Wal {
    /// Old name of [`Self::check_space`].
    #[deprecated(note = "renamed to `check_space`")]
    pub fn look_for_space(&mut self) {
        self.check_space()
    }
}

// It was released with this auto trait, which a private field has since taken away.
impl std::panic::UnwindSafe for raft::Link {}
