//! Batches the events of a busy watch. Waking a watcher for each one costs more than encoding and decoding it.

use std::time::Duration;

use tokio::time::Instant;

/// A watch is busy while it has this many events in each window.
const BUSY_EVENTS: usize = 32;
const WINDOW: Duration = Duration::from_millis(100);
/// How long a busy watch lets events accumulate.
const DELAY: Duration = Duration::from_millis(10);

#[derive(Debug, Default)]
pub(super) struct Pacer {
    /// When the current window began.
    since: Option<Instant>,
    events: usize,
    /// The events of the window before, if that ended recently.
    previous: usize,
    should_wait: bool,
}

impl Pacer {
    /// Records a batch. A watcher that `is_behind` has more events waiting, and is never delayed.
    pub(super) fn record(&mut self, events: usize, is_behind: bool, now: Instant) {
        let elapsed = now - *self.since.get_or_insert(now);
        if elapsed >= WINDOW {
            self.previous = if elapsed < 2 * WINDOW { self.events } else { 0 };
            (self.since, self.events) = (Some(now), 0);
        }
        self.events += events;
        self.should_wait = !is_behind && self.events.max(self.previous) >= BUSY_EVENTS;
    }

    /// How long to wait before the next batch, once after each recorded one.
    pub(super) fn delay(&mut self) -> Option<Duration> {
        std::mem::take(&mut self.should_wait).then_some(DELAY)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_busy_watch_that_has_caught_up_waits() {
        let (mut pacer, start) = (Pacer::default(), Instant::now());
        let mut waits = |events, is_behind, windows: u32| {
            pacer.record(events, is_behind, start + WINDOW * windows);
            let waits = pacer.delay().is_some();
            assert_eq!(pacer.delay(), None);
            waits
        };
        assert!(!waits(BUSY_EVENTS - 1, false, 0));
        assert!(waits(1, false, 0));
        assert!(!waits(1, true, 0));
        assert!(waits(1, false, 1));
        assert!(!waits(1, false, 2));
        assert!(waits(BUSY_EVENTS, false, 2));
        assert!(!waits(1, false, 9));
    }
}
