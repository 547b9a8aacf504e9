//! Backpressure for proposals: limits those in flight and rejects the excess with "too many requests".
//!
//! etcd rejects at a gap of 5,000 between the committed and applied indexes. These limits are on memory instead, since
//! committed entries are applied at once here.

use std::sync::atomic::{AtomicUsize, Ordering};

use prometheus::IntGauge;

use crate::command::Command;

/// Maximum number of proposals in flight. Rejecting a small put costs almost as much as applying it, and its client
/// retries: with a quarter of this limit, 100,000 clients got less than half the throughput.
pub(crate) const PROPOSALS_MAX: usize = 65_536;
/// Maximum total bytes of proposals in flight.
pub(crate) const PROPOSAL_BYTES_MAX: usize = crate::raft::driver::PROPOSAL_BYTES_MAX;
/// Both limits divided by this are reserved for commands other than key writes, so that puts cannot starve lease
/// operations and compaction.
const RESERVE_DIVISOR: usize = 16;

/// Counts the proposals in flight and their bytes.
pub(super) struct Backlog {
    count: AtomicUsize,
    bytes: AtomicUsize,
    pending: IntGauge,
}

/// A proposal's share of the limits, released when dropped.
pub(super) struct Admitted<'a> {
    backlog: &'a Backlog,
    bytes: usize,
}

impl Backlog {
    /// Creates an empty backlog that reports its count to `pending`.
    pub(super) fn new(pending: IntGauge) -> Self {
        Self {
            count: AtomicUsize::new(0),
            bytes: AtomicUsize::new(0),
            pending,
        }
    }

    /// Admits a command of this size, if the limits allow.
    pub(super) fn admit(&self, command: &Command, bytes: usize) -> Option<Admitted<'_>> {
        let bound = |all: usize| match command {
            Command::Put(_) | Command::DeleteRange(_) | Command::Txn(_) => {
                all - all / RESERVE_DIVISOR
            }
            _ => all,
        };
        let others = self.count.fetch_add(1, Ordering::Relaxed);
        let others_bytes = self.bytes.fetch_add(bytes, Ordering::Relaxed);
        self.pending.inc();
        let admitted = Admitted {
            backlog: self,
            bytes,
        };
        let fits =
            others < bound(PROPOSALS_MAX) && others_bytes + bytes <= bound(PROPOSAL_BYTES_MAX);
        fits.then_some(admitted)
    }
}

impl Drop for Admitted<'_> {
    fn drop(&mut self) {
        self.backlog.count.fetch_sub(1, Ordering::Relaxed);
        self.backlog.bytes.fetch_sub(self.bytes, Ordering::Relaxed);
        self.backlog.pending.dec();
    }
}

#[cfg(test)]
mod tests;
