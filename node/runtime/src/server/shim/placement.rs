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
    let groups = procfs::process::Process::myself().and_then(|own| own.cgroups());
    for group in groups.map_err(io::Error::other)? {
        let hierarchy = match group.controllers.join(",").as_str() {
            _ if group.pathname == "/" => continue,
            "name=systemd" => "systemd",
            "" if is_unified => "",
            "" => "unified",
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
