//! Throttles background work (compaction, hashing, creating and sending backups) while clients are writing.
//!
//! The work runs in slices. A slice is followed by a delay only if clients have written since the previous slice, so an
//! idle member loses no time and a busy one slows down by a known factor. A low thread priority would guarantee
//! neither: the thread can starve beside other processes, and with it everything that waits for a lock it holds.

#[cfg(test)]
mod tests;

use std::num::NonZero;
use std::time::{Duration, Instant};

/// Background threads get the machine's CPU time divided by this.
const CPU_DIVISOR: u32 = 8;
/// Work that blocks the apply loop gets its time divided by this.
const TIME_DIVISOR: u32 = 5;
/// How long a thread works between checks for client writes.
const SLICE: Duration = Duration::from_micros(500);
/// The maximum delay. A slice that would earn more was waiting, not working.
const DELAY_MAX: Duration = Duration::from_millis(10);

/// Computes the delay after each slice of work. `writes` is any counter that changes when clients write.
#[derive(Debug)]
pub(crate) struct Throttle {
    /// The inverse of the duty cycle.
    divisor: u32,
    writes: u64,
}

impl Throttle {
    /// A throttle for work on the apply loop.
    pub(crate) fn between_commands(writes: u64) -> Self {
        let divisor = TIME_DIVISOR;
        Self { divisor, writes }
    }

    /// A throttle for one background thread on a machine with this many CPUs.
    fn on(processors: NonZero<usize>, writes: u64) -> Self {
        let processors = u32::try_from(processors.get()).unwrap_or(u32::MAX);
        let divisor = CPU_DIVISOR.div_ceil(processors);
        Self { divisor, writes }
    }

    /// Returns the delay after a slice that took `worked`.
    pub(crate) fn delay(&mut self, worked: Duration, writes: u64) -> Duration {
        match std::mem::replace(&mut self.writes, writes) == writes {
            true => Duration::ZERO,
            false => (worked * (self.divisor - 1)).min(DELAY_MAX),
        }
    }
}

/// Applies a [`Throttle`] to the current thread by sleeping.
#[derive(Debug)]
pub(crate) struct ThreadThrottle {
    throttle: Throttle,
    slice_began: Instant,
    /// The thread's CPU time then. Waiting for a disk, a client or a CPU earns no delay.
    used: Duration,
}

impl ThreadThrottle {
    /// Starts the first slice.
    pub(crate) fn new(writes: u64) -> Self {
        let processors = std::thread::available_parallelism().unwrap_or(NonZero::<usize>::MIN);
        Self {
            throttle: Throttle::on(processors, writes),
            slice_began: Instant::now(),
            used: cpu_time(),
        }
    }

    /// Sleeps if a delay is due. Call it after each small step, with no lock held.
    pub(crate) fn pause_if_due(&mut self, writes: u64) {
        if self.slice_began.elapsed() >= SLICE {
            let before = std::mem::replace(&mut self.used, cpu_time());
            let worked = self.used.saturating_sub(before);
            std::thread::sleep(self.throttle.delay(worked, writes));
            self.slice_began = Instant::now();
        }
    }
}

fn cpu_time() -> Duration {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime);
    Duration::try_from(time).unwrap_or_default()
}
