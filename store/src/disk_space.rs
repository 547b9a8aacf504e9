//! How the proposer, the WAL writer and the checkpoints share a member's disk (docs/adr/0035).

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::Mutex;
use tokio::sync::oneshot;

/// The bytes that may be applied during a checkpoint before writes are tied to its progress.
const HEAD_START_BYTES: u64 = 64 << 20;

/// Receives the result of a defragmentation.
pub(crate) type DefragWaiter = oneshot::Sender<Result<(), DefragError>>;

/// Why a defragmentation has ended early.
#[derive(Clone, Debug, thiserror::Error)]
#[error("failed to defragment: {0}")]
pub(crate) struct DefragError(pub(crate) String);

/// A flag that one component sets and another reads.
#[derive(Debug, Default)]
pub(crate) struct Flag(AtomicBool);

impl Flag {
    pub(crate) fn get(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }

    /// Returns the previous value.
    pub(crate) fn set(&self, value: bool) -> bool {
        self.0.swap(value, Ordering::AcqRel)
    }
}

/// The state of a member's disk space.
#[derive(Debug, Default)]
pub(crate) struct DiskSpace {
    /// The WAL lacks its next segment.
    pub(crate) is_wal_low: Flag,
    /// What is left of the WAL is needed for elections.
    pub(crate) is_wal_exhausted: Flag,
    /// The WAL is on another file system than the checkpoint.
    pub(crate) is_wal_apart: Flag,
    /// A burst of writes could use up the free space.
    pub(crate) is_tight: Flag,
    /// After more writes, no checkpoint would fit any more.
    pub(crate) is_checkpoint_blocked: Flag,
    /// Every quorum has a peer with a full disk.
    pub(crate) are_peers_full: Flag,
    /// The WAL is to give its unwritten space to a checkpoint.
    pub(crate) wants_loan: Flag,
    /// The next truncation is to keep no segment for lagging followers.
    pub(crate) wants_short_wal: Flag,
    /// The WAL's segments below this number are to go as soon as a checkpoint covers them.
    pub(crate) first_sound_segment: AtomicU64,
    /// The bytes applied since the running checkpoint began; 0 while none runs.
    pub(crate) applied_during_checkpoint: AtomicU64,
    /// The bytes that the running checkpoint has dealt with.
    pub(crate) checkpoint_progress: Arc<AtomicU64>,
    /// Requests for a defragmentation that the apply loop has not taken yet.
    pub(crate) defrag_requests: Mutex<Vec<DefragWaiter>>,
}

impl DiskSpace {
    /// Whether this member has no room for more data.
    pub(crate) fn is_full(&self) -> bool {
        self.is_wal_low.get() || self.is_checkpoint_blocked.get()
    }

    /// Whether writes have to wait for the running checkpoint. At half its speed, no checkpoint grows beyond twice the
    /// head start.
    pub(crate) fn is_checkpoint_behind(&self) -> bool {
        let applied = self.applied_during_checkpoint.load(Ordering::Relaxed);
        applied > HEAD_START_BYTES
            && applied - HEAD_START_BYTES > self.checkpoint_progress.load(Ordering::Relaxed) / 2
    }
}
