//! The mounts that make a user's namespaces look like a machine of their own. The host's files stay where they are.

use std::fs;
use std::io;
use std::path::Path;

use anyhow::Context;
use rustix::fs::CWD;
use rustix::mount::{
    MountFlags, MoveMountFlags, OpenTreeFlags, mount, mount_bind, move_mount, open_tree,
};

use super::network::DNS;

const RESTRICTED: MountFlags = MountFlags::NOSUID.union(MountFlags::NODEV);
/// What stays of the host's `/run`: users' files, removable disks, and the programs of NixOS. The sockets of the
/// host's services, such as systemd and firewalld, are not the node's.
const KEPT: [&str; 3] = ["/run/user", "/run/media", "/run/current-system"];
const RESOLV_CONF: &str = "/etc/resolv.conf";

/// Mounts the `/proc` of the caller's PID namespace.
pub(super) fn make_proc() -> io::Result<()> {
    let flags = RESTRICTED | MountFlags::NOEXEC;
    Ok(mount("proc", "/proc", "proc", flags, None)?)
}

/// Mounts `/sys`, `/run`, `/var/log` and `/etc/resolv.conf`, and hides the host's CNI configuration.
pub(super) fn make_others() -> anyhow::Result<()> {
    // It shows the node's interfaces, and has nothing at `/sys/fs/cgroup`.
    let flags = RESTRICTED | MountFlags::NOEXEC;
    mount("sysfs", "/sys", "sysfs", flags, None).context("failed to mount /sys")?;
    // It may be a link into `/run`.
    let resolv_conf = fs::canonicalize(RESOLV_CONF);
    let hosts = fs::read_to_string(RESOLV_CONF).unwrap_or_default();
    replace_run().context("failed to mount /run")?;
    if let Ok(path) = resolv_conf {
        replace_resolv_conf(&path, &hosts)
            .with_context(|| format!("failed to replace {RESOLV_CONF}"))?;
    }
    if Path::new("/var/log").is_dir() {
        tmpfs("/var/log").context("failed to mount /var/log")?;
    }
    if Path::new("/etc/cni").is_dir() {
        tmpfs("/etc/cni").context("failed to hide /etc/cni")?;
    }
    Ok(())
}

fn tmpfs(point: &str) -> io::Result<()> {
    Ok(mount("tmpfs", point, "tmpfs", RESTRICTED, c"mode=755")?)
}

fn replace_run() -> io::Result<()> {
    let flags = OpenTreeFlags::OPEN_TREE_CLONE
        | OpenTreeFlags::OPEN_TREE_CLOEXEC
        | OpenTreeFlags::AT_RECURSIVE;
    let kept = KEPT.map(|path| Some((path, open_tree(CWD, path, flags).ok()?)));
    tmpfs("/run")?;
    for (path, tree) in kept.into_iter().flatten() {
        fs::create_dir(path)?;
        move_mount(tree, "", CWD, path, MoveMountFlags::MOVE_MOUNT_F_EMPTY_PATH)?;
    }
    Ok(())
}

/// Keeps the host's search domains and options, but not its servers: one on the host's loopback is out of reach.
fn replace_resolv_conf(path: &Path, hosts: &str) -> io::Result<()> {
    const OWN: &str = "/run/resolv.conf";
    let is_kept = |line: &&str| line.starts_with("search") || line.starts_with("options");
    let kept: Vec<&str> = hosts.lines().filter(is_kept).collect();
    let text = format!("nameserver {DNS}\n{}\n", kept.join("\n"));
    fs::write(OWN, &text)?;
    if path.starts_with("/run") {
        fs::create_dir_all(osutil::fs::parent(path))?;
        return fs::write(path, text);
    }
    Ok(mount_bind(OWN, path)?)
}
