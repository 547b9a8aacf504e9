//! The limits of a node's cgroup.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context, ensure};

use crate::local_cluster::state::Size;

/// A new cgroup's period is 100 ms.
const QUOTA_MICROSECONDS_PER_MILLICORE: i64 = 100;

/// Sets the limits of a new cgroup, given its directory in each hierarchy.
pub(super) fn set(directories: &[PathBuf], size: Size) -> anyhow::Result<()> {
    let write = |name: &str, value: i64| -> anyhow::Result<bool> {
        let mut files = directories.iter().map(|it| it.join(name));
        let Some(file) = files.find(|it| it.exists()) else {
            return Ok(false);
        };
        fs::write(&file, value.to_string())
            .with_context(|| format!("failed to write {value} to {}", file.display()))?;
        Ok(true)
    };
    if let Some(millicores) = size.millicores {
        let quota = millicores * QUOTA_MICROSECONDS_PER_MILLICORE;
        ensure!(
            write("cpu.max", quota)? || write("cpu.cfs_quota_us", quota)?,
            "failed to limit the node's CPUs: the host lacks the cpu cgroup controller"
        );
    }
    if let Some(bytes) = size.memory {
        ensure!(
            write("memory.max", bytes)? || write("memory.limit_in_bytes", bytes)?,
            "failed to limit the node's memory: the host lacks the memory cgroup controller"
        );
        // Swap would extend the node's memory. Each cgroup version has some of these files.
        write("memory.swap.max", 0)?;
        write("memory.memsw.limit_in_bytes", bytes)?;
        write("memory.swappiness", 0)?;
    }
    Ok(())
}

#[test]
fn a_size_is_enforced_on_cgroup_v2_or_refused() {
    let cgroup = tempfile::tempdir().unwrap();
    let directories = [cgroup.path().to_owned()];
    let size = Size {
        millicores: Some(1500),
        memory: Some(1 << 30),
    };
    let files = ["cpu.max", "memory.swap.max", "memory.max"].map(|it| cgroup.path().join(it));
    for file in &files {
        assert!(set(&directories, size).is_err());
        fs::write(file, "max").unwrap();
    }
    set(&directories, size).unwrap();
    let values = files.map(|it| fs::read_to_string(it).unwrap());
    assert_eq!(values, ["150000", "0", "1073741824"]);
}
