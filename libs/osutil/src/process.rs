//! Resource usage of processes from `/proc`, for the Prometheus `process_*` metrics.

#[cfg(test)]
mod tests;

use std::fs;
use std::time::Duration;

use procfs::FromRead as _;
use rustix::process::{Resource, getrlimit};

/// A sample of `/proc/<pid>/stat`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stat {
    /// User and system CPU time.
    pub cpu: Duration,
    /// Number of threads.
    pub threads: u64,
    /// Virtual memory size in bytes.
    pub virtual_bytes: u64,
    /// Resident set size in bytes.
    pub resident_bytes: u64,
    /// Time from boot to the start of the process.
    started_after_boot: Duration,
}

impl Stat {
    /// Samples the current process. Returns `None` if `/proc` cannot be read.
    #[must_use]
    pub fn read() -> Option<Self> {
        Self::of("self")
    }

    /// Samples a process: an ID, or `self`.
    #[must_use]
    pub fn of(process: &str) -> Option<Self> {
        let stat = procfs::process::Stat::from_file(format!("/proc/{process}/stat")).ok()?;
        let per_second = u32::try_from(procfs::ticks_per_second()).ok()?;
        let time = |ticks| Duration::from_secs(ticks).checked_div(per_second);
        Some(Self {
            cpu: time(stat.utime + stat.stime)?,
            threads: stat.num_threads.unsigned_abs(),
            started_after_boot: time(stat.starttime)?,
            virtual_bytes: stat.vsize,
            resident_bytes: stat.rss * procfs::page_size(),
        })
    }

    /// Time from boot to the start of the process.
    #[must_use]
    pub fn started_after_boot(&self) -> Duration {
        self.started_after_boot
    }
}

/// When the process started, as time since the Unix epoch.
#[must_use]
pub fn start_time() -> Option<Duration> {
    let boot = Duration::from_secs(procfs::boot_time_secs().ok()?);
    Some(boot + Stat::read()?.started_after_boot)
}

/// The number of open file descriptors.
#[must_use]
pub fn open_fds() -> Option<u64> {
    Some(fs::read_dir("/proc/self/fd").ok()?.count() as u64)
}

/// The soft limit on open file descriptors; `u64::MAX` if there is none.
#[must_use]
pub fn max_fds() -> u64 {
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

/// The soft limit on virtual memory in bytes; `u64::MAX` if there is none.
#[must_use]
pub fn max_virtual_bytes() -> u64 {
    getrlimit(Resource::As).current.unwrap_or(u64::MAX)
}

/// Bytes received and sent on all interfaces of the process's network namespace.
#[must_use]
pub fn network_bytes() -> Option<(u64, u64)> {
    let (mut received, mut sent) = (0_u64, 0_u64);
    for device in procfs::net::dev_status().ok()?.values() {
        received = received.saturating_add(device.recv_bytes);
        sent = sent.saturating_add(device.sent_bytes);
    }
    Some((received, sent))
}
