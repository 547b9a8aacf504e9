//! How the store's own long work gives way to clients: removing history, hashing, making and sending a backup.
//!
//! Such work goes slice by slice. A slice is followed by a rest if clients have written since the slice before, so
//! a member that has nothing else to do loses no time, and a busy one takes a known multiple. A low priority would
//! promise neither: it starves beside other programs, and with it whoever waits for a lock that the work holds.

#[cfg(test)]
mod tests;

use std::num::NonZero;
use std::time::{Duration, Instant};

/// Work on a thread of its own takes one of so many parts of all processors.
const MACHINE_PARTS: u32 = 8;
/// Work that holds up all commands takes one of so many parts of the time.
const TIME_PARTS: u32 = 5;
/// How long a thread works between two looks at the clients.
const SLICE: Duration = Duration::from_micros(500);
/// A slice that would earn more than this has waited rather than worked: for a disk, a client or a processor.
const DELAY_MAX: Duration = Duration::from_millis(10);

/// Decides on rests. Wherever it is told of `writes`, that is any count that changes when clients write.
#[derive(Debug)]
pub(crate) struct Throttle {
    /// Work takes one of so many parts of the time.
    parts: u32,
    writes: u64,
}

impl Throttle {
    /// For work between two commands.
    pub(crate) fn between_commands(writes: u64) -> Self {
        let parts = TIME_PARTS;
        Self { parts, writes }
    }

    /// For one thread of a machine with so many processors.
    fn on(processors: NonZero<usize>, writes: u64) -> Self {
        let processors = u32::try_from(processors.get()).unwrap_or(u32::MAX);
        let parts = MACHINE_PARTS.div_ceil(processors);
        Self { parts, writes }
    }

    /// How long to rest after a slice that took `worked`.
    pub(crate) fn delay(&mut self, worked: Duration, writes: u64) -> Duration {
        match std::mem::replace(&mut self.writes, writes) == writes {
            true => Duration::ZERO,
            false => (worked * (self.parts - 1)).min(DELAY_MAX),
        }
    }
}

/// Keeps the thread that has it to a [`Throttle`].
#[derive(Debug)]
pub(crate) struct ThreadThrottle {
    throttle: Throttle,
    slice_began: Instant,
}

impl ThreadThrottle {
    /// The work begins.
    pub(crate) fn new(writes: u64) -> Self {
        let processors = std::thread::available_parallelism().unwrap_or(NonZero::<usize>::MIN);
        Self {
            throttle: Throttle::on(processors, writes),
            slice_began: Instant::now(),
        }
    }

    /// Sleeps if a rest is due. To be called after each small step, with no lock held.
    pub(crate) fn pause_if_due(&mut self, writes: u64) {
        let worked = self.slice_began.elapsed();
        if worked >= SLICE {
            std::thread::sleep(self.throttle.delay(worked, writes));
            self.slice_began = Instant::now();
        }
    }
}
