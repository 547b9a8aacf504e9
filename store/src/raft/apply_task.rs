//! The items of the apply queue, through which Raft feeds the apply loop.

use super::{Committed, Received};
use crate::combining_queue::{HEAVY, Work};
use crate::mvcc;
use crate::outcome::ReadWaiter;
use crate::wal::SnapshotMark;

/// A task for the apply loop.
pub enum Task {
    /// Apply these committed entries.
    Apply(Vec<Committed>),
    /// Complete these reads once the index has been applied.
    Read {
        /// The read index that must be applied first.
        index: u64,
        /// The reads that wait for it.
        waiters: Vec<ReadWaiter>,
    },
    /// A compaction's hash job finished; `None` if it failed.
    Hashed(Option<mvcc::HashKv>),
    /// A checkpoint ended.
    Checkpointed(Result<mvcc::CheckpointDone, mvcc::Error>, SnapshotMark),
    /// Replace the state with this snapshot, which the WAL already records.
    Install(Received),
    /// Remove this stale snapshot.
    Discard(Received),
    /// Finish the queued work and exit.
    Stop,
}

impl Work for Task {
    fn weight(&self) -> usize {
        match self {
            Self::Apply(entries) => entries.len().max(1),
            Self::Read { .. } => 1,
            _ => HEAVY,
        }
    }
}
