//! Admits proposals by the state of the disk: those that add data wait or fail first, so that those that free space
//! always find room.

use std::time::Duration;

use tokio::sync::{Mutex, Semaphore, SemaphorePermit};

use crate::command::Command;
use crate::disk_space::DiskSpace;
use crate::raft::Link;
use crate::{quota, v2};

/// The bytes in flight on a tight disk. They still reach the WAL after it has reported that it is full.
const TIGHT_IN_FLIGHT_BYTES: usize = 8 << 20;
/// How often the first waiting proposal looks at the checkpoint's progress.
const PROGRESS_POLL: Duration = Duration::from_millis(2);

/// Whether a command adds keys, versions or leases.
pub(super) fn adds_data(command: &Command) -> bool {
    match command {
        Command::V2(request) => matches!(request.method(), v2::Method::Post | v2::Method::Put),
        other => quota::cost(other) > 0,
    }
}

/// Whether the cluster's disks can take a command.
pub(super) fn has_room(link: &Link, adds_data: bool) -> bool {
    let space = &link.disk_space;
    let is_full = if adds_data {
        space.is_full() || space.are_peers_full.get()
    } else {
        space.is_wal_exhausted.get()
    };
    // With a healthy quorum beside it, this member's log grows with the proposals of any member.
    !is_full || link.has_healthy_quorum()
}

/// Delays the proposals that add data.
pub(super) struct Pace {
    /// Only its holder polls.
    queue: Mutex<()>,
    in_flight: Semaphore,
}

impl Pace {
    pub(super) fn new() -> Self {
        Self {
            queue: Mutex::new(()),
            in_flight: Semaphore::new(TIGHT_IN_FLIGHT_BYTES),
        }
    }

    /// Whether [`Pace::wait`] has anything to do.
    pub(super) fn is_needed(space: &DiskSpace) -> bool {
        space.is_checkpoint_behind() || space.is_tight.get()
    }

    /// Waits until a proposal of this size may go. The permit is held until its outcome is known.
    pub(super) async fn wait(
        &self,
        space: &DiskSpace,
        bytes: usize,
    ) -> Option<SemaphorePermit<'_>> {
        let _turn = self.queue.lock().await;
        while space.is_checkpoint_behind() {
            tokio::time::sleep(PROGRESS_POLL).await;
        }
        let bytes = bytes.min(TIGHT_IN_FLIGHT_BYTES) as u32;
        self.in_flight.acquire_many(bytes).await.ok()
    }
}

#[cfg(test)]
mod tests;
