//! Closed-loop load driver: a fixed number of clients, each with one request in flight.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use load::client::CallError;
use load::drive::{Budget, Outcome, Tally};
use tokio::task::JoinSet;

use crate::client::Connection;

/// Runs `work` with `clients` clients spread over `pool` until the budget is used up; it gets a connection, the
/// number of its request and what the client's last one left behind, and says how long the answer took. A client
/// stops at its first failure.
pub async fn closed_loop<W, F, S>(
    pool: &[Connection],
    clients: usize,
    budget: Budget,
    work: W,
) -> Outcome
where
    W: Fn(Connection, u64, S) -> F + Clone + Send + Sync + 'static,
    F: Future<Output = anyhow::Result<(Duration, S)>> + Send,
    S: Default + Send,
{
    let tally = Arc::new(Tally::empty());
    let next = Arc::new(AtomicU64::new(0));
    let began = Instant::now();
    let mut tasks = JoinSet::new();
    for client in 0..clients {
        let connection = pool[client % pool.len()].clone();
        let (tally, next, work) = (tally.clone(), next.clone(), work.clone());
        tasks.spawn(async move {
            let mut state = S::default();
            loop {
                if budget.time.is_some_and(|time| began.elapsed() >= time) {
                    return;
                }
                let number = next.fetch_add(1, Ordering::Relaxed);
                if budget.total.is_some_and(|total| number >= total) {
                    return;
                }
                match work(connection.clone(), number, state).await {
                    Ok((took, left)) => {
                        tally.lock().record(took);
                        state = left;
                    }
                    Err(error) => {
                        tally.lock().fail(&CallError::Wrong(format!("{error:#}")));
                        return;
                    }
                }
            }
        });
    }
    while tasks.join_next().await.is_some() {}
    tally.take()
}
