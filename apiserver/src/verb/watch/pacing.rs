//! Batches the events of a busy watch. Waking a watcher for each one costs more than encoding and decoding it.

use std::sync::LazyLock;
use std::time::Duration;

use tokio::time::Instant;

/// A watch is busy while it has this many events in each window.
const BUSY_EVENTS: usize = 32;
const WINDOW: Duration = Duration::from_millis(100);
/// How long a busy watch lets events accumulate.
const DELAY: Duration = Duration::from_millis(10);
/// Every node watches all EndpointSlices. With this many watchers, their batches are spaced so that the total rate of
/// writes stays the same, up to the default `minSyncPeriod` of kube-proxy.
const MIN_FAN_OUT: u32 = 32;
const DELAY_PER_WATCHER: Duration = Duration::from_millis(2);
const MAX_DELAY: Duration = Duration::from_secs(1);
/// See [`align`].
const TICK: Duration = Duration::from_millis(100);

/// Rounds the end of a watch up to a tick that all share, so that an idle server wakes once for many renewals.
pub(super) fn align(end: Instant) -> Instant {
    static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);
    let past_tick = (end - *ORIGIN).as_nanos() % TICK.as_nanos();
    end + (TICK - Duration::from_nanos(past_tick as u64))
}

#[derive(Debug, Default)]
pub(super) struct Pacer {
    /// When the current window began.
    since: Option<Instant>,
    events: usize,
    /// The events of the window before, if that ended recently.
    previous: usize,
    /// Whether the last batch had all pending events.
    has_caught_up: bool,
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
        self.has_caught_up = !is_behind;
    }

    /// How long to wait before the next batch, once after each recorded one. `fan_out` is the number of watchers, if
    /// this is a node's watch of EndpointSlices.
    pub(super) fn delay(&mut self, fan_out: Option<usize>) -> Option<Duration> {
        if !std::mem::take(&mut self.has_caught_up) {
            return None;
        }
        match fan_out.map(|it| u32::try_from(it).unwrap_or(u32::MAX)) {
            // Jittered, so that the nodes' batches do not all fall due at once.
            Some(watchers @ MIN_FAN_OUT..) => Some(
                MAX_DELAY
                    .min(DELAY_PER_WATCHER * watchers)
                    .mul_f64(rand::random_range(0.5..1.0)),
            ),
            _ => (self.events.max(self.previous) >= BUSY_EVENTS).then_some(DELAY),
        }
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
            let waits = pacer.delay(None).is_some();
            assert_eq!(pacer.delay(None), None);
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

    #[test]
    fn the_delay_of_a_node_grows_with_the_cluster_up_to_a_second() {
        let millis = |watchers, is_behind| {
            let mut pacer = Pacer::default();
            assert_eq!(pacer.delay(Some(watchers)), None);
            pacer.record(1, is_behind, Instant::now());
            pacer.delay(Some(watchers)).map(|it| it.as_millis())
        };
        assert_eq!(millis(31, false), None);
        assert!(matches!(millis(100, false), Some(100..=200)));
        assert!(matches!(millis(5000, false), Some(500..=1000)));
        assert_eq!(millis(5000, true), None);
    }

    #[test]
    fn watches_that_end_within_one_tick_end_together_and_never_early() {
        let tick = align(Instant::now() + Duration::from_secs(3600));
        assert_eq!(align(tick + TICK / 4), tick + TICK);
        assert_eq!(align(tick + TICK / 2), tick + TICK);
    }
}
