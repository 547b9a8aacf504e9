//! The WAL writes in flight, as the driver sees them: how much waits for the disk, and for how long it has not moved.

use std::collections::VecDeque;

/// Bytes of entries that a follower holds for its disk. Further appends are dropped, and the leader sends them again.
const UNPERSISTED_BYTES_MAX: usize = 64 * 1024 * 1024;

/// The persist jobs that the WAL has not confirmed.
#[derive(Default)]
pub(super) struct Disk {
    /// The number of each job and the bytes of its entries, oldest first.
    jobs: VecDeque<(u64, usize)>,
    bytes: usize,
    /// Ticks since a job was confirmed, while others are waiting.
    stalled_ticks: usize,
}

impl Disk {
    pub(super) fn submitted(&mut self, number: u64, bytes: usize) {
        assert!(
            self.jobs.back().is_none_or(|(last, _)| *last < number),
            "persist jobs ascend"
        );
        self.jobs.push_back((number, bytes));
        self.bytes += bytes;
    }

    /// The WAL has confirmed all jobs up to this one.
    pub(super) fn persisted(&mut self, number: u64) {
        while let Some(&(oldest, bytes)) = self.jobs.front()
            && oldest <= number
        {
            self.jobs.pop_front();
            self.bytes -= bytes;
        }
        self.stalled_ticks = 0;
    }

    pub(super) fn tick(&mut self) {
        self.stalled_ticks += usize::from(!self.jobs.is_empty());
    }

    /// The number of the oldest job in flight.
    pub(super) fn oldest(&self) -> Option<u64> {
        self.jobs.front().map(|(number, _)| *number)
    }

    pub(super) fn stalled_ticks(&self) -> usize {
        self.stalled_ticks
    }

    pub(super) fn is_backlogged(&self) -> bool {
        self.bytes > UNPERSISTED_BYTES_MAX
    }
}
