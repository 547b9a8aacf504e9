//! Rate limits, timeouts and size thresholds of a snapshot transfer.

use std::time::Duration;

/// A MiB costs both ends about 10 ms of CPU time in total, so this uses less than 10 % of the CPUs.
const BUSY_BYTES_PER_PROCESSOR: u64 = 8 << 20;

fn busy_bytes_per_second() -> u64 {
    let processors = std::thread::available_parallelism().map_or(1, |count| count.get() as u64);
    processors * BUSY_BYTES_PER_PROCESSOR
}

/// The sender's settings. Only tests need to change the defaults.
#[derive(Debug, Clone)]
pub struct Options {
    /// Bytes that may be written while a view blocks checkpoints. As many may have been written before, so the WAL
    /// grows to about twice its usual size.
    pub view_bytes_max: u64,
    /// How many times a view is deferred for a due checkpoint before one is taken anyway.
    pub patience: u32,
    /// Delay before retrying to get a view.
    pub retry: Duration,
    /// How many entries the sender may be ahead of the snapshot when the transfer ends.
    pub lag_entries_max: u64,
    /// The maximum number of incremental rounds while it is further ahead.
    pub rounds_max: u32,
    /// The rate limit, in uncompressed bytes per second.
    pub bytes_per_second: u64,
    /// The rate limit while commands are applied at a rate of [`Options::busy_entries`]: a transfer
    /// competes with clients for CPU and disk at both ends.
    pub busy_bytes_per_second: u64,
    /// Commands per second at which the member counts as busy.
    pub busy_entries: u64,
    /// The idle timeout.
    pub stall: Duration,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            view_bytes_max: 64 << 20,
            patience: 100,
            retry: Duration::from_millis(20),
            lag_entries_max: 1_000,
            rounds_max: 10,
            bytes_per_second: 1 << 30,
            busy_bytes_per_second: busy_bytes_per_second(),
            busy_entries: 200,
            stall: Duration::from_secs(60),
        }
    }
}
