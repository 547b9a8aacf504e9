//! Node pressure detection: compares available memory, disk and PIDs with the eviction thresholds.
//!
//! Source of thresholds and texts: Kubernetes, `pkg/kubelet/eviction`, the defaults of `evictionHard`.

#[cfg(test)]
mod tests;

use std::fs;
use std::path::Path;

use jiff::{SignedDuration, Timestamp};
use parking_lot::Mutex;

use crate::thresholds::{ThresholdValue, Thresholds};

/// How long a pressure condition stays true after it was last observed, so that it does not flap.
const LASTS: SignedDuration = SignedDuration::from_mins(5);

/// Something that there may be too little of.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// `memory.available`.
    Memory,
    /// `nodefs.available` or `nodefs.inodesFree`.
    Disk,
    /// `pid.available`.
    Processes,
}

/// What is free and what there is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Free {
    /// In bytes.
    pub memory: i64,
    /// In bytes, with all there are.
    pub disk: (i64, i64),
    /// Files that can be made, with all there can be.
    pub files: (i64, i64),
    /// Processes that can be started, with all there can be.
    pub processes: (i64, i64),
}

impl Free {
    /// Measures this machine; `root` is a directory on the node's file system (`nodefs`).
    #[must_use]
    pub fn detect(root: &Path) -> Self {
        let number = |text: &str| text.trim().parse::<i64>().unwrap_or(0);
        let read = |path: &str| fs::read_to_string(path).unwrap_or_default();
        let memory = read("/proc/meminfo");
        let memory = memory
            .lines()
            .find_map(|line| line.strip_prefix("MemAvailable:"));
        let memory = memory.map_or(i64::MAX / 1024, |text| {
            number(text.trim().trim_end_matches("kB"))
        });
        let most = number(&read("/proc/sys/kernel/pid_max"));
        // `0.1 0.2 0.3 running/all last`
        let load = read("/proc/loadavg");
        let all = load.split(' ').nth(3).and_then(|part| part.split_once('/'));
        let all = all.map_or(0, |(_, all)| number(all));
        let whole = |value: u64| i64::try_from(value).unwrap_or(i64::MAX);
        let (disk, files) = match rustix::fs::statvfs(root) {
            Ok(stat) => {
                let bytes = |blocks: u64| whole(blocks.saturating_mul(stat.f_frsize));
                let files = (whole(stat.f_favail), whole(stat.f_files));
                ((bytes(stat.f_bavail), bytes(stat.f_blocks)), files)
            }
            Err(_) => ((0, 0), (0, 0)),
        };
        Self {
            memory: memory * 1024,
            disk,
            files,
            processes: (most - all, most),
        }
    }

    /// What there is too little of.
    #[must_use]
    pub fn short(&self, least: &Thresholds) -> Vec<Kind> {
        // Some file systems do not count files.
        let below =
            |(free, all): (i64, i64), least: ThresholdValue| all > 0 && free < least.of(all);
        let mut short = Vec::new();
        // Its bound is an amount always.
        if self.memory < least.memory.of(0) {
            short.push(Kind::Memory);
        }
        if below(self.disk, least.disk) || below(self.files, least.files) {
            short.push(Kind::Disk);
        }
        if below(self.processes, least.processes) {
            short.push(Kind::Processes);
        }
        short
    }
}

/// The shortages of the last minutes.
#[derive(Debug, Default)]
pub struct Pressures {
    seen: Mutex<Vec<(Kind, Timestamp)>>,
}

impl Pressures {
    /// Notes what is short now.
    pub fn note(&self, short: &[Kind], now: Timestamp) {
        let mut seen = self.seen.lock();
        seen.retain(|(kind, at)| !short.contains(kind) && now.duration_since(*at) < LASTS);
        seen.extend(short.iter().map(|kind| (*kind, now)));
    }

    /// Whether the node is short of something, or was a moment ago.
    #[must_use]
    pub fn has(&self, kind: Kind) -> bool {
        self.seen.lock().iter().any(|(seen, _)| *seen == kind)
    }
}
