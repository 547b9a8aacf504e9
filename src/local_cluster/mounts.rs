//! A node's view of the file system: the host's, with its own `/etc`, `/proc`, `/run`, `/sys`, `/var/lib` and
//! `/var/log`. Nothing is created on the host but in the node's directory.

use std::ffi::CString;
use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use anyhow::Context;
use rustix::mount::{
    MountFlags, MountPropagationFlags, UnmountFlags, mount, mount_bind, mount_bind_recursive,
    mount_change, mount_move, unmount,
};

use super::cgroup::Cgroup;
use super::dns;
use super::state::{Cluster, Node};
use crate::state::settings::addons::Addon;

/// The same on every node, so that paths in objects and records stay right in a clone.
pub(crate) const DATA_DIR: &str = "/var/lib/pintle";
/// The cluster's image archives.
pub(crate) const IMAGES_DIR: &str = "/run/node/images";
/// A directory with `pintle` in it.
pub(crate) const BIN_DIR: &str = "/run/node/bin";
/// A config file that names the data directory, for commands on the node.
pub(crate) const CONFIG: &str = "/run/node/config.yaml";
/// The directory of the binary, which may be in one that is covered. The runtime cannot seal a file that is a mount.
const PROGRAM_DIR: &str = "/run/node/program";
const OLD_SYS: &str = "/run/node/sys";
const ETC_LAYERS: &str = "/run/node/etc";

/// Sets up the mount namespace of this process, which is a new one.
pub(crate) fn set_up(cluster: &Cluster, node: &Node, cgroup: &Cgroup) -> anyhow::Result<()> {
    // The host's later mounts and unmounts arrive here, and none of these leave.
    let downstream = MountPropagationFlags::DOWNSTREAM | MountPropagationFlags::REC;
    mount_change("/", downstream).context("failed to detach the mounts from the host's")?;
    let (program, resolv_conf) = (
        std::env::current_exe()?,
        dns::resolv_conf(cluster.spec.name_server()),
    );
    let directory = cluster.home.node_dir(node);
    // Opened before anything covers them.
    let mut binds = vec![
        (osutil::fs::parent(&program).to_owned(), PROGRAM_DIR),
        (cluster.home.images_dir(), IMAGES_DIR),
        (directory.join("log"), "/var/log"),
        (directory.join("lib"), "/var/lib"),
    ];
    // CNI plugins install their programs in /opt/cni/bin.
    let pod_network = Addon::PodNetwork.name();
    if cluster
        .spec
        .arguments
        .iter()
        .flat_map(|it| it.split(['=', ',']))
        .any(|it| it == pod_network)
    {
        binds.push((directory.join("opt"), "/opt"));
    }
    let binds = Vec::from_iter(binds.into_iter().map(|(from, to)| {
        fs::create_dir_all(&from)
            .and(File::open(from))
            .map(|it| (it, to))
    }));
    new("tmpfs", "/run", "mode=755")?;
    for bind in binds {
        let (from, to) = bind.context("failed to open the node's directories")?;
        fs::create_dir_all(to)?;
        mount_bind_recursive(format!("/proc/self/fd/{}", from.as_raw_fd()), to)
            .with_context(|| format!("failed to mount {to}"))?;
    }
    populate(&program).context("failed to write the node's files")?;
    new("proc", "/proc", "")?;
    sys(cgroup).context("failed to mount /sys")?;
    etc(cluster, node, &resolv_conf).context("failed to set up /etc")?;
    // For `mountPropagation` of pods.
    let shared = MountPropagationFlags::SHARED | MountPropagationFlags::REC;
    mount_change("/", shared).context("failed to make the mounts shared")
}

fn populate(program: &Path) -> io::Result<()> {
    fs::create_dir(BIN_DIR)?;
    let program = Path::new(PROGRAM_DIR).join(program.file_name().unwrap_or_default());
    symlink(program, Path::new(BIN_DIR).join("pintle"))?;
    fs::write(CONFIG, format!("data-dir: {DATA_DIR}\n"))
}

/// Mounts a sysfs that shows the node's links, with the host's mounts below it and the node's cgroups as the roots.
fn sys(cgroup: &Cgroup) -> anyhow::Result<()> {
    for (directory, root) in cgroup.directories() {
        mount_bind(directory, root)?;
    }
    fs::create_dir(OLD_SYS)?;
    mount_bind_recursive("/sys", OLD_SYS)?;
    unmount("/sys", UnmountFlags::DETACH)?;
    new("sysfs", "/sys", "")?;
    let mut moved: Vec<PathBuf> = Vec::new();
    for point in sys::mount::points_below(Path::new(OLD_SYS))? {
        let target = Path::new("/sys").join(point.strip_prefix(OLD_SYS)?);
        let is_carried = moved.iter().any(|it| point.starts_with(it));
        if point != Path::new(OLD_SYS) && !is_carried && target.exists() {
            mount_move(&point, target)?;
            moved.push(point);
        }
    }
    unmount(OLD_SYS, UnmountFlags::DETACH)?;
    Ok(fs::remove_dir(OLD_SYS)?)
}

/// Covers `/etc` with an overlay. A file that is mounted over would reappear when the host replaces it.
fn etc(cluster: &Cluster, node: &Node, resolv_conf: &str) -> anyhow::Result<()> {
    let (upper, work) = (format!("{ETC_LAYERS}/upper"), format!("{ETC_LAYERS}/work"));
    fs::create_dir_all(&upper)?;
    fs::create_dir(&work)?;
    let (name, address) = (&node.name, node.address);
    let hosts = fs::read_to_string("/etc/hosts").unwrap_or_default();
    let ips = cluster.spec.node_ips(node);
    let own = Vec::from_iter(ips.iter().map(|ip| format!("{ip} {name}"))).join("\n");
    let machine_id = format!("{:032x}\n", u128::from(address.to_bits()) | (1 << 127));
    for (file, text) in [
        ("resolv.conf", resolv_conf.to_owned()),
        ("hostname", format!("{name}\n")),
        ("hosts", format!("{}\n{own}\n", hosts.trim_end())),
        ("machine-id", machine_id),
    ] {
        fs::write(Path::new(&upper).join(file), text)?;
    }
    let options = format!("lowerdir=/etc,upperdir={upper},workdir={work}");
    new("overlay", "/etc", &options)?;
    // A node would adopt the host's CNI configuration.
    if Path::new("/etc/cni").is_dir() {
        new("tmpfs", "/etc/cni", "mode=755")?;
    }
    Ok(())
}

fn new(kind: &str, target: &str, options: &str) -> anyhow::Result<()> {
    let options = CString::new(options)?;
    match mount(kind, target, kind, MountFlags::empty(), options.as_c_str()) {
        Err(rustix::io::Errno::NODEV) => {
            anyhow::bail!("the kernel has no {kind}: install its module and run `modprobe {kind}`")
        }
        mounted => mounted.with_context(|| format!("failed to mount {kind} at {target}")),
    }
}
