//! The host's access to a node's `/var/lib`, in which a symlink may mean something else than it does on the host.
//!
//! The host follows a relative symlink that stays inside, and an absolute one to files that it shares with the node.
//! Any other could lead to the keys or the store of another cluster, and is refused.
//!
//! [`read`] holds against a symlink that appears meanwhile. The functions that return a path check it only once.

#[cfg(test)]
mod tests;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use beneath::Root;

use super::state::{Cluster, Node};
use crate::state::data_dir::cluster_files::ClusterFiles;

/// The directories that belong to the kernel or to the node, with or without private files.
pub(super) const SPECIAL: [&str; 8] = [
    "/dev",
    "/proc",
    "/run",
    "/sys",
    "/var/lib",
    "/var/lock",
    "/var/log",
    "/var/run",
];
/// The `/opt` of a node that shares the host's files and has no built-in pod network.
pub(super) const OPT: &str = "opt";
/// What the host reads below `pki`, beside the [`ClusterFiles`].
const KEY_PAIRS: [&str; 4] = ["admin", "apiserver-etcd-client", "etcd/peer", "etcd/server"];
const FILE_SIZE_MAX: u64 = 1 << 20;

/// A path that no symlink leads out of its root.
struct Location {
    root: PathBuf,
    below: PathBuf,
}

/// The host's path for `path`, which is relative to the node's `/var/lib` and need not exist.
pub(super) fn on_host(
    cluster: &Cluster,
    node: &Node,
    path: impl AsRef<Path>,
) -> anyhow::Result<PathBuf> {
    locate(cluster, node, path.as_ref())?;
    Ok(cluster.home.node_dir(node).join("lib").join(path))
}

/// A server's data directory, for code that reads the keys in it.
pub(crate) fn data_dir(cluster: &Cluster, server: &Node) -> anyhow::Result<PathBuf> {
    let mut names: Vec<String> = ClusterFiles::names().map(str::to_owned).collect();
    for pair in KEY_PAIRS {
        names.extend([format!("{pair}.crt"), format!("{pair}.key")]);
    }
    for name in names {
        locate(cluster, server, &Path::new("pintle/pki").join(name))?;
    }
    locate(cluster, server, Path::new("pintle/admin.kubeconfig"))?;
    Ok(cluster.home.data_dir(server))
}

/// Reads a regular file, whose `path` is relative to the node's `/var/lib`.
pub(super) fn read(cluster: &Cluster, node: &Node, path: &str) -> anyhow::Result<String> {
    let Location { root, below } = locate(cluster, node, Path::new(path))?;
    let failed = || format!("failed to read {}", root.join(&below).display());
    let directory = Root::volume(&root).with_context(failed)?;
    let bytes = directory.read(&below, FILE_SIZE_MAX).with_context(failed)?;
    String::from_utf8(bytes).with_context(failed)
}

/// Whether there is a symlink anywhere below a directory.
pub(super) fn any_below(directory: &Path) -> std::io::Result<bool> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let kind = entry.file_type()?;
        if kind.is_symlink() || (kind.is_dir() && any_below(&entry.path())?) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn locate(cluster: &Cluster, node: &Node, path: &Path) -> anyhow::Result<Location> {
    let mut root = cluster.home.node_dir(node).join("lib");
    let mut below = PathBuf::new();
    for name in path {
        below.push(name);
        let link = root.join(&below);
        let Ok(target) = fs::read_link(&link) else {
            continue;
        };
        let refused = || {
            format!(
                "the host cannot follow the symlink {} of {}: move the files to its place",
                link.display(),
                node.name
            )
        };
        if target.is_relative() {
            ensure!(Root::volume(&root)?.find(&below).is_ok(), refused());
            continue;
        }
        let real = target.canonicalize().with_context(refused)?;
        let is_same = is_shared(cluster, node, &target) && is_shared(cluster, node, &real);
        ensure!(is_same, refused());
        if real.is_dir() {
            root = real;
            below = PathBuf::new();
        } else {
            root = osutil::fs::parent(&real).to_path_buf();
            below = PathBuf::from(real.file_name().unwrap_or_default());
        }
    }
    Ok(Location { root, below })
}

/// Whether the node has the host's file at this path.
pub(super) fn is_shared(cluster: &Cluster, node: &Node, path: &Path) -> bool {
    let mounts = cluster.spec.mounts_of(node);
    let around = mounts.filter(|it| path.starts_with(&it.node_path));
    if let Some(mount) = around.max_by_key(|it| it.node_path.as_os_str().len()) {
        return mount.host_path == mount.node_path;
    }
    let is_own = SPECIAL.iter().any(|it| path.starts_with(it))
        || path.starts_with("/etc/kubernetes")
        || (path.starts_with("/opt") && cluster.home.node_dir(node).join(OPT).exists());
    !is_own && !cluster.spec.has_private_files
}
