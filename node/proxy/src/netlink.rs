//! Keeps netlink calls off the async threads. The kernel does a request's work within `send`, and makes even the
//! `close` of an nftables socket wait for other sockets' transactions.

use std::io;

use rtnetlink::{Handle, new_connection};
use tokio::task::spawn_blocking;

/// Runs a call that may block.
pub(crate) async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match spawn_blocking(work).await {
        Ok(value) => value,
        Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        // The runtime is shutting down.
        Err(_) => std::future::pending().await,
    }
}

/// A route netlink connection, which ends with its handle.
pub(crate) fn connect() -> io::Result<Handle> {
    let (connection, handle, _) = new_connection()?;
    let runtime = tokio::runtime::Handle::current();
    spawn_blocking(move || runtime.block_on(connection));
    Ok(handle)
}

/// Whether `work` is still unfinished, after some time, on a runtime whose only blocking thread is taken.
#[cfg(test)]
pub(crate) fn needs_blocking_thread(work: impl Future) -> bool {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let runtime = builder.enable_all().max_blocking_threads(1).build();
    let runtime = runtime.expect("a test can start a runtime");
    let (release, released) = std::sync::mpsc::channel::<()>();
    runtime.spawn_blocking(move || released.recv());
    let wait = std::time::Duration::from_millis(300);
    let outcome = runtime.block_on(async { tokio::time::timeout(wait, work).await });
    runtime.shutdown_background();
    drop(release);
    outcome.is_err()
}
