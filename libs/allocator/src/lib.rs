//! The memory allocator of all programs: jemalloc, with the options in `sys::jemalloc` (docs/adr/0016).
//!
//! Without the feature `jemalloc`, programs keep the system's allocator, and build faster and without `make`.

// Links the options into every program that uses this crate.
use sys as _;
#[cfg(feature = "jemalloc")]
pub use tikv_jemallocator::Jemalloc;

/// Starts jemalloc's background thread, which returns free memory to the kernel while the process is idle.
/// For servers; it has no effect in a program that uses another allocator.
pub fn start_background_thread() {
    #[cfg(feature = "jemalloc")]
    if let Err(error) = tikv_jemalloc_ctl::background_thread::write(true) {
        tracing::debug!(%error, "failed to start jemalloc's background thread");
    }
}
