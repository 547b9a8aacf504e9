//! Gives back the memory that only the start has needed (docs/adr/0025).

use std::time::Duration;

/// Controllers finish their first lists shortly after the node is ready.
const DELAY: Duration = Duration::from_secs(1);

/// To be called once, when a long-running process is ready.
pub(crate) fn release_after_start() {
    // The main thread is no worker of a runtime, and mostly sleeps from now on.
    allocator::before_sleep();
    tokio::task::spawn(async {
        tokio::time::sleep(DELAY).await;
        let released = tokio::task::spawn_blocking(sys::memory::release_executable).await;
        if let Ok(Err(error)) = released {
            tracing::debug!(%error, "failed to release the pages of the executable");
        }
    });
}
