//! Deprecated aliases that keep released names compiling. Each `in_*` module is re-exported at its old path.

#![allow(deprecated, reason = "aliases refer to each other")]

use crate::combining_queue::{CombiningQueue, Work};
use crate::{etcd, metrics, v2};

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
