//! Polls a condition until it holds or a timeout passes.

use std::fmt::Debug;
use std::io;
use std::thread;
use std::time::{Duration, Instant};

use crate::termination;

/// How long a test waits for something that must happen. It allows for a busy machine, and only a failing test reaches it.
pub const DEADLINE: Duration = Duration::from_secs(240);

/// The shortest interval between two checks of a condition.
pub(crate) const POLL: Duration = Duration::from_millis(10);

/// The longest one. A check that takes long, such as a run of kubectl, is followed by an equally long sleep, so that
/// polling leaves CPU time to the server that it waits for.
const POLL_MAX: Duration = Duration::from_millis(200);

/// Polls until `condition` holds.
///
/// # Panics
/// At the [`DEADLINE`].
#[track_caller]
pub fn wait_until(condition: impl FnMut() -> bool) {
    assert!(
        eventually(DEADLINE, condition),
        "timed out after {DEADLINE:?}"
    );
}

/// Polls `observe` until it returns a value that `accept` accepts, and returns that value.
///
/// # Panics
/// At the [`DEADLINE`], with `what` and the last value.
#[track_caller]
pub fn wait_for<T: Debug>(
    what: &str,
    mut observe: impl FnMut() -> T,
    accept: impl Fn(&T) -> bool,
) -> T {
    let mut last = None;
    let is_accepted = eventually(DEADLINE, || accept(last.insert(observe())));
    conclude(what, last, is_accepted)
}

/// Like [`wait_for`], for an async observation.
pub async fn wait_for_async<T: Debug>(
    what: &str,
    mut observe: impl AsyncFnMut() -> T,
    accept: impl Fn(&T) -> bool,
) -> T {
    let mut last = None;
    let is_accepted =
        eventually_async(DEADLINE, async || accept(last.insert(observe().await))).await;
    conclude(what, last, is_accepted)
}

/// Like [`wait_for`], for the first attempt that succeeds.
#[track_caller]
pub fn wait_for_ok<T: Debug, E: Debug>(what: &str, attempt: impl FnMut() -> Result<T, E>) -> T {
    wait_for(what, attempt, Result::is_ok).expect("only a success is accepted")
}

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
#[track_caller]
pub fn eventually(limit: Duration, mut condition: impl FnMut() -> bool) -> bool {
    let holds = poll(limit, || termination::is_pending() || condition());
    termination::check();
    holds
}

/// Like [`eventually`], but it goes on when the test is terminated.
pub(crate) fn poll(limit: Duration, mut condition: impl FnMut() -> bool) -> bool {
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
        termination::check();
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

#[track_caller]
fn conclude<T: Debug>(what: &str, last: Option<T>, is_accepted: bool) -> T {
    let last = last.expect("a condition is checked at least once");
    assert!(
        is_accepted,
        "timed out waiting for {what}; last seen: {last:#?}"
    );
    last
}
