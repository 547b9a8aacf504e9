//! The seats and queues of one priority level: shuffle sharding and fair queuing, without clock or I/O.
//!
//! A flow is dealt a fixed hand of queues and joins the shortest, so a flood fills only its own hand. Each queue has a
//! virtual start time in seat-seconds, which grows with the work that its requests do; the earliest is served next.
//! Only queues with waiting or executing requests exist.

use std::collections::{BTreeMap, VecDeque};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use rand::SeedableRng as _;
use rand::rngs::StdRng;

/// The seconds that a request is charged when it starts. The charge is corrected when it ends.
pub(super) const ESTIMATED_SECONDS: f64 = 0.003;
/// Validation allows no larger hand, because dealing one may use only 60 bits.
const HAND_MAX: usize = 60;

/// What a level does with a request when its seats are taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Overflow {
    Exempt,
    Reject,
    Queue {
        queues: usize,
        hand: usize,
        length: usize,
    },
}

/// Identifies a request that was queued.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Ticket {
    queue: usize,
    id: u64,
}

pub(super) struct Waiter<T> {
    id: u64,
    pub(super) seats: usize,
    pub(super) request: T,
}

pub(super) struct Queue<T> {
    pub(super) waiting: VecDeque<Waiter<T>>,
    pub(super) executing: usize,
    pub(super) seats_in_use: usize,
    pub(super) start: f64,
}

impl<T> Queue<T> {
    pub(super) fn waiting_seats(&self) -> usize {
        self.waiting.iter().map(|waiter| waiter.seats).sum()
    }
}

/// The queues of a level. `T` is what a waiting request carries.
pub(super) struct Queues<T> {
    pub(super) overflow: Overflow,
    pub(super) limit: usize,
    pub(super) executing: usize,
    pub(super) seats_in_use: usize,
    pub(super) waiting_seats: usize,
    pub(super) active: BTreeMap<usize, Queue<T>>,
    /// The start time of a queue that becomes active.
    virtual_now: f64,
    next_id: u64,
}

impl<T> Queues<T> {
    pub(super) fn new(overflow: Overflow, limit: usize) -> Self {
        Self {
            overflow,
            limit,
            executing: 0,
            seats_in_use: 0,
            waiting_seats: 0,
            active: BTreeMap::new(),
            virtual_now: 0.0,
            next_id: 0,
        }
    }

    /// Starts a request at once if its seats are free and no request is queued.
    pub(super) fn try_start(&mut self, seats: usize) -> bool {
        let is_free = seats == 0 || (self.waiting_seats == 0 && self.fits(seats));
        if is_free {
            self.executing += 1;
            self.seats_in_use += seats;
        }
        is_free
    }

    /// Queues a request of a flow. The error is the reason of its rejection.
    pub(super) fn enqueue(
        &mut self,
        flow: (&str, &str),
        seats: usize,
        request: impl FnOnce() -> T,
    ) -> Result<Ticket, &'static str> {
        let Overflow::Queue {
            queues,
            hand,
            length,
        } = self.overflow
        else {
            return Err("concurrency-limit");
        };
        let backlog = |index: &usize| self.active.get(index).map_or(0, Queue::waiting_seats);
        let index = deal(flow, queues, hand).min_by_key(backlog).unwrap_or(0);
        if self.active.get(&index).map_or(0, |it| it.waiting.len()) >= length {
            return Err("queue-full");
        }
        let queue = self.active.entry(index).or_insert_with(|| Queue {
            waiting: VecDeque::new(),
            executing: 0,
            seats_in_use: 0,
            start: self.virtual_now,
        });
        self.next_id += 1;
        let (id, request) = (self.next_id, request());
        queue.waiting.push_back(Waiter { id, seats, request });
        self.waiting_seats += seats;
        Ok(Ticket { queue: index, id })
    }

    /// Starts the request whose turn it is, if its seats are free.
    pub(super) fn dispatch(&mut self) -> Option<T> {
        let heads = self.active.iter().filter_map(|(index, queue)| {
            let head = queue.waiting.front()?;
            Some((queue.start, head.id, head.seats, *index))
        });
        let (_, _, seats, index) = heads.min_by(|a, b| a.0.total_cmp(&b.0).then(a.1.cmp(&b.1)))?;
        if !self.fits(seats) {
            return None;
        }
        let queue = self.active.get_mut(&index)?;
        self.virtual_now = self.virtual_now.max(queue.start);
        queue.start += seats as f64 * ESTIMATED_SECONDS;
        queue.executing += 1;
        queue.seats_in_use += seats;
        self.executing += 1;
        self.seats_in_use += seats;
        self.waiting_seats -= seats;
        queue.waiting.pop_front().map(|waiter| waiter.request)
    }

    /// Removes a request from its queue. Returns false if it has been dispatched, and so must be finished.
    pub(super) fn cancel(&mut self, ticket: Ticket) -> bool {
        let waiter = self.active.get_mut(&ticket.queue).and_then(|queue| {
            let at = queue.waiting.iter().position(|it| it.id == ticket.id)?;
            queue.waiting.remove(at)
        });
        self.waiting_seats -= waiter.as_ref().map_or(0, |waiter| waiter.seats);
        self.retire_if_idle(ticket.queue);
        waiter.is_some()
    }

    /// Frees the seats of a request that executed for `seconds`.
    pub(super) fn finish(&mut self, ticket: Option<Ticket>, seats: usize, seconds: f64) {
        self.executing -= 1;
        self.seats_in_use -= seats;
        let Some(ticket) = ticket else { return };
        let active = self.active.len();
        if let Some(queue) = self.active.get_mut(&ticket.queue) {
            queue.executing -= 1;
            queue.seats_in_use -= seats;
            queue.start += seats as f64 * (seconds - ESTIMATED_SECONDS);
            // Otherwise a succession of short-lived queues would always be ahead of a busy one.
            self.virtual_now += seats as f64 * seconds / active as f64;
        }
        self.retire_if_idle(ticket.queue);
    }

    fn retire_if_idle(&mut self, index: usize) {
        let is_idle = |queue: &Queue<T>| queue.executing == 0 && queue.waiting.is_empty();
        if self.active.get(&index).is_some_and(is_idle) {
            self.active.remove(&index);
        }
    }

    /// A request that is wider than the limit runs alone, but a queuing level without seats runs nothing.
    fn fits(&self, seats: usize) -> bool {
        match self.overflow {
            Overflow::Exempt => true,
            Overflow::Queue { .. } if self.limit == 0 => false,
            _ => self.seats_in_use == 0 || self.seats_in_use + seats <= self.limit,
        }
    }
}

/// Returns a flow's hand: distinct queue indexes that depend only on the flow.
fn deal(flow: (&str, &str), queues: usize, hand: usize) -> impl Iterator<Item = usize> + use<> {
    let mut hasher = DefaultHasher::new();
    flow.hash(&mut hasher);
    let mut random = StdRng::seed_from_u64(hasher.finish());
    rand::seq::index::sample(&mut random, queues, hand.min(queues).min(HAND_MAX)).into_iter()
}
