//! Benchmark metadata: hardware, kernel, server versions and start time, without which results cannot be compared.

use std::path::Path;

use anyhow::bail;
use serde::Serialize;

use crate::cluster::Cluster;
use crate::compare::Conditions;

/// `f_type` of file systems that live in memory: tmpfs and ramfs.
const IN_MEMORY: [u32; 2] = [0x0102_1994, 0x8584_58f6];

/// The conditions of a report.
#[derive(Debug, Clone, Serialize)]
pub struct About {
    /// When it began, UTC.
    pub began: String,
    /// CPU cores.
    pub cores: usize,
    /// Memory in MiB.
    pub memory_mib: u64,
    /// The kernel's release.
    pub kernel: String,
    /// Members of each cluster.
    pub nodes: usize,
    /// Rounds of each workload: in each, one run on each side.
    pub repeat: usize,
    /// Our binary's `/version`.
    pub ours: String,
    /// etcd's `/version`.
    pub theirs: String,
}

impl About {
    /// Inspects the machine and starts each cluster once, for its version.
    pub(crate) async fn gather(conditions: &Conditions) -> anyhow::Result<Self> {
        let nodes = conditions.nodes;
        let version = async |binary| Cluster::start(binary, nodes).await?.version().await;
        let ours = version(&conditions.ours).await?;
        let theirs = version(&conditions.theirs).await?;
        Self::here(nodes, conditions.repeat, ours, theirs)
    }

    /// Inspects the machine. `ours` and `theirs` describe the servers.
    pub fn here(nodes: usize, repeat: usize, ours: String, theirs: String) -> anyhow::Result<Self> {
        let uname = rustix::system::uname();
        let memory = rustix::system::sysinfo();
        Ok(Self {
            began: jiff::Timestamp::now()
                .strftime("%Y-%m-%dT%H:%M:%SZ")
                .to_string(),
            cores: std::thread::available_parallelism()?.get(),
            memory_mib: (memory.totalram as u64) * u64::from(memory.mem_unit) / (1 << 20),
            kernel: uname.release().to_string_lossy().into_owned(),
            nodes,
            repeat,
            ours,
            theirs,
        })
    }

    /// The name and value of each condition, for display.
    pub fn lines(&self) -> Vec<(&'static str, String)> {
        let members = match self.nodes {
            1 => "1".into(),
            nodes => format!(
                "{nodes}; CPU time, written bytes and memory are sums over all of them; one \
                 client alone is connected to the leader, several are spread evenly over all"
            ),
        };
        vec![
            ("began", self.began.clone()),
            (
                "machine",
                format!(
                    "{} cores, {} MiB, Linux {}; the generator shares them",
                    self.cores, self.memory_mib, self.kernel
                ),
            ),
            ("ours", self.ours.clone()),
            ("etcd", self.theirs.clone()),
            ("members", members),
            (
                "rounds",
                format!(
                    "{}; in each, one run on each side, taking turns to go first",
                    self.repeat
                ),
            ),
        ]
    }
}

/// Rejects an in-memory file system, on which the results would be meaningless.
pub fn check_disk(directory: &Path) -> anyhow::Result<()> {
    let kind = rustix::fs::statfs(directory)?.f_type;
    if IN_MEMORY
        .iter()
        .any(|memory| i64::from(*memory) == kind as i64)
    {
        bail!(
            "{} is in memory, choose a directory on a disk with --dir",
            directory.display()
        );
    }
    Ok(())
}
