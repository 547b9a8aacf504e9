//! How much memory this process may use, and does use.

use std::fs::read_to_string;
use std::path::Path;

/// The machine's memory in bytes, or the lowest limit of this process's cgroup and its ancestors.
#[must_use]
pub fn limit() -> u64 {
    let machine = rustix::system::sysinfo();
    // The integer widths depend on the platform.
    #[allow(clippy::useless_conversion, clippy::unnecessary_cast)]
    let memory = machine.totalram as u64 * u64::from(machine.mem_unit);
    let cgroups = read_to_string("/proc/self/cgroup").unwrap_or_default();
    let limit = of_cgroups(&cgroups, Path::new("/sys/fs/cgroup"));
    memory.min(limit.unwrap_or(u64::MAX))
}

/// The bytes of this process that the kernel cannot reclaim; 0 without `/proc`.
#[must_use]
pub fn used() -> u64 {
    // procfs refuses the shorter `status` of gVisor.
    let status = read_to_string("/proc/self/status").unwrap_or_default();
    let line = status
        .lines()
        .find_map(|line| line.strip_prefix("RssAnon:"));
    let kib = line.and_then(|line| line.split_whitespace().next()?.parse::<u64>().ok());
    kib.unwrap_or(0) * 1024
}

/// The lowest limit for the lines of `/proc/self/cgroup`. A container without a cgroup namespace sees its path on the
/// host there, but has its own cgroup at the root of the mount, which is the last ancestor.
fn of_cgroups(cgroups: &str, mount: &Path) -> Option<u64> {
    let of_line = |line: &str| {
        let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
        let file = if controllers.is_empty() {
            "memory.max"
        } else if controllers.split(',').any(|name| name == "memory") {
            "memory.limit_in_bytes"
        } else {
            return None;
        };
        let ancestors = Path::new(path.trim_start_matches('/')).ancestors();
        let files = ancestors.map(|cgroup| mount.join(controllers).join(cgroup).join(file));
        files
            .filter_map(|file| read_to_string(file).ok()?.trim().parse::<u64>().ok())
            .min()
    };
    cgroups.lines().filter_map(of_line).min()
}

#[cfg(test)]
mod tests;
