//! Memory budget for large responses.
//!
//! Any client may request the whole keyspace a hundred times at once and read the responses slowly. So the memory held
//! by large responses is bounded: a request over budget waits in FIFO order and is rejected after a timeout.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::Status;

use super::status;
use crate::receive_budget::ReceiveBudget;

/// Responses up to this size are not counted, so small requests never wait.
const FREE: usize = 1 << 20;
/// Bytes per semaphore permit, since the number of permits is limited.
const UNIT: u64 = 1 << 10;

/// Limits the total memory held by large responses.
#[derive(Debug)]
pub struct MemoryBudget {
    free: Arc<Semaphore>,
    /// Total number of permits.
    all: u32,
    /// The bytes that the whole process may use.
    limit: u64,
    timeout: Duration,
    /// Half as much again, for the watches that are open.
    pub(super) watches: ReceiveBudget,
}

/// One response's share of the budget, released when the last clone is dropped.
#[derive(Clone, Debug)]
pub(crate) struct MemoryPermit {
    _permit: Arc<OwnedSemaphorePermit>,
}

impl MemoryBudget {
    /// Creates a budget of `bytes`. A request that waits longer than `timeout` is rejected.
    pub fn new(bytes: u64, timeout: Duration) -> Self {
        let all = u32::try_from(bytes / UNIT).unwrap_or(u32::MAX);
        let all = all.min(u32::try_from(Semaphore::MAX_PERMITS).unwrap_or(u32::MAX));
        Self {
            free: Arc::new(Semaphore::new(all as usize)),
            all,
            limit: u64::MAX,
            timeout,
            watches: ReceiveBudget::new(usize::try_from(bytes / 2).unwrap_or(usize::MAX / 2)),
        }
    }

    /// The size of the whole budget.
    pub(crate) fn bytes(&self) -> u64 {
        u64::from(self.all) * UNIT
    }

    /// A quarter of this machine's memory, or of the limit of this process's cgroup if that is lower.
    pub fn of_machine(timeout: Duration) -> Self {
        let limit = osutil::memory::limit();
        Self {
            limit,
            ..Self::new(limit / 4, timeout)
        }
    }

    /// Acquires budget for a response with this many bytes of keys and values. A small one needs none, and one above
    /// the whole budget takes all of it.
    ///
    /// # Errors
    /// `etcdserver: too many requests` if the budget is not available in time; another error if the response would take
    /// the process beyond its memory limit.
    pub(crate) async fn take(&self, bytes: usize) -> Result<Option<MemoryPermit>, Status> {
        if bytes <= FREE {
            return Ok(None);
        }
        // The bytes briefly exist twice: as read, and as encoded.
        let units = u32::try_from(2 * bytes as u64 / UNIT).unwrap_or(u32::MAX);
        let taking = self.free.clone().acquire_many_owned(units.min(self.all));
        let Ok(Ok(permit)) = tokio::time::timeout(self.timeout, taking).await else {
            return Err(status::too_many_requests());
        };
        if units > self.all {
            self.check_fits(bytes as u64)?;
        }
        let _permit = Arc::new(permit);
        Ok(Some(MemoryPermit { _permit }))
    }

    /// Rejects a response if the kernel would kill the member for this many more bytes.
    fn check_fits(&self, bytes: u64) -> Result<(), Status> {
        let free = self.limit.saturating_sub(osutil::memory::used());
        // The allocator rounds sizes up, by a quarter at most.
        let needed = bytes + bytes / 4;
        if needed <= free {
            return Ok(());
        }
        Err(Status::resource_exhausted(format!(
            "etcdserver: the response needs {} MiB of memory, but the member has {} MiB left; request fewer keys at a time",
            needed >> 20,
            free >> 20
        )))
    }
}

#[cfg(test)]
mod tests;
