//! The items of the apply queue, through which Raft feeds the apply loop.

use super::{Committed, Received};
use crate::combining_queue::{HEAVY, Work};
use crate::mvcc;
use crate::outcome::ReadWaiter;
use crate::wal::SnapshotMark;

/// What there is to do.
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
    /// The hash of a compaction is known, or cannot be.
    Hashed(Option<mvcc::HashKv>),
    /// A checkpoint ended.
    Checkpointed(Result<mvcc::CheckpointDone, mvcc::Error>, SnapshotMark),
    /// Put this state in the present one's place: the log names it already.
    Install(Received),
    /// This state came too late.
    Discard(Received),
    /// Finish what was given, and end.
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
