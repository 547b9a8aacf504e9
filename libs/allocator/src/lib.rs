//! The memory allocator of all programs: jemalloc, with the options in `sys::jemalloc` (docs/adr/0016).
//!
//! Without the feature `jemalloc`, programs keep the system's allocator, and build faster and without `make`.

use std::cell::Cell;
use std::time::{Duration, Instant};

// Links the options into every program that uses this crate.
use sys as _;
#[cfg(feature = "jemalloc")]
pub use tikv_jemallocator::Jemalloc;

/// A thread that goes to sleep more often than this is busy, and would only fill its cache again.
const FLUSHES_PER_SECOND: u32 = 10;

/// Starts jemalloc's background thread, which returns free memory to the kernel while the process is idle.
/// For servers; it has no effect in a program that uses another allocator.
pub fn start_background_thread() {
    #[cfg(feature = "jemalloc")]
    if let Err(error) = tikv_jemalloc_ctl::background_thread::write(true) {
        tracing::debug!(%error, "failed to start jemalloc's background thread");
    }
}

/// For a thread that is about to sleep. Its cache of free memory would keep up to a MiB of pages in use meanwhile.
pub fn before_sleep() {
    thread_local! {
        /// When the current second began, and how often the thread has slept in it.
        static SLEEPS: Cell<(Instant, u32)> = Cell::new((Instant::now(), 0));
    }
    let (since, count) = match SLEEPS.get() {
        (since, count) if since.elapsed() < Duration::from_secs(1) => (since, count + 1),
        _ => (Instant::now(), 1),
    };
    SLEEPS.set((since, count));
    if count <= FLUSHES_PER_SECOND {
        #[cfg(feature = "jemalloc")]
        sys::jemalloc::flush_thread_cache();
    }
}
