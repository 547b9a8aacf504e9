//! cAdvisor's metrics of a cgroup and of a network namespace, for the kubelet's `/metrics/cadvisor` and the runtime's
//! CRI metrics. Both cgroup v1 and v2 are read.

mod table;
#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::fs;
use std::path::PathBuf;
use std::time::SystemTime;

use table::{Computed, Source};
pub use table::{METRICS, Metric};

/// cgroup v1 shows the absence of a limit as a number above this one.
const UNLIMITED: u64 = 1 << 60;

/// The values of a metric's [own labels](Metric::labels), and its value.
pub type Sample = (Vec<String>, f64);

/// One reading of a cgroup: each file is read once.
#[derive(Debug)]
pub struct Cgroup {
    directories: Vec<PathBuf>,
    is_v2: bool,
    files: HashMap<&'static str, String>,
}

/// The rows of a `/proc/net/dev` without the loopback: the name of each interface, and its counters.
#[derive(Clone, Debug, Default)]
pub struct Interfaces(pub Vec<(String, Vec<u64>)>);

impl Cgroup {
    /// The cgroup with these directories, one for each hierarchy.
    #[must_use]
    pub fn new(directories: Vec<PathBuf>, is_v2: bool) -> Self {
        Self {
            directories,
            is_v2,
            files: HashMap::new(),
        }
    }

    /// The samples of a metric; none if the cgroup does not have it.
    pub fn samples(&mut self, metric: &Metric) -> Vec<Sample> {
        match metric.source {
            Source::Network(_) | Source::Runtime => Vec::new(),
            Source::Io(v1, v2) => {
                let sample = |(device, value): (String, f64)| (vec![device_path(&device)], value);
                self.by_device(v1, v2).into_iter().map(sample).collect()
            }
            Source::Other(computed) => self.computed(computed),
            Source::Cgroup([v1, v2]) => {
                let units = if self.is_v2 { v2.1 } else { v1.1 };
                let value = self.number(v1.0, v2.0);
                Vec::from_iter(value.map(|it| (Vec::new(), it as f64 / units as f64)))
            }
        }
    }

    /// Whether it has a CPU limit.
    pub fn has_cpu_quota(&mut self) -> bool {
        self.number("cpu.cfs_quota_us", "cpu.max") > Some(0)
    }

    /// Whether it exists, and a process has run in it.
    pub fn is_used(&mut self) -> bool {
        self.number("cpuacct.usage", "cpu.stat usage_usec") > Some(0)
    }

    fn computed(&mut self, computed: Computed) -> Vec<Sample> {
        let value = match computed {
            Computed::BlockBytes => return self.block_bytes(),
            Computed::PageFaults => return self.page_faults(),
            Computed::WorkingSet => {
                let used = self.number("memory.usage_in_bytes", "memory.current");
                let inactive = self.number(
                    "memory.stat total_inactive_file",
                    "memory.stat inactive_file",
                );
                used.map(|it| it.saturating_sub(inactive.unwrap_or(0)))
            }
            Computed::CpuPeriod => {
                let text = self.file(if self.is_v2 {
                    "cpu.max"
                } else {
                    "cpu.cfs_period_us"
                });
                text.split_whitespace()
                    .next_back()
                    .and_then(|it| it.parse().ok())
            }
            Computed::CpuShares => match self.number("cpu.shares", "cpu.weight") {
                Some(weight) if self.is_v2 => Some(2 + weight.saturating_sub(1) * 262_142 / 9_999),
                shares => shares,
            },
            Computed::LastSeen => SystemTime::UNIX_EPOCH.elapsed().ok().map(|it| it.as_secs()),
            Computed::Processes => Some(self.file("cgroup.procs").lines().count() as u64),
            Computed::Descriptors => Some(self.descriptors().count() as u64),
            Computed::Sockets => {
                let targets = self
                    .descriptors()
                    .filter_map(|it| fs::read_link(it.path()).ok());
                let is_socket = |target: &PathBuf| target.to_string_lossy().starts_with("socket:");
                Some(targets.filter(is_socket).count() as u64)
            }
        };
        Vec::from_iter(value.map(|it| (Vec::new(), it as f64)))
    }

    fn block_bytes(&mut self) -> Vec<Sample> {
        let mut samples = Vec::new();
        for (operation, v1, v2) in [
            (
                "Read",
                "blkio.throttle.io_service_bytes_recursive Read",
                "rbytes",
            ),
            (
                "Write",
                "blkio.throttle.io_service_bytes_recursive Write",
                "wbytes",
            ),
        ] {
            for (device, value) in self.by_device(v1, v2) {
                let (major, minor) = device.split_once(':').unwrap_or_default();
                let labels = [&device_path(&device), operation, major, minor];
                samples.push((labels.map(str::to_owned).into(), value));
            }
        }
        samples
    }

    /// cgroup v2 counts only for the whole hierarchy.
    fn page_faults(&mut self) -> Vec<Sample> {
        let mut samples = Vec::new();
        for (kind, own, total) in [
            (
                "pgfault",
                "memory.stat pgfault",
                "memory.stat total_pgfault",
            ),
            (
                "pgmajfault",
                "memory.stat pgmajfault",
                "memory.stat total_pgmajfault",
            ),
        ] {
            for (scope, v1) in [("container", own), ("hierarchy", total)] {
                let labels = vec![kind.to_owned(), scope.to_owned()];
                samples.extend(self.number(v1, own).map(|it| (labels, it as f64)));
            }
        }
        samples
    }

    /// The first number of a `file`, or that after a `file key`. The absence of a limit is 0.
    fn number(&mut self, v1: &'static str, v2: &'static str) -> Option<u64> {
        let source = if self.is_v2 { v2 } else { v1 };
        let (file, key) = source.split_once(' ').unwrap_or((source, ""));
        let mut words = self.file(file).split_whitespace();
        if !key.is_empty() {
            words.find(|word| *word == key)?;
        }
        match words.next()? {
            "max" | "-1" => Some(0),
            word => word
                .parse()
                .ok()
                .map(|it| if it < UNLIMITED { it } else { 0 }),
        }
    }

    /// v1 has lines like `8:0 Read 4096`, and v2 like `8:0 rbytes=4096 wbytes=0`.
    fn by_device(&mut self, v1: &'static str, v2: &str) -> Vec<(String, f64)> {
        let (file, key) = v1
            .split_once(' ')
            .filter(|_| !self.is_v2)
            .unwrap_or(("io.stat", v2));
        let sample = |line: &str| {
            // Some kernels put a device without counters on the line of the next.
            let device = line.split(' ').rfind(|word| word.contains(':'))?;
            let value = line
                .split([' ', '='])
                .skip_while(|word| *word != key)
                .nth(1)?;
            Some((device.to_owned(), value.parse().ok()?))
        };
        self.file(file).lines().filter_map(sample).collect()
    }

    fn descriptors(&mut self) -> impl Iterator<Item = fs::DirEntry> {
        let processes = self.file("cgroup.procs").lines();
        let directories = processes.filter_map(|pid| fs::read_dir(format!("/proc/{pid}/fd")).ok());
        directories.flatten().flatten()
    }

    /// A file from the first hierarchy that has it; empty if none does.
    fn file(&mut self, name: &'static str) -> &str {
        self.files.entry(name).or_insert_with(|| {
            let read = |directory: &PathBuf| fs::read_to_string(directory.join(name)).ok();
            self.directories.iter().find_map(read).unwrap_or_default()
        })
    }
}

impl Interfaces {
    /// Those in the network namespace of a process: an ID, or `self`.
    pub fn of(process: impl std::fmt::Display) -> Option<Self> {
        let table = fs::read_to_string(format!("/proc/{process}/net/dev")).ok()?;
        Some(Self::parse(&table))
    }

    /// The samples of a metric; none unless it is about the network.
    #[must_use]
    pub fn samples(&self, metric: &Metric) -> Vec<Sample> {
        let Source::Network(column) = metric.source else {
            return Vec::new();
        };
        let sample =
            |(name, row): &(String, Vec<u64>)| Some((vec![name.clone()], *row.get(column)? as f64));
        self.0.iter().filter_map(sample).collect()
    }

    fn parse(table: &str) -> Self {
        let rows = table.lines().filter_map(|line| {
            let (name, numbers) = line.split_once(':')?;
            let numbers = numbers.split_whitespace().filter_map(|it| it.parse().ok());
            Some((name.trim().to_owned(), numbers.collect()))
        });
        Self(rows.filter(|(name, _)| name != "lo").collect())
    }
}

/// `/dev/sda` for `8:0`. An unknown device keeps its numbers.
#[must_use]
pub fn device_path(numbers: &str) -> String {
    let target = fs::read_link(format!("/sys/dev/block/{numbers}")).unwrap_or_default();
    let path = target
        .file_name()
        .map(|name| format!("/dev/{}", name.display()));
    path.unwrap_or_else(|| numbers.to_owned())
}
