//! Gives back the pages of the executable that only the start has used.

use std::time::Duration;

/// The pauses before each release. Most of a start ends within a second of being ready. The rest, such as the first
/// runs of periodic tasks, takes longer, and so does all of it on a busy machine.
const DELAYS: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(15)];

/// To be called once, when a long-running process is ready.
pub(crate) fn release_after_start() {
    tokio::task::spawn(async {
        for delay in DELAYS {
            tokio::time::sleep(delay).await;
            let released = tokio::task::spawn_blocking(sys::memory::release_executable).await;
            if let Ok(Err(error)) = released {
                tracing::debug!(%error, "failed to release the pages of the executable");
            }
        }
    });
}
