//! A priority level in effect: admits requests to its seats, lets them wait, or rejects them.

use std::time::{Duration, Instant};

use jiff::Timestamp;
use parking_lot::Mutex;
use serde_json::Value;
use tokio::sync::oneshot;

use super::borrowing::{Claim, Demand};
use super::metrics::Series;
use super::queues::{Overflow, Queues, Ticket};
use crate::authn::User;
use crate::chain::info::Info;

/// The longest `Retry-After`, in seconds.
const RETRY_AFTER_MAX: u32 = 32;

pub(super) struct Level {
    pub(super) name: String,
    pub(super) state: Mutex<State>,
}

pub(super) struct State {
    pub(super) queues: Queues<Waiting>,
    pub(super) counts: Counts,
    claim: Claim,
    demand: Demand,
    /// The most seats that one request takes.
    widest: usize,
    backoff: Backoff,
}

#[derive(Default)]
pub(super) struct Counts {
    pub(super) dispatched: u64,
    pub(super) rejected: u64,
    pub(super) timed_out: u64,
    pub(super) cancelled: u64,
}

/// A request in a queue.
pub(super) struct Waiting {
    wake: oneshot::Sender<()>,
    pub(super) schema: String,
    pub(super) flow: String,
    pub(super) user: String,
    pub(super) info: Info,
    pub(super) arrived: Timestamp,
}

/// A request that needs seats.
#[derive(Clone, Copy)]
pub(crate) struct Arrival<'a> {
    pub(crate) user: &'a User,
    pub(crate) info: &'a Info,
    /// Its estimated width; 0 if it is not limited.
    pub(crate) seats: usize,
    /// How long it may wait in a queue.
    pub(crate) max_wait: Duration,
}

/// A request's seats, or its place in a queue. Dropping it gives them up.
pub(crate) struct Seats<'a> {
    level: &'a Level,
    series: &'a Series,
    count: usize,
    ticket: Option<Ticket>,
    is_watch: bool,
    phase: Phase,
    /// When the phase began.
    since: Instant,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Waiting,
    TimedOut,
    Executing,
}

impl Level {
    pub(super) fn new(name: &str) -> Self {
        let now = Instant::now();
        let state = State {
            queues: Queues::new(Overflow::Reject, 0),
            counts: Counts::default(),
            claim: Claim::default(),
            demand: Demand::new(now),
            widest: 1,
            backoff: Backoff::new(now),
        };
        Self {
            name: name.to_owned(),
            state: Mutex::new(state),
        }
    }

    /// Applies a PriorityLevelConfiguration, on a server whose levels share `seats` and have `all_shares` together.
    pub(super) fn configure(&self, object: &Value, seats: usize, all_shares: usize) {
        let (spec, queuing) = (spec(object), &spec(object)["limitResponse"]["queuing"]);
        let overflow = match queuing.is_object() {
            _ if object["spec"]["type"] == "Exempt" => Overflow::Exempt,
            true => Overflow::Queue {
                queues: number(&queuing["queues"]).max(1),
                hand: number(&queuing["handSize"]).max(1),
                length: number(&queuing["queueLengthLimit"]).max(1),
            },
            false => Overflow::Reject,
        };
        let nominal = seats.saturating_mul(shares(object));
        let nominal = nominal.div_ceil(all_shares.max(1));
        let percent =
            |value: &Value| nominal.saturating_mul(number(value)).saturating_add(50) / 100;
        let borrowable = spec.get("borrowingLimitPercent").map_or(seats, percent);
        let mut state = self.state.lock();
        state.queues.overflow = overflow;
        state.claim = Claim {
            is_exempt: overflow == Overflow::Exempt,
            lower: nominal.saturating_sub(percent(&spec["lendablePercent"])),
            nominal,
            upper: nominal.saturating_add(borrowable),
            ..state.claim
        };
        // One flow's hand of wide requests must not take all seats.
        state.widest = match overflow {
            Overflow::Queue { hand, .. } => (nominal * 15).div_ceil(100).min(nominal / hand).max(1),
            _ => usize::MAX,
        };
    }

    pub(super) fn claim(&self) -> Claim {
        self.state.lock().claim
    }

    pub(super) fn end_period(&self, now: Instant) {
        let state = &mut *self.state.lock();
        state.demand.end_period(now, &mut state.claim);
    }

    pub(super) fn set_limit(&self, limit: usize) {
        let mut state = self.state.lock();
        state.queues.limit = limit;
        state.settle(Instant::now());
    }

    /// Waits for a request's seats. `flow` is its schema and distinguisher, and the error its `Retry-After`.
    pub(super) async fn admit<'a>(
        &'a self,
        flow: (&str, &str),
        series: &'a Series,
        arrival: Arrival<'_>,
    ) -> Result<Seats<'a>, u32> {
        let (mut seats, woken) = self.arrive(flow, series, arrival)?;
        let mut waited = Duration::ZERO;
        if let Some(woken) = woken {
            let outcome = tokio::time::timeout(arrival.max_wait, woken).await;
            let now = Instant::now();
            if outcome.is_err() {
                seats.phase = Phase::TimedOut;
                return Err(self.state.lock().backoff.rejected(now));
            }
            series.left_queue(seats.count);
            waited = now - std::mem::replace(&mut seats.since, now);
        }
        seats.phase = Phase::Executing;
        series.started(seats.count, waited);
        Ok(seats)
    }

    /// Starts, queues or rejects a request. One that is queued gets a signal for when it is dispatched.
    fn arrive<'a>(
        &'a self,
        flow: (&str, &str),
        series: &'a Series,
        arrival: Arrival<'_>,
    ) -> Result<(Seats<'a>, Option<oneshot::Receiver<()>>), u32> {
        let now = Instant::now();
        let mut state = self.state.lock();
        let count = arrival.seats.min(state.widest);
        let (mut ticket, mut woken) = (None, None);
        if state.queues.try_start(count) {
            state.counts.dispatched += 1;
        } else {
            let (wake, receiver) = oneshot::channel();
            let waiting = || Waiting {
                wake,
                schema: flow.0.to_owned(),
                flow: flow.1.to_owned(),
                user: arrival.user.name.clone(),
                info: arrival.info.clone(),
                arrived: Timestamp::now(),
            };
            match state.queues.enqueue(flow, count, waiting) {
                Ok(queued) => (ticket, woken) = (Some(queued), Some(receiver)),
                Err(reason) => {
                    state.counts.rejected += 1;
                    series.rejected(reason);
                    return Err(state.backoff.rejected(now));
                }
            }
            series.queued(count);
        }
        state.settle(now);
        let seats = Seats {
            level: self,
            series,
            count,
            ticket,
            is_watch: arrival.info.verb == "watch",
            phase: Phase::Waiting,
            since: now,
        };
        Ok((seats, woken))
    }
}

impl State {
    /// Dispatches the requests that fit, and records the demand.
    fn settle(&mut self, now: Instant) {
        while let Some(waiting) = self.queues.dispatch() {
            self.counts.dispatched += 1;
            // A request that has just given up frees its seats when it is dropped.
            let _ = waiting.wake.send(());
        }
        let seats = self.queues.seats_in_use + self.queues.waiting_seats;
        self.demand.set(seats, now);
    }
}

impl Drop for Seats<'_> {
    fn drop(&mut self) {
        let now = Instant::now();
        let elapsed = now - self.since;
        let mut state = self.level.state.lock();
        if self.phase == Phase::Executing {
            let seconds = elapsed.as_secs_f64();
            state.queues.finish(self.ticket, self.count, seconds);
            self.series.finished(self.count, seconds, self.is_watch);
        } else {
            if !self.ticket.is_some_and(|it| state.queues.cancel(it)) {
                state.queues.finish(self.ticket, self.count, 0.0);
            }
            state.counts.rejected += 1;
            let (count, reason) = match self.phase {
                Phase::TimedOut => (&mut state.counts.timed_out, "time-out"),
                _ => (&mut state.counts.cancelled, "cancelled"),
            };
            *count += 1;
            self.series.gave_up(self.count, elapsed, reason);
        }
        state.settle(now);
    }
}

/// The `Retry-After` of a level. It doubles while clients are rejected three times a second, and halves while they
/// are rejected less than once.
pub(super) struct Backoff {
    seconds: u32,
    since: Instant,
    rejections: u64,
}

impl Backoff {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            seconds: 1,
            since: now,
            rejections: 0,
        }
    }

    /// Counts a rejection, and returns its `Retry-After`.
    pub(super) fn rejected(&mut self, now: Instant) -> u32 {
        let elapsed = now.saturating_duration_since(self.since).as_secs();
        let windows = elapsed / u64::from(self.seconds);
        if windows > 0 {
            self.seconds = match self.rejections / elapsed {
                0 => (self.seconds >> windows.min(8)).max(1),
                1 | 2 => self.seconds,
                _ => (self.seconds * 2).min(RETRY_AFTER_MAX),
            };
            (self.since, self.rejections) = (now, 0);
        }
        self.rejections += 1;
        self.seconds
    }
}

/// Returns the `nominalConcurrencyShares` of a PriorityLevelConfiguration.
pub(super) fn shares(level: &Value) -> usize {
    number(&spec(level)["nominalConcurrencyShares"])
}

fn spec(level: &Value) -> &Value {
    match level["spec"]["type"].as_str() {
        Some("Exempt") => &level["spec"]["exempt"],
        _ => &level["spec"]["limited"],
    }
}

fn number(value: &Value) -> usize {
    let number = value.as_u64().and_then(|it| usize::try_from(it).ok());
    number.unwrap_or(0)
}
