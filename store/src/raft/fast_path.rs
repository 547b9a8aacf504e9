//! Inline fast path for WAL writes: decides whether the thread that submitted a command also writes it.
//!
//! Waking the WAL thread and being woken by it takes about as long as a fast disk's write. But the caller's thread is
//! blocked meanwhile, and it is one of the few that serve all clients, so the fast path is used only for a lone client.
//! It is also limited to a sole voter, because messages to peers are sent by the same threads.
//!
//! A follower receives entries on a dedicated thread, which has nothing to send until they are written.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use super::Link;
use crate::metrics::Metrics;

/// Load is low if a write has at most this many entries, and at most this many requests completed since the previous
/// one.
const LOW_LOAD_BATCH_MAX: u64 = 4;
/// Consecutive low-load writes after which a client counts as alone. Under load, too, small batches occur between
/// large ones.
const LOW_LOAD_STREAK_MIN: u32 = 16;
/// After a slower append, writes move to the WAL thread.
const INLINE_LATENCY_MAX: Duration = Duration::from_millis(1);

/// Tracks recent write load and latency to decide whether to write inline.
pub(super) struct FastPath {
    link: Arc<Link>,
    metrics: Arc<Metrics>,
    /// The count of completed requests at the last write.
    completed: AtomicU64,
    /// Consecutive fast writes under low load.
    low_load_streak: AtomicU32,
    /// Whether the last write was fast.
    was_quick: AtomicBool,
}

impl FastPath {
    pub(super) fn new(link: Arc<Link>, metrics: Arc<Metrics>) -> Self {
        Self {
            link,
            metrics,
            completed: AtomicU64::new(0),
            low_load_streak: AtomicU32::new(0),
            was_quick: AtomicBool::new(false),
        }
    }

    /// Records a write's entry count and latency. Never called concurrently.
    pub(super) fn wrote(&self, entries: usize, took: Duration) {
        let completed = self.metrics.requests.completed();
        let before = self.completed.swap(completed, Ordering::Relaxed);
        let is_low_load = entries as u64 <= LOW_LOAD_BATCH_MAX
            && completed - before <= LOW_LOAD_BATCH_MAX
            && took <= INLINE_LATENCY_MAX;
        let low_load_streak = match is_low_load {
            true => self
                .low_load_streak
                .load(Ordering::Relaxed)
                .saturating_add(1),
            false => 0,
        };
        self.low_load_streak
            .store(low_load_streak, Ordering::Relaxed);
        self.was_quick
            .store(took <= INLINE_LATENCY_MAX, Ordering::Relaxed);
    }

    pub(super) fn is_sole_voter(&self) -> bool {
        self.link.is_sole_voter()
    }

    /// Whether the WAL should be written inline.
    pub(super) fn should_write_inline(&self) -> bool {
        self.low_load_streak.load(Ordering::Relaxed) >= LOW_LOAD_STREAK_MIN
            && self.link.is_sole_voter()
    }

    /// Whether the WAL should be written on the append streams' thread. A leader sends its entries on that thread, and
    /// a follower's forwarded proposals must not wait for a slow disk.
    pub(super) fn should_write_on_peer_thread(&self) -> bool {
        self.was_quick.load(Ordering::Relaxed) && !self.link.is_leader()
    }
}

#[cfg(test)]
mod tests;
