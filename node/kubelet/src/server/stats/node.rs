//! Node CPU, memory, network and process stats, parsed from `/proc`.

use std::collections::HashMap;
use std::io;
use std::path::Path;

use jiff::Timestamp;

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
        let mut node = Self::of_machine(root)?;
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

    fn of_machine(root: &Path) -> io::Result<Self> {
        let text = |name: &str| std::fs::read_to_string(Path::new("/proc").join(name));
        let stat = text("stat")?;
        let tick = rustix::param::clock_ticks_per_second();
        let number = |text: String| text.trim().parse().unwrap_or_default();
        Ok(Self {
            time: Timestamp::now(),
            booted: booted(&stat),
            cores: stat.lines().filter(|line| is_core(line)).count() as u64,
            cpu: cpu(&stat, tick),
            memory: memory(&text("meminfo")?, &text("vmstat")?),
            network: network(&text("net/dev")?, &text("net/route").unwrap_or_default()),
            disk: Disk::of(root)?,
            device: rustix::fs::stat(root)?.st_dev,
            processes: (
                number(text("sys/kernel/pid_max")?),
                processes(&text("loadavg")?),
            ),
        })
    }
}

fn is_core(line: &str) -> bool {
    line.strip_prefix("cpu")
        .is_some_and(|rest| rest.starts_with(|it: char| it.is_ascii_digit()))
}

/// The cumulative CPU time of all cores, in nanoseconds.
pub(super) fn cpu(stat: &str, ticks_per_second: u64) -> u64 {
    let line = stat.lines().next().unwrap_or_default();
    let numbers: Vec<u64> = line
        .split_whitespace()
        .skip(1)
        .map_while(|it| it.parse().ok())
        .collect();
    // user nice system idle iowait irq softirq steal; user time includes guest time.
    let busy = [0, 1, 2, 5, 6, 7]
        .iter()
        .filter_map(|column| numbers.get(*column));
    busy.sum::<u64>() * (1_000_000_000 / ticks_per_second.max(1))
}

fn booted(stat: &str) -> Timestamp {
    let mut lines = stat.lines().filter_map(|line| line.strip_prefix("btime "));
    let seconds = lines.next().and_then(|text| text.trim().parse().ok());
    Timestamp::from_second(seconds.unwrap_or(0)).unwrap_or_default()
}

/// Parses lines of a name and a number.
pub(super) fn pairs(text: &str) -> HashMap<&str, u64> {
    let pair = |line| {
        let mut parts = str::split_whitespace(line);
        let name = parts.next()?.trim_end_matches(':');
        Some((name, parts.next()?.parse().ok()?))
    };
    text.lines().filter_map(pair).collect()
}

pub(super) fn memory(meminfo: &str, vmstat: &str) -> Memory {
    let (sizes, events) = (pairs(meminfo), pairs(vmstat));
    let size = |name: &str| sizes.get(name).copied().unwrap_or(0) * 1024;
    let event = |name: &str| events.get(name).copied().unwrap_or(0);
    let used = size("MemTotal").saturating_sub(size("MemFree"));
    Memory {
        total: size("MemTotal"),
        used,
        working_set: used.saturating_sub(size("Inactive(file)")),
        anonymous: size("AnonPages"),
        swap_total: size("SwapTotal"),
        swap_used: size("SwapTotal").saturating_sub(size("SwapFree")),
        faults: event("pgfault"),
        major_faults: event("pgmajfault"),
    }
}

pub(super) fn network(dev: &str, route: &str) -> Vec<Interface> {
    let default = route.lines().skip(1).find_map(|line| {
        let mut parts = line.split_whitespace();
        let name = parts.next()?;
        (parts.next()? == "00000000").then_some(name)
    });
    let interface = |line: &str| {
        let (name, numbers) = line.split_once(':')?;
        let numbers: Vec<u64> = numbers
            .split_whitespace()
            .filter_map(|it| it.parse().ok())
            .collect();
        let number = |column: usize| numbers.get(column).copied().unwrap_or(0);
        Some(Interface {
            name: name.trim().to_owned(),
            received: number(0),
            receive_errors: number(2),
            sent: number(8),
            send_errors: number(10),
        })
    };
    let all = dev.lines().filter_map(interface);
    // As in cAdvisor. Agents would count the pods' traffic twice, and get new series with each pod.
    let is_own = |it: &Interface| it.name != "lo" && !it.name.starts_with("veth");
    let mut all: Vec<Interface> = all.filter(is_own).collect();
    all.sort_by_key(|it| Some(it.name.as_str()) != default);
    all
}

fn processes(loadavg: &str) -> u64 {
    // 0.1 0.2 0.3 running/all last
    let counts = loadavg.split_whitespace().nth(3);
    let all = counts.and_then(|counts| counts.split_once('/'));
    all.and_then(|(_, all)| all.parse().ok()).unwrap_or(0)
}
