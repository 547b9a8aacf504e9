//! Resource usage of processes from `/proc`, for the Prometheus `process_*` metrics.

#[cfg(test)]
mod tests;

use std::fs;
use std::time::Duration;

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
        Self::parse(&fs::read_to_string(format!("/proc/{process}/stat")).ok()?)
    }

    /// Time from boot to the start of the process.
    #[must_use]
    pub fn started_after_boot(&self) -> Duration {
        self.started_after_boot
    }

    fn parse(text: &str) -> Option<Self> {
        // Field 2 is the command name in parentheses, which may itself contain spaces and parentheses.
        let (_, rest) = text.rsplit_once(')')?;
        let fields: Vec<&str> = rest.split_whitespace().collect();
        // Numbered as in proc_pid_stat(5).
        let field = |number: usize| fields.get(number - 3)?.parse::<u64>().ok();
        let per_second = u32::try_from(rustix::param::clock_ticks_per_second()).ok()?;
        let time = |ticks| Duration::from_secs(ticks).checked_div(per_second);
        Some(Self {
            cpu: time(field(14)? + field(15)?)?,
            threads: field(20)?,
            started_after_boot: time(field(22)?)?,
            virtual_bytes: field(23)?,
            resident_bytes: field(24)? * rustix::param::page_size() as u64,
        })
    }
}

/// When the process started, as time since the Unix epoch.
#[must_use]
pub fn start_time() -> Option<Duration> {
    let text = fs::read_to_string("/proc/stat").ok()?;
    let boot = text.lines().find_map(|line| line.strip_prefix("btime "))?;
    Some(Duration::from_secs(boot.trim().parse().ok()?) + Stat::read()?.started_after_boot)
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
    let text = fs::read_to_string("/proc/self/net/dev").ok()?;
    let (mut received, mut sent) = (0_u64, 0_u64);
    for (_, counters) in text.lines().filter_map(|line| line.split_once(':')) {
        let counter = |at| counters.split_whitespace().nth(at)?.parse().ok();
        received = received.saturating_add(counter(0).unwrap_or(0));
        sent = sent.saturating_add(counter(8).unwrap_or(0));
    }
    Some((received, sent))
}
