//! Long computations within a task.
//!
//! A worker that computes does not poll the sockets or run the tasks queued on it, and the other workers may be asleep.
//! The whole server can then stall until it is done.

use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::task::JoinError;

/// Decoding this many objects takes tens of milliseconds.
const MANY: usize = 1000;

/// Runs `work` on a number of objects. If they are many, another thread takes over the worker meanwhile.
pub(crate) fn for_objects<T>(count: usize, work: impl FnOnce() -> T) -> T {
    if_long(count >= MANY, work)
}

/// Runs `work`. If it is long, another thread takes over the worker meanwhile.
pub(crate) fn if_long<T>(is_long: bool, work: impl FnOnce() -> T) -> T {
    let has_workers = |runtime: Handle| runtime.runtime_flavor() == RuntimeFlavor::MultiThread;
    if is_long && Handle::try_current().is_ok_and(has_workers) {
        tokio::task::block_in_place(work)
    } else {
        work()
    }
}

/// Runs `work` on another thread, so that a task can have several under way.
pub(crate) async fn on_thread<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    let done = tokio::task::spawn_blocking(work).await;
    match done.map_err(JoinError::try_into_panic) {
        Ok(result) => result,
        Err(Ok(panic)) => std::panic::resume_unwind(panic),
        // The runtime is shutting down.
        Err(Err(_)) => std::future::pending().await,
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn other_tasks_run_meanwhile() {
        let task = tokio::spawn(async {
            let (sender, receiver) = std::sync::mpsc::channel();
            tokio::spawn(async move { sender.send(()) });
            for_objects(MANY, || receiver.recv_timeout(Duration::from_secs(60)))
        });
        assert_eq!(task.await.unwrap(), Ok(()));
    }

    #[tokio::test]
    async fn a_single_threaded_runtime_does_the_work_itself() {
        assert_eq!(for_objects(MANY, || 1), 1);
    }
}
