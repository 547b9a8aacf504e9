//! Closed-loop load driver: a fixed number of clients, each with one request in flight.

mod quota;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::ensure;
use bytes::Bytes;
use hdrhistogram::Histogram;
use tokio::task::JoinSet;

use crate::client::{CallError, Connection, Rpc};
use crate::keys::mix;
use crate::reply::Outline;

pub(crate) use self::quota::{Budget, Quota};

/// Requests before the window get numbers from here on, so that the measured ones start at 0.
const WARMUP_NUMBERS: u64 = 1 << 40;
/// The maximum backoff after a rejection.
const BACKOFF_MAX: Duration = Duration::from_secs(1);

/// How a response's revision must relate to the last one that this client saw.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Order {
    /// A write: greater than the last.
    Greater,
    /// A linearizable read: not less than the last.
    NotLess,
    /// A serializable read, or a call without ordering guarantees: any revision.
    Any,
}

/// One kind of request: builds the `number`th request and checks its response.
pub(crate) trait Operation: Send + Sync + 'static {
    /// The call and its framed message.
    fn call(&self, number: u64) -> (Rpc, Bytes);

    /// What the revision of its reply must be.
    fn order(&self, number: u64) -> Order;

    /// Checks the response, apart from its revision.
    fn check(&self, number: u64, reply: &Outline) -> anyhow::Result<()>;

    /// Whether it deliberately overloads the server. Rejections and timeouts are then counted, and the client
    /// continues.
    fn is_overload(&self) -> bool {
        false
    }
}

/// The results of a closed loop.
#[derive(Debug)]
pub(crate) struct Outcome {
    /// Requests with a correct response.
    pub(crate) done: u64,
    /// Requests that failed.
    pub(crate) failed: u64,
    /// Requests that an overloaded server rejected.
    pub(crate) refused: u64,
    /// The successful writes.
    pub(crate) writes: u64,
    /// The first failure.
    pub(crate) error: Option<String>,
    /// Latencies in nanoseconds.
    pub(crate) latencies: Histogram<u64>,
}

impl Outcome {
    /// An empty outcome.
    pub(crate) fn empty() -> Self {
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

    /// All requests, whatever their result.
    pub(crate) fn tried(&self) -> u64 {
        self.done + self.failed + self.refused
    }

    /// Counts a success.
    pub(crate) fn record(&mut self, latency: Duration) {
        self.done += 1;
        let nanoseconds = u64::try_from(latency.as_nanos()).unwrap_or(u64::MAX);
        self.latencies.saturating_record(nanoseconds);
    }

    /// Counts a failure and keeps the first one's text.
    pub(crate) fn fail(&mut self, error: &CallError) {
        self.failed += 1;
        if self.error.is_none() {
            self.error = Some(error.to_string());
        }
    }
}

/// An outcome that many clients add to.
#[derive(Debug)]
pub(crate) struct SharedOutcome(Mutex<Outcome>);

impl SharedOutcome {
    /// An empty outcome.
    pub(crate) fn empty() -> Self {
        Self(Mutex::new(Outcome::empty()))
    }

    /// Locks the outcome. Do not hold the guard across an await.
    pub(crate) fn lock(&self) -> MutexGuard<'_, Outcome> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the outcome and resets it.
    pub(crate) fn take(&self) -> Outcome {
        std::mem::replace(&mut *self.lock(), Outcome::empty())
    }
}

/// State shared by the clients of one loop.
struct Shared<O> {
    operation: Arc<O>,
    totals: SharedOutcome,
}

/// One client of a loop.
struct Client {
    connection: Connection,
    last_revision: i64,
}

/// The clients of a resumable closed loop.
pub(crate) struct Clients<O> {
    shared: Arc<Shared<O>>,
    /// The clients that have not failed.
    clients: Vec<Client>,
}

impl<O: Operation> Clients<O> {
    /// Creates `clients` clients, spread over `pool`.
    pub(crate) fn new(pool: &[Connection], clients: usize, operation: &Arc<O>) -> Self {
        let client = |at| Client {
            connection: Connection::clone(&pool[at % pool.len()]),
            last_revision: 0,
        };
        Self {
            shared: Arc::new(Shared {
                operation: operation.clone(),
                totals: SharedOutcome::empty(),
            }),
            clients: (0..clients).map(client).collect(),
        }
    }

    /// Makes the next requests, until the budget is used up.
    pub(crate) async fn resume(&mut self, budget: Budget) {
        let made = self.shared.totals.lock().tried();
        self.run(&Arc::new(Quota::from(made, budget))).await;
    }

    /// Their accumulated outcome.
    pub(crate) fn outcome(self) -> Outcome {
        self.shared.totals.take()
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
pub(crate) async fn closed_loop<O: Operation>(
    pool: &[Connection],
    clients: usize,
    operation: &Arc<O>,
    budget: Budget,
) -> Outcome {
    closed_loop_of(pool, clients, operation, &Arc::new(Quota::new(budget))).await
}

/// Runs a closed loop before the window, to warm up connections, caches and stacks.
pub(crate) async fn warm_up<O: Operation>(
    pool: &[Connection],
    clients: usize,
    operation: &Arc<O>,
    total: u64,
) -> Outcome {
    let quota = Quota::from(WARMUP_NUMBERS, Budget::total(total));
    closed_loop_of(pool, clients, operation, &Arc::new(quota)).await
}

/// Runs a closed loop until `quota` is exhausted or ended.
pub(crate) async fn closed_loop_of<O: Operation>(
    pool: &[Connection],
    clients: usize,
    operation: &Arc<O>,
    quota: &Arc<Quota>,
) -> Outcome {
    let mut clients = Clients::new(pool, clients, operation);
    clients.run(quota).await;
    clients.outcome()
}

/// Returns the client unless it has failed.
async fn one_client<O: Operation>(
    shared: Arc<Shared<O>>,
    quota: Arc<Quota>,
    mut client: Client,
) -> Option<Client> {
    while let Some(number) = quota.take() {
        let (rpc, body) = shared.operation.call(number);
        let began = quota.due(number).await;
        let reply = client.connection.unary(rpc, body).await;
        let latency = began.elapsed();
        let order = shared.operation.order(number);
        let checked = reply.and_then(|reply| {
            check_revision(order, client.last_revision, reply.revision)
                .and_then(|()| shared.operation.check(number, &reply))
                .map_err(|error| CallError::Wrong(error.to_string()))?;
            Ok(reply.revision)
        });
        match checked {
            Ok(revision) => {
                client.last_revision = revision;
                let mut outcome = shared.totals.lock();
                outcome.record(latency);
                outcome.writes += u64::from(order == Order::Greater);
            }
            Err(error) if shared.operation.is_overload() && error.is_too_many_requests() => {
                shared.totals.lock().refused += 1;
                let part = mix(0, number) as f64 / u64::MAX as f64;
                tokio::time::sleep(BACKOFF_MAX.mul_f64(part)).await;
            }
            Err(error) if shared.operation.is_overload() && error.is_timeout() => {
                shared.totals.lock().failed += 1;
            }
            Err(error) => {
                shared.totals.lock().fail(&error);
                return None;
            }
        }
    }
    Some(client)
}

/// Revisions start at 1 and never go back for one client.
fn check_revision(order: Order, last: i64, now: i64) -> anyhow::Result<()> {
    let right = match order {
        Order::Greater => now > last,
        Order::NotLess => now >= last && now > 0,
        Order::Any => now > 0,
    };
    ensure!(right, "revision {now} after revision {last} ({order:?})");
    Ok(())
}

#[cfg(test)]
mod tests;
