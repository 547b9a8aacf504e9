//! The cgroup of shims. systemd kills all processes in a unit's cgroup when the unit stops, so a shim leaves the
//! server's cgroup in the hierarchies by which systemd tracks processes.

use std::path::Path;
use std::{fs, io};

const TOP: &str = "/sys/fs/cgroup";

/// Moves a shim to `<root>/shims`, if its pod's cgroup is below `<root>/kubepods`. A kubelet without a root of its own
/// would never remove that cgroup, so its shims stay.
pub(super) fn leave_unit(pid: i32, pod_cgroup: &str) -> io::Result<()> {
    let (root, _) = pod_cgroup.split_once("/kubepods").unwrap_or_default();
    let root = root.trim_matches('/');
    if root.is_empty() {
        return Ok(());
    }
    let is_unified = Path::new(TOP).join("cgroup.controllers").exists();
    for line in fs::read_to_string("/proc/self/cgroup")?.lines() {
        let hierarchy = match line.splitn(3, ':').collect::<Vec<_>>()[..] {
            [_, _, "/"] => continue,
            [_, "name=systemd", _] => "systemd",
            [_, "", _] if is_unified => "",
            [_, "", _] => "unified",
            _ => continue,
        };
        let hierarchy = Path::new(TOP).join(hierarchy);
        if hierarchy.join("cgroup.procs").exists() {
            let directory = hierarchy.join(root).join("shims");
            crate::mode::create_directories(&directory)?;
            fs::write(directory.join("cgroup.procs"), pid.to_string())?;
        }
    }
    Ok(())
}
