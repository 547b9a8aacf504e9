//! Closed-loop load driver: a fixed number of clients, each with one request in flight.

mod quota;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use bytes::Bytes;
use hdrhistogram::Histogram;
use tokio::task::JoinSet;

use crate::client::{CallError, Connection, Rpc};
use crate::keys::mix;
use crate::reply::Outline;

pub use self::quota::{Budget, Quota};

/// Requests before the window get numbers from here on, so that the measured ones start at 0.
const WARMUP_NUMBERS: u64 = 1 << 40;
/// A client that was refused asks again within this time.
const BACKOFF_MAX: Duration = Duration::from_secs(1);

/// What a reply has to say about the revision, given the last one this client saw.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    /// A write: greater than the last.
    Greater,
    /// A linearizable read: not less than the last.
    NotLess,
    /// A serializable read or a call that says nothing of order: any revision.
    Any,
}

/// One kind of request: what the `number`th looks like and what its reply must hold.
pub trait Operation: Send + Sync + 'static {
    /// The call and its framed message.
    fn call(&self, number: u64) -> (Rpc, Bytes);

    /// What the revision of its reply must be.
    fn order(&self, number: u64) -> Order;

    /// Whether the reply is right, apart from its revision; the text says what is wrong.
    fn check(&self, number: u64, reply: &Outline) -> Result<(), String>;

    /// Whether more of it is asked than a server can do: then refusals and timeouts are counted, and the client goes on.
    fn is_overload(&self) -> bool {
        false
    }
}

/// What a loop did.
#[derive(Debug)]
pub struct Outcome {
    /// Requests answered rightly.
    pub done: u64,
    /// Requests that failed.
    pub failed: u64,
    /// Requests of an overload that were turned away as too many.
    pub refused: u64,
    /// Of those done, the writes.
    pub writes: u64,
    /// The first failure.
    pub error: Option<String>,
    /// Latencies in nanoseconds.
    pub latencies: Histogram<u64>,
}

impl Outcome {
    /// Nothing done yet.
    pub fn empty() -> Self {
        Self {
            done: 0,
            failed: 0,
            refused: 0,
            writes: 0,
            error: None,
            latencies: Histogram::new_with_bounds(1_000, 600_000_000_000, 3)
                .expect("1 us to 10 min with three digits is a valid range"),
        }
    }

    /// Requests that were made, whatever came of them.
    pub fn tried(&self) -> u64 {
        self.done + self.failed + self.refused
    }

    /// Counts a success.
    pub fn record(&mut self, latency: Duration) {
        self.done += 1;
        let nanoseconds = u64::try_from(latency.as_nanos()).unwrap_or(u64::MAX);
        self.latencies.saturating_record(nanoseconds);
    }

    /// Counts a failure and keeps the first one's text.
    pub fn fail(&mut self, error: &CallError) {
        self.failed += 1;
        if self.error.is_none() {
            self.error = Some(error.to_string());
        }
    }
}

/// An outcome that many clients add to.
#[derive(Debug)]
pub struct Tally(Mutex<Outcome>);

impl Tally {
    /// Nothing done yet.
    pub fn empty() -> Self {
        Self(Mutex::new(Outcome::empty()))
    }

    /// The outcome so far, to add to; not to be held while waiting for anything.
    pub fn lock(&self) -> MutexGuard<'_, Outcome> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The outcome so far, which then starts anew.
    pub fn take(&self) -> Outcome {
        std::mem::replace(&mut *self.lock(), Outcome::empty())
    }
}

/// What the clients of one loop share.
struct Shared<O> {
    operation: Arc<O>,
    tally: Tally,
}

/// One client of a loop.
struct Client {
    connection: Connection,
    last_revision: i64,
}

/// The clients of a loop that can stop and go on.
pub struct Clients<O> {
    shared: Arc<Shared<O>>,
    /// Those that have not failed.
    clients: Vec<Client>,
}

impl<O: Operation> Clients<O> {
    /// So many, spread over `pool`.
    pub fn new(pool: &[Connection], clients: usize, operation: &Arc<O>) -> Self {
        let client = |at| Client {
            connection: Connection::clone(&pool[at % pool.len()]),
            last_revision: 0,
        };
        Self {
            shared: Arc::new(Shared {
                operation: operation.clone(),
                tally: Tally::empty(),
            }),
            clients: (0..clients).map(client).collect(),
        }
    }

    /// Makes the next requests, until the budget is used up.
    pub async fn go_on(&mut self, budget: Budget) {
        let made = self.shared.tally.lock().tried();
        self.run(&Arc::new(Quota::from(made, budget))).await;
    }

    /// What they have done.
    pub fn outcome(self) -> Outcome {
        self.shared.tally.take()
    }

    async fn run(&mut self, quota: &Arc<Quota>) {
        let mut tasks = JoinSet::new();
        for client in self.clients.drain(..) {
            tasks.spawn(one_client(self.shared.clone(), quota.clone(), client));
        }
        while let Some(ended) = tasks.join_next().await {
            self.clients.extend(ended.ok().flatten());
        }
    }
}

/// Runs `operation` with `clients` clients spread over `pool` until the budget is used up. A
/// client stops at its first failure: what follows from a broken server is not worth counting.
pub async fn closed_loop<O: Operation>(
    pool: &[Connection],
    clients: usize,
    operation: &Arc<O>,
    budget: Budget,
) -> Outcome {
    closed_loop_of(pool, clients, operation, &Arc::new(Quota::new(budget))).await
}

/// The same before the window: connections, caches and stacks grow to size.
pub async fn warm_up<O: Operation>(
    pool: &[Connection],
    clients: usize,
    operation: &Arc<O>,
    total: u64,
) -> Outcome {
    let quota = Quota::from(WARMUP_NUMBERS, Budget::total(total));
    closed_loop_of(pool, clients, operation, &Arc::new(quota)).await
}

/// The same for as long as `quota` gives numbers, which somebody else can end.
pub async fn closed_loop_of<O: Operation>(
    pool: &[Connection],
    clients: usize,
    operation: &Arc<O>,
    quota: &Arc<Quota>,
) -> Outcome {
    let mut clients = Clients::new(pool, clients, operation);
    clients.run(quota).await;
    clients.outcome()
}

/// Gives the client back unless it has failed.
async fn one_client<O: Operation>(
    shared: Arc<Shared<O>>,
    quota: Arc<Quota>,
    mut client: Client,
) -> Option<Client> {
    while let Some(number) = quota.take() {
        let (rpc, body) = shared.operation.call(number);
        let began = Instant::now();
        let reply = client.connection.unary(rpc, body).await;
        let latency = began.elapsed();
        let order = shared.operation.order(number);
        let checked = reply.and_then(|reply| {
            check_revision(order, client.last_revision, reply.revision)
                .and_then(|()| shared.operation.check(number, &reply))
                .map_err(CallError::Wrong)?;
            Ok(reply.revision)
        });
        match checked {
            Ok(revision) => {
                client.last_revision = revision;
                let mut outcome = shared.tally.lock();
                outcome.record(latency);
                outcome.writes += u64::from(order == Order::Greater);
            }
            Err(error) if shared.operation.is_overload() && error.is_too_many_requests() => {
                shared.tally.lock().refused += 1;
                let part = mix(0, number) as f64 / u64::MAX as f64;
                tokio::time::sleep(BACKOFF_MAX.mul_f64(part)).await;
            }
            Err(error) if shared.operation.is_overload() && error.is_timeout() => {
                shared.tally.lock().failed += 1;
            }
            Err(error) => {
                shared.tally.lock().fail(&error);
                return None;
            }
        }
    }
    Some(client)
}

/// Revisions start at 1 and never go back for one client.
fn check_revision(order: Order, last: i64, now: i64) -> Result<(), String> {
    let right = match order {
        Order::Greater => now > last,
        Order::NotLess => now >= last && now > 0,
        Order::Any => now > 0,
    };
    if right {
        return Ok(());
    }
    Err(format!("revision {now} after revision {last} ({order:?})"))
}

#[cfg(test)]
mod tests;
