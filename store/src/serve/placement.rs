//! Moves connections to [dedicated runtimes](crate::threads): writers under high load, and peers' log entry streams. A
//! moved connection stays there.
//!
//! ```text
//! accept ─► main runtime  ──a write under load──► writers' threads
//!           │                                     (all requests of these connections)
//!           └──a peer's stream of log entries───► log entry thread
//! ```

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::task::Poll;

use tokio::task::JoinSet;

use crate::threads::Threads;

/// With more requests in flight than this, writing connections move to the writers' runtime.
const BUSY_IN_FLIGHT: usize = 64;

/// The write RPCs, which benefit from group commit.
const WRITES: [&str; 3] = [
    "/etcdserverpb.KV/Put",
    "/etcdserverpb.KV/DeleteRange",
    "/etcdserverpb.KV/Txn",
];

/// Runs a connection to completion, on the runtime that `placement` selects.
pub(super) async fn run(
    connection: impl Future<Output = ()> + Send + 'static,
    placement: Arc<Placement>,
    dedicated: &Threads,
) {
    let mut connection = Box::pin(connection);
    let ended = poll_fn(|context| match connection.as_mut().poll(context) {
        Poll::Ready(()) => Poll::Ready(true),
        Poll::Pending if placement.is(Placement::MOVE_REQUESTED) => Poll::Ready(false),
        Poll::Pending => Poll::Pending,
    });
    if ended.await {
        return;
    }
    let Some(threads) = dedicated.start() else {
        return connection.await;
    };
    placement.set(Placement::TASK_MOVED);
    // Aborts the moved connection if this task is aborted.
    let mut moved = JoinSet::new();
    moved.spawn_on(connection, threads);
    moved.join_next().await;
}

/// Which runtime a connection runs on.
#[derive(Debug, Default)]
pub(super) struct Placement(AtomicU8);

impl Placement {
    /// On the main runtime.
    const MAIN: u8 = 0;
    /// A move has been requested.
    const MOVE_REQUESTED: u8 = 1;
    /// The task has moved, but its socket is still registered with the main runtime.
    const TASK_MOVED: u8 = 2;
    /// Both task and socket have moved.
    const MOVED: u8 = 3;

    /// Called when a request starts, with the number in flight.
    pub(super) fn began(&self, path: &str, in_flight: usize) {
        if in_flight > BUSY_IN_FLIGHT && WRITES.contains(&path) {
            self.request_move();
        }
    }

    /// Requests a move, unless the connection has moved.
    pub(super) fn request_move(&self) {
        if self.is(Self::MAIN) {
            self.set(Self::MOVE_REQUESTED);
        }
    }

    /// Whether the socket has to move after its connection; true once.
    pub(super) fn takes_socket(&self) -> bool {
        let moves = self.is(Self::TASK_MOVED);
        if moves {
            self.set(Self::MOVED);
        }
        moves
    }

    fn is(&self, state: u8) -> bool {
        self.0.load(Ordering::Relaxed) == state
    }

    /// Only the connection's own task changes it, wherever that runs.
    fn set(&self, state: u8) {
        self.0.store(state, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests;
