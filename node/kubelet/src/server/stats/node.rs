//! Node CPU, memory, network and process stats, from `/proc`.

use std::collections::HashMap;
use std::io;
use std::path::Path;

use jiff::Timestamp;
use procfs::net::DeviceStatus;
use procfs::{
    CpuTime, Current as _, CurrentSI as _, KernelStats, LoadAverage, Meminfo, ProcResult,
};

use crate::base::capacity::Capacity;

/// Node stats, in bytes and nanoseconds. Counters are cumulative since boot.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Node {
    /// The time of the sample.
    pub(super) time: Timestamp,
    /// The boot time.
    pub(super) booted: Timestamp,
    pub(super) cores: u64,
    pub(super) cpu: u64,
    pub(super) memory: Memory,
    /// The network interfaces, that of the default route first.
    pub(super) network: Vec<Interface>,
    pub(super) disk: Disk,
    /// The number of its device.
    pub(super) device: u64,
    /// The PID limit and the number of processes.
    pub(super) processes: (u64, u64),
}

/// Memory, in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Memory {
    pub(super) total: u64,
    pub(super) used: u64,
    /// The usage minus inactive page cache.
    pub(super) working_set: u64,
    pub(super) anonymous: u64,
    pub(super) swap_total: u64,
    pub(super) swap_used: u64,
    pub(super) faults: u64,
    pub(super) major_faults: u64,
}

/// The counters of a network interface.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Interface {
    pub(super) name: String,
    pub(super) received: u64,
    pub(super) receive_errors: u64,
    pub(super) sent: u64,
    pub(super) send_errors: u64,
}

/// File system stats, in bytes and inodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Disk {
    pub(super) total: u64,
    pub(super) available: u64,
    pub(super) used: u64,
    pub(super) inodes: u64,
    pub(super) inodes_free: u64,
}

impl Disk {
    /// The stats of the file system that contains `path`.
    pub(super) fn of(path: &Path) -> io::Result<Self> {
        let found = rustix::fs::statvfs(path)?;
        Ok(Self {
            total: found.f_blocks * found.f_frsize,
            available: found.f_bavail * found.f_frsize,
            used: (found.f_blocks - found.f_bfree) * found.f_frsize,
            inodes: found.f_files,
            inodes_free: found.f_ffree,
        })
    }
}

impl Node {
    /// Samples the node's stats; `root` is a path on `nodefs`.
    pub(super) fn read(root: &Path, capacity: Capacity) -> io::Result<Self> {
        let mut node = Self::of_machine().map_err(io::Error::other)?;
        node.disk = Disk::of(root)?;
        node.device = rustix::fs::stat(root)?.st_dev;
        if let Some(millicores) = capacity.millicores {
            node.cores = millicores.unsigned_abs().div_ceil(1000);
        }
        if let Some(bytes) = capacity.memory {
            node.memory.total = bytes.unsigned_abs();
        }
        if let Some(usage) = capacity.usage() {
            node.cpu = usage.cpu;
            node.memory.used = usage.memory;
            node.memory.working_set = usage.working_set;
            node.memory.anonymous = usage.anonymous;
        }
        Ok(node)
    }

    fn of_machine() -> ProcResult<Self> {
        let stats = KernelStats::current()?;
        let routes = procfs::net::route().unwrap_or_default();
        let default = routes.iter().find(|it| it.destination.is_unspecified());
        let default = default.map(|route| route.iface.as_str());
        let pid_max = procfs::sys::kernel::pid_max()?.unsigned_abs();
        Ok(Self {
            time: Timestamp::now(),
            booted: Timestamp::from_second(stats.btime.cast_signed()).unwrap_or_default(),
            cores: stats.cpu_time.len() as u64,
            cpu: busy_nanoseconds(&stats.total),
            memory: memory()?,
            network: network(procfs::net::dev_status()?, default),
            processes: (pid_max.into(), LoadAverage::current()?.max.into()),
            ..Self::default()
        })
    }
}

fn busy_nanoseconds(time: &CpuTime) -> u64 {
    // User time includes guest time.
    let others: u64 = [time.irq, time.softirq, time.steal]
        .into_iter()
        .flatten()
        .sum();
    let ticks = time.user + time.nice + time.system + others;
    ticks * (1_000_000_000 / procfs::ticks_per_second().max(1))
}

fn memory() -> ProcResult<Memory> {
    let (sizes, events) = (Meminfo::current()?, procfs::vmstat()?);
    let event = |name: &str| events.get(name).map_or(0, |count| count.unsigned_abs());
    let used = sizes.mem_total.saturating_sub(sizes.mem_free);
    Ok(Memory {
        total: sizes.mem_total,
        used,
        working_set: used.saturating_sub(sizes.inactive_file.unwrap_or(0)),
        anonymous: sizes.anon_pages.unwrap_or(0),
        swap_total: sizes.swap_total,
        swap_used: sizes.swap_total.saturating_sub(sizes.swap_free),
        faults: event("pgfault"),
        major_faults: event("pgmajfault"),
    })
}

/// The node's own interfaces: `default` first, and the others by name.
pub(super) fn network(
    devices: HashMap<String, DeviceStatus>,
    default: Option<&str>,
) -> Vec<Interface> {
    let interface = |device: DeviceStatus| Interface {
        name: device.name,
        received: device.recv_bytes,
        receive_errors: device.recv_errs,
        sent: device.sent_bytes,
        send_errors: device.sent_errs,
    };
    let mut all = Vec::from_iter(devices.into_values().map(interface));
    // As in cAdvisor. Agents would count the pods' traffic twice, and get new series with each pod.
    all.retain(|it| it.name != "lo" && !it.name.starts_with("veth"));
    all.sort_by_cached_key(|it| (Some(it.name.as_str()) != default, it.name.clone()));
    all
}
