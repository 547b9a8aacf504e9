//! A node's view of the file system. It is built in this order, in the node's mount namespace only:
//!
//! 1. the host's files, shared or behind a [`private_root`] that lacks the [`homes`];
//! 2. the node's own `/run`, `/proc`, `/sys` and [`etc`];
//! 3. parts of its directory, such as `/var/lib`, and a clone's [`inherited`] copies;
//! 4. the mounts that the user has [`requested`].
//!
//! The host sees none of these mounts, so removing or copying a node's directory never reaches through one.

mod etc;
mod homes;
pub(crate) mod inherited;
mod paths;
mod private_root;
mod requested;
mod tree;
mod upper;

use std::fs;
use std::io;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use anyhow::Context;
use rustix::mount::{
    MountPropagationFlags, UnmountFlags, mount_bind, mount_bind_recursive, mount_change,
    mount_move, unmount,
};

pub(crate) use self::homes::Homes;
pub(crate) use self::paths::{BIN_DIR, CONFIG, DATA_DIR, IMAGES_DIR};
use self::paths::{OLD_SYS, PROGRAM_DIR};
use self::requested::Requested;
pub(crate) use self::requested::{check, check_source};
use self::tree::{Tree, mount_new};
pub(crate) use self::upper::IMAGE as FILES_IMAGE;
use super::cgroup::Cgroup;
use super::node_links::{self, OPT, SPECIAL};
use super::state::{Cluster, Node};
use super::{node_flags, program};
use crate::running::shared_files;

/// What a node has written outside `/var/lib`, `/var/log` and [`OPT`], relative to its directory.
pub(crate) const WRITTEN: [&str; 4] = [upper::LAYER, upper::IMAGE, inherited::DIRECTORY, CERTS];
const CERTS: &str = "certs.d";

/// Sets up the mount namespace of this process, which is a new one.
pub(crate) fn set_up(cluster: &Cluster, node: &Node, cgroup: &Cgroup) -> anyhow::Result<()> {
    // The host's later mounts and unmounts arrive here, and none of these leave.
    let downstream = MountPropagationFlags::DOWNSTREAM | MountPropagationFlags::REC;
    mount_change("/", downstream).context("failed to detach the mounts from the host's")?;
    // All that comes from the host is read before anything covers it.
    let program = program::of(&cluster.home, node)?;
    let own = own_directories(cluster, node, &program)?;
    let requested = Requested::open(cluster, node)?;
    let etc = etc::Files::of(cluster, node);
    let unshared = unshared_paths(cluster, node);

    if cluster.spec.has_private_files {
        private_root::enter(cluster, node, &etc)
            .context("failed to set up private files, which --private-files=false does without")?;
    }
    mount_new("tmpfs", "/run", "mode=755")?;
    populate(&program).context("failed to write the node's files")?;
    mount_new("proc", "/proc", "")?;
    sys(cgroup).context("failed to mount /sys")?;
    if !cluster.spec.has_private_files {
        etc.cover().context("failed to set up /etc")?;
        shared_files::announce(&unshared)?;
    }
    for tree in own {
        tree.attach()?;
    }
    requested.attach()?;
    // For `mountPropagation` of pods.
    let shared = MountPropagationFlags::SHARED | MountPropagationFlags::REC;
    mount_change("/", shared).context("failed to make the mounts shared")
}

/// Where a node without private files does not simply have the host's.
pub(crate) fn unshared_paths(cluster: &Cluster, node: &Node) -> Vec<PathBuf> {
    let mut paths = Vec::from(SPECIAL.map(PathBuf::from));
    paths.push("/etc".into());
    if has_own_opt(cluster) {
        paths.push("/opt".into());
    }
    paths.extend(cluster.spec.mounts_of(node).map(|it| it.node_path.clone()));
    paths
}

/// A symlink on the way to a node's volumes that does not lead to the same files on the host.
pub(crate) fn link_to_hidden_volumes(cluster: &Cluster, node: &Node) -> Option<PathBuf> {
    let lib = cluster.home.node_dir(node).join("lib");
    let volumes = Path::new("pintle/volumes");
    let entries = fs::read_dir(lib.join(volumes))
        .into_iter()
        .flatten()
        .flatten();
    let mut paths = vec![PathBuf::from("pintle"), volumes.to_owned()];
    paths.extend(entries.map(|it| volumes.join(it.file_name())));
    paths
        .into_iter()
        .find(|path| node_links::on_host(cluster, node, path).is_err())
        .map(|path| lib.join(path))
}

/// CNI plugins install their programs in `/opt/cni/bin`. Private files include that anyway.
fn has_own_opt(cluster: &Cluster) -> bool {
    !cluster.spec.has_private_files && node_flags::disables_pod_network(cluster)
}

fn own_directories(cluster: &Cluster, node: &Node, program: &Path) -> anyhow::Result<Vec<Tree>> {
    let directory = cluster.home.node_dir(node);
    let open = |from: PathBuf, to: &str| {
        fs::create_dir_all(&from)
            .with_context(|| format!("failed to create {}", from.display()))?;
        Tree::of(&from, to)
    };
    let mut trees = vec![
        Tree::of(osutil::fs::parent(program), PROGRAM_DIR)?.read_only(),
        open(cluster.home.images_dir(), IMAGES_DIR)?.read_only(),
        open(directory.join("log"), "/var/log")?,
        open(directory.join("lib"), "/var/lib")?,
        open(directory.join(CERTS), "/etc/containerd/certs.d")?,
    ];
    if has_own_opt(cluster) && inherited::find(&directory, Path::new("/opt")).is_none() {
        trees.push(open(directory.join(OPT), "/opt")?);
    }
    trees.extend(inherited::open(&directory)?);
    for file in node_flags::config_files(&cluster.spec, node) {
        if file.starts_with("/opt") && file.exists() && node_flags::disables_pod_network(cluster) {
            trees.push(Tree::of(&file, &file)?.read_only());
        }
    }
    Ok(trees)
}

fn populate(program: &Path) -> io::Result<()> {
    fs::create_dir_all(BIN_DIR)?;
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
    mount_new("sysfs", "/sys", "")?;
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
