//! The cgroup that caps the server's memory and counts its CPU time, with cgroup v1 or v2.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use harness::eventually;

const ROOT: &str = "/sys/fs/cgroup";
const CAP: &str = "1G";

/// Dropping it removes it, once its processes have ended.
pub(crate) struct Cgroup {
    memory: PathBuf,
    cpu: PathBuf,
}

impl Cgroup {
    pub(crate) fn new() -> Self {
        let (root, name) = (
            Path::new(ROOT),
            format!("inflate-{:x}", rand::random::<u32>()),
        );
        let (memory, cpu, limit, (swap, none)) = match root.join("memory").is_dir() {
            true => (
                "memory",
                "cpuacct",
                "memory.limit_in_bytes",
                ("memory.swappiness", "0"),
            ),
            false => ("", "", "memory.max", ("memory.swap.max", "0")),
        };
        let group = Self {
            memory: root.join(memory).join(&name),
            cpu: root.join(cpu).join(&name),
        };
        fs::create_dir_all(&group.memory).unwrap();
        fs::create_dir_all(&group.cpu).unwrap();
        fs::write(group.memory.join(limit), CAP).unwrap();
        // A kernel without swap has no such file.
        if group.memory.join(swap).exists() {
            fs::write(group.memory.join(swap), none).unwrap();
        }
        group
    }

    /// A shell command that moves its shell into the cgroup.
    pub(crate) fn enter(&self) -> String {
        let (memory, cpu) = (self.memory.display(), self.cpu.display());
        format!("echo $$ >{memory}/cgroup.procs && echo $$ >{cpu}/cgroup.procs")
    }

    pub(crate) fn cpu_time(&self) -> Duration {
        if let Ok(usage) = fs::read_to_string(self.cpu.join("cpuacct.usage")) {
            return Duration::from_nanos(usage.trim().parse().unwrap());
        }
        let stat = fs::read_to_string(self.cpu.join("cpu.stat")).unwrap();
        let usage = stat.lines().find_map(|it| it.strip_prefix("usage_usec "));
        Duration::from_micros(usage.unwrap().parse().unwrap())
    }
}

impl Drop for Cgroup {
    fn drop(&mut self) {
        for path in [&self.memory, &self.cpu] {
            let is_gone = || fs::remove_dir(path).is_ok() || !path.exists();
            if !eventually(Duration::from_secs(20), is_gone) {
                println!("failed to remove {}", path.display());
            }
        }
    }
}
