//! Room for long answers.
//!
//! Any client may ask for all there is, a hundred times at once, and take its time to read it. What long answers hold
//! together has a bound: one that finds no room waits for it, in the order of the questions, and is refused in the end.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::Status;

use super::status;

/// Answers up to so many bytes do not count: whoever asks for little never waits.
const FREE: usize = 1 << 20;
/// What room is counted in, since there are only so many permits.
const UNIT: u64 = 1 << 10;

/// See the module.
#[derive(Debug)]
pub struct MemoryBudget {
    free: Arc<Semaphore>,
    /// Units there are.
    all: u32,
    timeout: Duration,
}

/// The room of one answer, until the last clone of this goes.
#[derive(Clone, Debug)]
pub struct MemoryPermit {
    _permit: Arc<OwnedSemaphorePermit>,
}

impl MemoryBudget {
    /// For so many bytes at once. Who waits longer than `timeout` is refused.
    pub fn new(bytes: u64, timeout: Duration) -> Self {
        let all = u32::try_from(bytes / UNIT).unwrap_or(u32::MAX);
        let all = all.min(u32::try_from(Semaphore::MAX_PERMITS).unwrap_or(u32::MAX));
        Self {
            free: Arc::new(Semaphore::new(all as usize)),
            all,
            timeout,
        }
    }

    /// A quarter of this machine's memory.
    pub fn of_machine(timeout: Duration) -> Self {
        let machine = rustix::system::sysinfo();
        // The width of these differs between machines.
        #[allow(clippy::useless_conversion, clippy::unnecessary_cast)]
        let memory = machine.totalram as u64 * u64::from(machine.mem_unit);
        Self::new(memory / 4, timeout)
    }

    /// Waits for the room of an answer with so many bytes of keys and values; a small one needs none. One that is larger
    /// than all there is takes all.
    ///
    /// # Errors
    /// `etcdserver: too many requests`: none came free in time.
    pub(super) async fn take(&self, bytes: usize) -> Result<Option<MemoryPermit>, Status> {
        if bytes <= FREE {
            return Ok(None);
        }
        // They are there twice for a moment: as they were read, and as they are sent.
        let units = u32::try_from(2 * bytes as u64 / UNIT).unwrap_or(u32::MAX);
        let taking = self.free.clone().acquire_many_owned(units.min(self.all));
        match tokio::time::timeout(self.timeout, taking).await {
            Ok(Ok(permit)) => Ok(Some(MemoryPermit {
                _permit: Arc::new(permit),
            })),
            _ => Err(status::too_many_requests()),
        }
    }
}

#[cfg(test)]
mod tests;
