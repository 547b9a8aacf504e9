//! A node that has only a part of its machine, such as one in a container.
//!
//! `/proc` describes the whole machine. Such a node's usage is that of the root of its cgroup namespace, and whoever
//! made that cgroup enforces the limits.

#[cfg(test)]
mod tests;

use std::fs;
use std::path::Path;
use std::str::FromStr;

use api::quantity::Quantity;

/// The value of `--capacity`. A resource that it leaves out is the machine's.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Capacity {
    pub(crate) millicores: Option<i64>,
    /// In bytes.
    pub(crate) memory: Option<i64>,
}

#[derive(Debug, thiserror::Error)]
#[error("expected positive quantities of cpu and memory, such as cpu=1500m,memory=2Gi")]
pub(crate) struct InvalidCapacity;

/// What all processes of the node use, in bytes and nanoseconds.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Usage {
    pub(crate) cpu: u64,
    pub(crate) memory: u64,
    /// The memory without the inactive page cache.
    pub(crate) working_set: u64,
    pub(crate) anonymous: u64,
}

impl Capacity {
    /// The node's usage, unless it is the whole machine.
    pub(crate) fn usage(self) -> Option<Usage> {
        if self == Self::default() {
            return None;
        }
        Usage::read(Path::new("/sys/fs/cgroup"))
    }

    /// The bytes that are left of the node's memory, if that is limited.
    pub(crate) fn available_memory(self) -> Option<i64> {
        let limit = self.memory?;
        Some(limit.saturating_sub_unsigned(self.usage()?.working_set))
    }
}

impl FromStr for Capacity {
    type Err = InvalidCapacity;

    fn from_str(text: &str) -> Result<Self, InvalidCapacity> {
        let mut capacity = Self::default();
        for pair in text.split(',') {
            let (name, amount) = pair.split_once('=').ok_or(InvalidCapacity)?;
            let amount = Quantity::parse(amount).ok().filter(|it| it.sign().is_gt());
            match (name, amount) {
                ("cpu", Some(amount)) => capacity.millicores = Some(amount.milli_value()),
                ("memory", Some(amount)) => capacity.memory = Some(amount.value()),
                _ => return Err(InvalidCapacity),
            }
        }
        Ok(capacity)
    }
}

impl Usage {
    /// Reads the root cgroup of the v2 hierarchy at `mount`, or of the v1 hierarchies below it.
    fn read(mount: &Path) -> Option<Self> {
        let number = |file: &str, prefix: &str| -> Option<u64> {
            let text = fs::read_to_string(mount.join(file)).ok()?;
            text.lines()
                .find_map(|line| line.strip_prefix(prefix)?.parse().ok())
        };
        if let Some(memory) = number("memory.current", "") {
            return Some(Self {
                cpu: number("cpu.stat", "usage_usec ")?.saturating_mul(1000),
                memory,
                working_set: memory.saturating_sub(number("memory.stat", "inactive_file ")?),
                anonymous: number("memory.stat", "anon ")?,
            });
        }
        let memory = number("memory/memory.usage_in_bytes", "")?;
        let inactive = number("memory/memory.stat", "total_inactive_file ")?;
        Some(Self {
            cpu: number("cpuacct/cpuacct.usage", "")?,
            memory,
            working_set: memory.saturating_sub(inactive),
            anonymous: number("memory/memory.stat", "total_rss ")?,
        })
    }
}
