//! Growth of the members' memory and data directories during a row.

use std::fs;

use super::MEMBERS;
use super::measurements::{Measurement, Sample};
use super::testbed::Testbed;

const MIB: u64 = 1 << 20;

/// Each member's use when the fault began.
pub(super) struct Baseline {
    memory: Vec<u64>,
    disk: Vec<u64>,
}

impl Baseline {
    /// Records the present use, and resets the kernel's record of each member's peak memory.
    pub(super) fn take(testbed: &Testbed<'_>) -> anyhow::Result<Baseline> {
        let (mut memory, mut disk) = (Vec::new(), Vec::new());
        for member in 0..MEMBERS {
            if let Some(pid) = testbed.cluster.pid(member) {
                fs::write(format!("/proc/{pid}/clear_refs"), "5")?;
            }
            memory.push(peak_memory(testbed, member));
            disk.push(testbed.disks[member].used()?);
        }
        Ok(Baseline { memory, disk })
    }

    /// The growth up to each member's peak. A member that restarted is compared with its predecessor.
    pub(super) fn memory_growth(&self, testbed: &Testbed<'_>) -> Vec<Sample> {
        let growth = |member: usize| {
            let bytes = peak_memory(testbed, member).saturating_sub(self.memory[member]);
            Sample::new(Measurement::Memory, "server", None, bytes / MIB)
        };
        (0..MEMBERS).map(growth).collect()
    }

    pub(super) fn disk_growth(&self, testbed: &Testbed<'_>) -> anyhow::Result<Vec<Sample>> {
        let growth = |member: usize| {
            let bytes = testbed.disks[member]
                .used()?
                .saturating_sub(self.disk[member]);
            Ok(Sample::new(Measurement::Disk, "server", None, bytes / MIB))
        };
        (0..MEMBERS).map(growth).collect()
    }
}

/// The peak resident set in bytes; 0 for a member that is down.
fn peak_memory(testbed: &Testbed<'_>, member: usize) -> u64 {
    let read = || {
        let pid = testbed.cluster.pid(member)?;
        let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
        let line = status
            .lines()
            .find_map(|line| line.strip_prefix("VmHWM:"))?;
        line.split_whitespace().next()?.parse::<u64>().ok()
    };
    read().unwrap_or(0) * 1024
}
