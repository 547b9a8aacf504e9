//! cgroup accounting: reads the resource usage of a cgroup's processes.

use std::fs;
use std::path::Path;

use crate::spec::CgroupDir;

/// A cgroup's cumulative counters and current usage.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Usage {
    pub(crate) cpu_nanoseconds: u64,
    /// In bytes, including page cache.
    pub(crate) memory: u64,
    /// None without a limit.
    pub(crate) memory_max: Option<u64>,
    /// Inactive page cache, in bytes.
    pub(crate) inactive_file: u64,
    /// Anonymous memory, in bytes.
    pub(crate) anonymous: u64,
    pub(crate) page_faults: u64,
    pub(crate) major_page_faults: u64,
    pub(crate) processes: u64,
}

/// Reads a cgroup's usage. Unreadable values count as zero.
pub(crate) fn read(groups: &[CgroupDir]) -> Usage {
    let mut usage = Usage::default();
    for group in groups {
        let file = |name: &str| Text::read(&group.directory, name);
        match &group.hierarchy {
            None => {
                usage.cpu_nanoseconds = file("cpu.stat").of("usage_usec") * 1000;
                usage.memory = file("memory.current").number();
                usage.memory_max = file("memory.max").0.trim().parse().ok();
                usage.processes = file("pids.current").number();
                usage.memory_details(
                    &file("memory.stat"),
                    ["inactive_file", "anon", "pgfault", "pgmajfault"],
                );
            }
            Some(hierarchy) => {
                for controller in hierarchy.split(',') {
                    usage.add(controller, &file);
                }
            }
        }
    }
    usage
}

/// Whether the group's own CPU time is limited.
pub(crate) fn has_cpu_quota(groups: &[CgroupDir]) -> bool {
    let is_set = |group: &CgroupDir, name: &str| {
        let text = Text::read(&group.directory, name);
        text.0.starts_with(|first: char| first.is_ascii_digit())
    };
    groups
        .iter()
        .any(|group| is_set(group, "cpu.max") || is_set(group, "cpu.cfs_quota_us"))
}

/// cgroup v1 reports no limit as the maximum page count, which exceeds this.
const UNLIMITED: u64 = 1 << 60;

impl Usage {
    fn add(&mut self, controller: &str, file: &dyn Fn(&str) -> Text) {
        match controller {
            "cpuacct" => self.cpu_nanoseconds = file("cpuacct.usage").number(),
            "pids" => self.processes = file("pids.current").number(),
            "memory" => {
                self.memory = file("memory.usage_in_bytes").number();
                let max = file("memory.limit_in_bytes").number();
                self.memory_max = Some(max).filter(|max| (1..UNLIMITED).contains(max));
                let names = [
                    "total_inactive_file",
                    "total_rss",
                    "total_pgfault",
                    "total_pgmajfault",
                ];
                self.memory_details(&file("memory.stat"), names);
            }
            _ => {}
        }
    }

    fn memory_details(&mut self, text: &Text, names: [&str; 4]) {
        let [inactive_file, anonymous, page_faults, major_page_faults] = names;
        self.inactive_file = text.of(inactive_file);
        self.anonymous = text.of(anonymous);
        self.page_faults = text.of(page_faults);
        self.major_page_faults = text.of(major_page_faults);
    }
}

/// The contents of a cgroup file: a number, or keys with numbers.
struct Text(String);

impl Text {
    fn read(directory: &Path, name: &str) -> Self {
        Self(fs::read_to_string(directory.join(name)).unwrap_or_default())
    }

    fn number(&self) -> u64 {
        self.0.trim().parse().unwrap_or_default()
    }

    fn of(&self, name: &str) -> u64 {
        let mut pairs = self.0.lines().filter_map(|line| line.split_once(' '));
        let found = pairs.find(|(one, _)| *one == name);
        found.map_or(0, |(_, number)| number.trim().parse().unwrap_or_default())
    }
}
