//! The async runtimes of long-running processes.

use std::num::NonZero;

use anyhow::Context as _;
use tokio::runtime::{Builder, Runtime};

/// A node's roles mostly wait for the kernel, and do so on other threads.
pub(crate) const NODE_THREADS_MAX: usize = 4;

/// Starts a runtime with a thread for each core, up to a limit: each thread keeps about 100 KiB of stack, also in
/// an idle cluster.
pub(crate) fn start(name: &str, threads_max: usize) -> anyhow::Result<Runtime> {
    Builder::new_multi_thread()
        .worker_threads(cores().min(threads_max))
        .thread_name(name)
        // An in-process request is handled on its caller's thread.
        .thread_stack_size(apiserver::run::THREAD_STACK)
        .on_thread_park(allocator::before_sleep)
        .enable_all()
        .build()
        .context("failed to start the async runtime")
}

/// Counts them as tokio does, whose variable lets a small machine stand for a large one.
fn cores() -> usize {
    let given = std::env::var("TOKIO_WORKER_THREADS").ok();
    let given = given.and_then(|it| it.parse().ok());
    let cores = given.or_else(|| std::thread::available_parallelism().ok());
    cores.map_or(1, NonZero::get)
}
