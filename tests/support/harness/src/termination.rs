//! Turns cargo-nextest's SIGTERM into a panic, so that fixtures print their logs and clean up.
//!
//! At a timeout, nextest sends SIGTERM to the test's process group, and SIGKILL after a grace period. In between, the
//! test fails at its next wait, or because its servers have stopped.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use signal_hook::consts::SIGTERM;

static IS_REQUESTED: OnceLock<Arc<AtomicBool>> = OnceLock::new();

/// Defers SIGTERM to the next [`check`]. It does so only under nextest, since nothing else follows up with SIGKILL.
pub(crate) fn defer() {
    if std::env::var_os("NEXTEST").is_none() {
        return;
    }
    IS_REQUESTED.get_or_init(|| {
        let flag = Arc::default();
        signal_hook::flag::register(SIGTERM, Arc::clone(&flag)).expect("SIGTERM can be handled");
        flag
    });
}

/// Whether SIGTERM has arrived, and this thread is not yet cleaning up.
pub(crate) fn is_pending() -> bool {
    let flag = IS_REQUESTED.get();
    flag.is_some_and(|flag| flag.load(Ordering::Relaxed)) && !std::thread::panicking()
}

/// Fails the test if its termination is pending.
#[track_caller]
pub(crate) fn check() {
    assert!(!is_pending(), "the test was terminated");
}
