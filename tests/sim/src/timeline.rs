//! The simulated clock and its event queue, whose order depends only on the seed.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// Microseconds since the run began.
pub(crate) type Time = u64;
/// A millisecond.
pub(crate) const MS: Time = 1_000;
/// A second.
pub(crate) const SECOND: Time = 1_000_000;

/// Scheduled events. Those with the same time run in insertion order.
#[derive(Debug)]
pub(crate) struct Timeline<T> {
    now: Time,
    entered: u64,
    heap: BinaryHeap<Reverse<Slot<T>>>,
}

#[derive(Debug)]
struct Slot<T> {
    at: Time,
    entered: u64,
    what: T,
}

impl<T> PartialEq for Slot<T> {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl<T> Eq for Slot<T> {}

impl<T> PartialOrd for Slot<T> {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl<T> Ord for Slot<T> {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        (self.at, self.entered).cmp(&(other.at, other.entered))
    }
}

impl<T> Default for Timeline<T> {
    fn default() -> Self {
        Self {
            now: 0,
            entered: 0,
            heap: BinaryHeap::new(),
        }
    }
}

impl<T> Timeline<T> {
    /// The current time.
    pub(crate) fn now(&self) -> Time {
        self.now
    }

    /// Schedules an event after `delay`.
    pub(crate) fn after(&mut self, delay: Time, what: T) {
        self.entered += 1;
        self.heap.push(Reverse(Slot {
            at: self.now + delay,
            entered: self.entered,
            what,
        }));
    }

    /// Pops the next event and advances the clock to it.
    pub(crate) fn take(&mut self) -> Option<T> {
        let Reverse(slot) = self.heap.pop()?;
        self.now = slot.at;
        Some(slot.what)
    }
}
