//! Polls a condition until it holds or a timeout passes.

use std::io;
use std::thread;
use std::time::{Duration, Instant};

/// The shortest interval between two checks of a condition.
pub(crate) const POLL: Duration = Duration::from_millis(10);

/// The longest one. A check that takes long, such as a run of kubectl, is followed by an equally long sleep, so that
/// polling leaves CPU time to the server that it waits for.
const POLL_MAX: Duration = Duration::from_millis(200);

/// Checks `condition` until it holds, and at least once. Returns false if it did not hold within `limit`.
///
/// ```
/// use std::time::Duration;
/// let mut polls = 0;
/// assert!(harness::eventually(Duration::from_secs(5), || {
///     polls += 1;
///     polls == 3
/// }));
/// ```
#[must_use]
pub fn eventually(limit: Duration, mut condition: impl FnMut() -> bool) -> bool {
    let start = Instant::now();
    loop {
        let check = Instant::now();
        if condition() {
            return true;
        }
        if start.elapsed() >= limit {
            return false;
        }
        thread::sleep(check.elapsed().clamp(POLL, POLL_MAX));
    }
}

/// Like [`eventually`], for an async condition.
pub async fn eventually_async(limit: Duration, mut condition: impl AsyncFnMut() -> bool) -> bool {
    let start = Instant::now();
    loop {
        let check = Instant::now();
        if condition().await {
            return true;
        }
        if start.elapsed() >= limit {
            return false;
        }
        tokio::time::sleep(check.elapsed().clamp(POLL, POLL_MAX)).await;
    }
}

/// Retries a read on EINTR. The kernel never restarts a read from a socket with a timeout (signal(7)), and the child of
/// any other test in the process may exit meanwhile.
///
/// # Errors
/// Any other error of `read`.
pub fn uninterrupted<T>(mut read: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    loop {
        match read() {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            outcome => return outcome,
        }
    }
}
