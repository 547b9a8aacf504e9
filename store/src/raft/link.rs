//! Shared Raft status (term, leader, committed and applied index), readable without going through the driver.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::watch;

use super::LostLog;
use super::driver::{Appends, LeaderStatus};
use crate::damage::Damage;
use crate::disk_space::DiskSpace;

/// Raft status that any thread can read.
#[derive(Debug, Default)]
pub struct Link {
    term: AtomicU64,
    leader: AtomicU64,
    is_leader: AtomicBool,
    is_sole_voter: AtomicBool,
    pub(super) last_index: AtomicU64,
    applied_index: AtomicU64,
    applied_term: AtomicU64,
    pub(crate) disk_space: DiskSpace,
    pub(crate) damage: Damage,
    pub(super) is_stopping: AtomicBool,
    /// The number of leader changes seen.
    leader_changes: AtomicU64,
    /// When the current leader was first seen, or the last one while there is none.
    leader_since: Mutex<Option<Instant>>,
    appends_sent: AtomicU64,
    appends_received: AtomicU64,
    /// The newest term in which a leader was known.
    leader_term: watch::Sender<u64>,
    disk_stalled_ms: AtomicU64,
    has_healthy_quorum: AtomicBool,
    lost_log: watch::Sender<Option<LostLog>>,
}

impl Link {
    /// The current term.
    pub fn term(&self) -> u64 {
        self.term.load(Ordering::Relaxed)
    }

    /// ID of the leader, 0 when there is none.
    pub fn leader(&self) -> u64 {
        self.leader.load(Ordering::Relaxed)
    }

    /// Whether this member is the leader.
    pub fn is_leader(&self) -> bool {
        self.is_leader.load(Ordering::Relaxed)
    }

    /// When the current leader was first seen.
    pub(crate) fn leader_since(&self) -> Option<Instant> {
        *self.leader_since.lock()
    }

    /// The number of leader changes seen.
    pub(crate) fn leader_changes(&self) -> u64 {
        self.leader_changes.load(Ordering::Relaxed)
    }

    /// The number of append messages sent and received.
    pub fn appends(&self) -> (u64, u64) {
        let read = |count: &AtomicU64| count.load(Ordering::Relaxed);
        (read(&self.appends_sent), read(&self.appends_received))
    }

    pub(super) fn add_appends(&self, appends: Appends) {
        let add = |count: &AtomicU64, more| count.fetch_add(more, Ordering::Relaxed);
        add(&self.appends_sent, appends.sent);
        add(&self.appends_received, appends.received);
    }

    /// Whether this member is the only voter.
    pub fn is_sole_voter(&self) -> bool {
        self.is_sole_voter.load(Ordering::Acquire)
    }

    /// The newest committed index that this member has seen.
    pub(crate) fn committed_index(&self) -> u64 {
        self.last_index.load(Ordering::Relaxed)
    }

    /// The newest applied index.
    pub fn applied_index(&self) -> u64 {
        self.applied_index.load(Ordering::Acquire)
    }

    /// Returns whether the disk has no space for more data.
    pub fn is_full(&self) -> bool {
        self.disk_space.is_full()
    }

    /// Returns whether this member is the leader and has applied an entry of its own term, and so everything
    /// acknowledged in earlier terms.
    pub(crate) fn is_caught_up_leader(&self) -> bool {
        self.is_leader() && self.applied_term.load(Ordering::Acquire) == self.term()
    }

    /// Returns whether local reads are linearizable without ReadIndex: this member is the sole voter, leads, and has
    /// applied an entry of its own term, hence all before it. Every write acknowledged since was applied first.
    pub(crate) fn reads_are_linearizable(&self) -> bool {
        self.is_sole_voter() && self.is_caught_up_leader()
    }

    /// Subscribes to the newest term in which a leader was known. It changes after [`Link::leader`].
    pub(crate) fn leader_term(&self) -> watch::Receiver<u64> {
        self.leader_term.subscribe()
    }

    /// For how long the WAL has confirmed nothing although writes are waiting.
    pub(crate) fn disk_stalled_for(&self) -> Duration {
        Duration::from_millis(self.disk_stalled_ms.load(Ordering::Relaxed))
    }

    pub(super) fn set_disk_stalled_for(&self, stalled: Duration) {
        self.disk_stalled_ms
            .store(stalled.as_millis() as u64, Ordering::Relaxed);
    }

    /// Whether the other voters that are connected and have working disks are a quorum by themselves.
    pub(crate) fn has_healthy_quorum(&self) -> bool {
        self.has_healthy_quorum.load(Ordering::Relaxed)
    }

    pub(crate) fn set_healthy_quorum(&self, is_healthy: bool) {
        self.has_healthy_quorum.store(is_healthy, Ordering::Relaxed);
    }

    /// Waits until this member turns out to have lost its log.
    pub(crate) async fn lost_log(&self) -> LostLog {
        let mut lost = self.lost_log.subscribe();
        loop {
            if let Some(lost) = *lost.borrow_and_update() {
                return lost;
            }
            // The sender is borrowed, so it is not gone.
            let _ = lost.changed().await;
        }
    }

    pub(super) fn set_lost_log(&self, lost: LostLog) {
        self.lost_log.send_replace(Some(lost));
    }

    pub(crate) fn set_applied(&self, index: u64, term: u64) {
        self.applied_index.store(index, Ordering::Release);
        self.applied_term.store(term, Ordering::Release);
        self.last_index.fetch_max(index, Ordering::Relaxed);
    }

    pub(super) fn set_leader_status(&self, status: LeaderStatus) {
        if status.leader != 0 && status.leader != self.leader() {
            *self.leader_since.lock() = Some(Instant::now());
            self.leader_changes.fetch_add(1, Ordering::Relaxed);
        }
        self.term.store(status.term, Ordering::Release);
        self.leader.store(status.leader, Ordering::Relaxed);
        self.is_leader.store(status.is_leader, Ordering::Release);
        self.is_sole_voter
            .store(status.is_sole_voter, Ordering::Release);
        if status.leader != 0 {
            self.leader_term
                .send_if_modified(|term| std::mem::replace(term, status.term) != status.term);
        }
    }
}
