//! The node's pressure conditions, and the available memory, disk space and PIDs that they depend on.

#[cfg(test)]
mod tests;

use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use jiff::Timestamp;
use parking_lot::Mutex;
use procfs::sys::kernel;
use procfs::{Current as _, LoadAverage, Meminfo};
use tokio::sync::Notify;

/// A resource that the node can be under pressure for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    /// `memory.available`.
    Memory,
    /// `nodefs.available` or `nodefs.inodesFree`.
    Disk,
    /// `pid.available`.
    Processes,
}

/// The node's pressure conditions, which persist for the transition period.
#[derive(Debug)]
pub(crate) struct Pressures {
    seen: Mutex<Vec<(Kind, Timestamp)>>,
    /// How long a condition stays true after it was last observed, so that it does not flap.
    transition_period: Duration,
    is_shutting_down: AtomicBool,
    /// Notified when a condition begins or ends.
    pub(crate) changed: Notify,
}

impl Pressures {
    pub(crate) fn new(transition_period: Duration) -> Self {
        Self {
            seen: Mutex::default(),
            transition_period,
            changed: Notify::new(),
            is_shutting_down: AtomicBool::new(false),
        }
    }

    /// Makes the node NotReady for the rest of this kubelet's life.
    pub(crate) fn shut_down(&self) {
        self.is_shutting_down.store(true, Ordering::Relaxed);
        self.changed.notify_one();
    }

    pub(crate) fn is_shutting_down(&self) -> bool {
        self.is_shutting_down.load(Ordering::Relaxed)
    }

    /// Records the resources that are below their thresholds now.
    pub(crate) fn record(&self, exceeded: &[Kind], now: Timestamp) {
        let before = self.conditions();
        let is_recent = |at| now.duration_since(at).unsigned_abs() < self.transition_period;
        let mut seen = self.seen.lock();
        seen.retain(|(kind, at)| !exceeded.contains(kind) && is_recent(*at));
        seen.extend(exceeded.iter().map(|kind| (*kind, now)));
        drop(seen);
        if self.conditions() != before {
            self.changed.notify_one();
        }
    }

    /// The types of the node's conditions that are true.
    pub(crate) fn conditions(&self) -> Vec<&'static str> {
        let all = [
            (Kind::Memory, "MemoryPressure"),
            (Kind::Disk, "DiskPressure"),
            (Kind::Processes, "PIDPressure"),
        ];
        all.into_iter()
            .filter_map(|(kind, name)| self.has(kind).then_some(name))
            .collect()
    }

    /// Whether the node is under pressure for a resource, or was within the transition period.
    #[must_use]
    pub(crate) fn has(&self, kind: Kind) -> bool {
        self.seen.lock().iter().any(|(seen, _)| *seen == kind)
    }
}

/// The kernel's estimate, in bytes.
pub(crate) fn available_memory() -> i64 {
    let available = Meminfo::current().ok().and_then(|it| it.mem_available);
    available.map_or(i64::MAX, u64::cast_signed)
}

/// How many more processes and threads can start, and the kernel's limit, which is 0 if it is unknown.
pub(crate) fn pids() -> (i64, i64) {
    let ids = kernel::pid_max().map(i64::from);
    let threads = kernel::threads_max().map(i64::from);
    let limit = ids.into_iter().chain(threads).min().unwrap_or(0);
    // `max` counts the threads that exist.
    let used = LoadAverage::current().map_or(0, |load| i64::from(load.max));
    (limit - used, limit)
}

/// The available and total bytes of a file system, and the same of its inodes.
pub(crate) fn file_system(path: &Path) -> io::Result<[(i64, i64); 2]> {
    let stat = rustix::fs::statvfs(path)?;
    let whole = |value: u64| i64::try_from(value).unwrap_or(i64::MAX);
    let bytes = |blocks: u64| whole(blocks.saturating_mul(stat.f_frsize));
    Ok([
        (bytes(stat.f_bavail), bytes(stat.f_blocks)),
        (whole(stat.f_favail), whole(stat.f_files)),
    ])
}
