//! The memory allocator of all programs: jemalloc (docs/adr/0016).
//!
//! How it is set up stands in `.cargo/config.toml`, since it is compiled in: an arena for each processor, and memory that
//! has been free for a second goes back to the system.

pub use tikv_jemallocator::Jemalloc;

/// Has free memory go back to the system even while this process rests, by a thread that sleeps until there is some.
/// For servers; it does nothing in a program that has another allocator.
pub fn give_back() {
    if let Err(error) = tikv_jemalloc_ctl::background_thread::write(true) {
        tracing::debug!(%error, "free memory stays until there is work");
    }
}
