//! ReadIndex batching for linearizable reads (Raft §6.4): one quorum round confirms all reads that arrived before it
//! started.
//!
//! Only one round is in flight at a time, so under load many reads share it. The next round then waits briefly for
//! more, because a round costs more than a read. A round that takes too long is followed by another, but its late
//! response still counts: on a slow link every response is late.

use crate::outcome::ReadWaiter;

/// After a batch of this many reads, the next request waits to collect more.
const MANY: usize = 16;

/// Reads that wait for a ReadIndex round, and the round in flight.
pub(super) struct Reads {
    /// A request context prefix that is unique to this member and this start.
    origin: [u8; 16],
    /// Reads that arrived since the last request.
    waiting: Vec<ReadWaiter>,
    /// The rounds that reads wait for, oldest first.
    pending: Vec<ReadIndexRequest>,
    /// Ticks since the last round started.
    ticks: usize,
    request_count: u64,
    /// Whether the last request served many reads.
    is_busy: bool,
    /// Ticks after which an unconfirmed request is retried.
    retry_ticks: usize,
}

struct ReadIndexRequest {
    number: u64,
    waiters: Vec<ReadWaiter>,
}

impl Reads {
    /// `nonce` differs for each start, so that a response from before a restart cannot confirm a later request.
    pub(super) fn new(id: u64, nonce: u64, retry_ticks: usize) -> Self {
        let mut origin = [0; 16];
        origin[..8].copy_from_slice(&id.to_le_bytes());
        origin[8..].copy_from_slice(&nonce.to_le_bytes());
        Self {
            origin,
            waiting: Vec::new(),
            pending: Vec::new(),
            ticks: 0,
            request_count: 0,
            is_busy: false,
            retry_ticks,
        }
    }

    pub(super) fn add(&mut self, waiter: ReadWaiter) {
        self.waiting.push(waiter);
    }

    /// Returns the context of the next ReadIndex request, if one is due.
    pub(super) fn next_request(&mut self) -> Option<Vec<u8>> {
        let is_due = match self.pending.is_empty() {
            true => !self.waiting.is_empty() && !self.is_busy,
            false => self.ticks >= self.retry_ticks,
        };
        if !is_due {
            return None;
        }
        self.request_count += 1;
        self.ticks = 0;
        if !self.waiting.is_empty() {
            self.pending.push(ReadIndexRequest {
                number: self.request_count,
                waiters: std::mem::take(&mut self.waiting),
            });
        }
        Some([&self.origin[..], &self.request_count.to_le_bytes()].concat())
    }

    /// The reads that a response confirms: those of its round and of all earlier ones.
    pub(super) fn confirmed(&mut self, next_request: &[u8]) -> Option<Vec<ReadWaiter>> {
        let number = next_request.strip_prefix(&self.origin)?.try_into().ok()?;
        let number = u64::from_le_bytes(number);
        let rounds = self.pending.partition_point(|round| round.number <= number);
        let waiters = self.pending.drain(..rounds).map(|round| round.waiters);
        let waiters = waiters.reduce(|mut all, more| {
            all.extend(more);
            all
        })?;
        self.is_busy = waiters.len() >= MANY;
        Some(waiters)
    }

    /// The number of unconfirmed reads.
    pub(super) fn in_flight(&self) -> usize {
        let pending = self.pending.iter().map(|round| round.waiters.len());
        self.waiting.len() + pending.sum::<usize>()
    }

    /// Whether a request is in flight.
    pub(super) fn is_pending(&self) -> bool {
        !self.pending.is_empty()
    }

    /// Whether reads are being held for batching.
    pub(super) fn is_gathering(&self) -> bool {
        self.is_busy && self.pending.is_empty() && !self.waiting.is_empty()
    }

    /// Ends the batching delay.
    pub(super) fn gathered(&mut self) {
        self.is_busy = false;
    }

    /// Advances one tick, and drops the reads whose waiters have given up.
    pub(super) fn tick(&mut self) {
        self.gathered();
        self.waiting.retain(|waiter| !waiter.is_closed());
        self.ticks += 1;
        self.pending.retain_mut(|round| {
            round.waiters.retain(|waiter| !waiter.is_closed());
            !round.waiters.is_empty()
        });
    }

    /// Retries the request, which may be lost or addressed to a former leader.
    pub(super) fn retry(&mut self) {
        let pending = self.pending.drain(..).flat_map(|round| round.waiters);
        self.waiting.splice(..0, pending);
    }
}
