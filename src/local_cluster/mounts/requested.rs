//! The mounts of `--mount` and of a cluster file. Pintle itself never writes through one: none may be where a node
//! keeps and deletes its own files, and no mount point is created inside another.

#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use beneath::{Entry, Root};
use rustix::io::Errno;

use super::paths::DATA_DIR;
use super::tree::Tree;
use crate::local_cluster::state::{Cluster, Mount, Node, Propagation};

/// No mount may cover these, or be inside them.
const RESERVED: [&str; 7] = [
    DATA_DIR,
    "/proc",
    "/run/node",
    "/run/pintle",
    "/sys/fs/cgroup",
    "/var/log/containers",
    "/var/log/pods",
];

#[derive(Debug, thiserror::Error)]
pub(crate) enum InvalidMount {
    #[error("nothing can be mounted at {}, since a node needs its own {reserved}: choose another path", path.display())]
    Reserved {
        path: PathBuf,
        reserved: &'static str,
    },
    #[error("a node's mounts cannot propagate to the host: use HostToContainer")]
    Bidirectional,
    #[error("{} would be deleted with the cluster that it belongs to: mount a directory outside the state directory", .0.display())]
    InStateDir(PathBuf),
}

/// A node's mounts, parents first.
pub(super) struct Requested(Vec<Tree>);

/// Refuses a mount that cannot work on any host.
pub(crate) fn check(mount: &Mount) -> Result<(), InvalidMount> {
    if mount.propagation == Propagation::Bidirectional {
        return Err(InvalidMount::Bidirectional);
    }
    check_target(&mount.node_path)
}

/// Refuses a host path that `delete` could remove. It need not exist yet.
pub(crate) fn check_source(mount: &Mount, state_dir: &Path) -> Result<(), InvalidMount> {
    if resolved(&mount.host_path).starts_with(resolved(state_dir)) {
        return Err(InvalidMount::InStateDir(mount.host_path.clone()));
    }
    Ok(())
}

impl Requested {
    pub(super) fn open(cluster: &Cluster, node: &Node) -> anyhow::Result<Self> {
        let mut trees = Vec::new();
        for mount in cluster.spec.mounts_of(node) {
            ensure!(
                mount.host_path.exists(),
                "{} does not exist: restore it, or run `pintle cluster edit {} --unmount {}`",
                mount.host_path.display(),
                cluster.home.name,
                osutil::shell::word(&mount.node_path)
            );
            let mut tree = Tree::of(&mount.host_path, &mount.node_path)?;
            if mount.propagation == Propagation::None {
                tree = tree.without_propagation();
            }
            if mount.is_read_only {
                tree = tree.read_only();
            }
            trees.push(tree);
        }
        trees.sort_by(|one, other| one.target.cmp(&other.target));
        Ok(Self(trees))
    }

    pub(super) fn attach(self) -> anyhow::Result<()> {
        let mut attached = Vec::new();
        for tree in self.0 {
            let failed = || format!("failed to mount {}", tree.target.display());
            let point = mount_point(&tree, &attached).with_context(failed)?;
            // The node's symlinks may lead anywhere.
            check_target(point.path()).with_context(failed)?;
            tree.attach_at(&point).with_context(failed)?;
            attached.push(point.path().to_owned());
        }
        Ok(())
    }
}

fn mount_point(tree: &Tree, attached: &[PathBuf]) -> anyhow::Result<Entry> {
    let root = Root::file_system(Path::new("/"))?;
    let found = root.resolve(&tree.target, |parent, name, is_last| {
        if !attached.iter().any(|it| parent.path().starts_with(it)) {
            parent.create(name, tree.is_directory() || !is_last)?;
        }
        Ok(())
    });
    ensure!(
        !matches!(found, Err(Errno::NOENT)),
        "it is inside another mount, and missing in that directory of the host: create it there"
    );
    let point = found?;
    ensure!(
        point.is_directory() == tree.is_directory(),
        "one of the host's and the node's path is a directory, and the other is not"
    );
    Ok(point)
}

fn check_target(path: &Path) -> Result<(), InvalidMount> {
    let overlaps = |it: &&str| path.starts_with(it) || Path::new(it).starts_with(path);
    let etc = (path == Path::new("/etc")).then_some("/etc");
    match RESERVED.into_iter().find(overlaps).or(etc) {
        Some(reserved) => Err(InvalidMount::Reserved {
            path: path.to_owned(),
            reserved,
        }),
        None => Ok(()),
    }
}

/// The path without symlinks, as far as it exists.
fn resolved(path: &Path) -> PathBuf {
    let through = |it: &Path| Some(it.canonicalize().ok()?.join(path.strip_prefix(it).ok()?));
    let found = path.ancestors().find_map(through);
    found.unwrap_or_else(|| path.to_owned())
}
