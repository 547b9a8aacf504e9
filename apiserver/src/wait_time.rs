//! The time that a request waits for admission webhooks and in flow control's queues, which its SLI latency leaves out.

use std::cell::Cell;
use std::time::{Duration, Instant};

tokio::task_local! {
    /// The sum so far, and the end of the last wait.
    static WAITED: Cell<(Duration, Option<Instant>)>;
}

/// Tracks the waits of one request.
pub(crate) fn scope<F: Future>(request: F) -> impl Future<Output = F::Output> {
    WAITED.scope(Cell::default(), request)
}

/// Adds a wait that has just ended. Parallel waits count once.
pub(crate) fn add(started: Instant, now: Instant) {
    // The server's own writes are no requests.
    let _ = WAITED.try_with(|waited| {
        let (sum, last_end) = waited.get();
        let from = last_end.map_or(started, |end| end.max(started));
        waited.set((sum + now.duration_since(from), Some(now)));
    });
}

/// How long the current request has waited.
pub(crate) fn total() -> Duration {
    WAITED.try_with(|it| it.get().0).unwrap_or_default()
}
