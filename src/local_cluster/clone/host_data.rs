//! The source's data in directories of the host: its writable mounts and, without private files, its `hostPath`
//! volumes. The clone gets copies. An overlay would protect the source too, but would show its later writes.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::Context;

use crate::local_cluster::mounts::{self, inherited};
use crate::local_cluster::state::{Cluster, Mount, Spec};
use crate::local_cluster::{copy, note, space};

/// These, their parents and all in them belong to the host's system.
const SYSTEM_TREES: [&str; 15] = [
    "/bin",
    "/boot",
    "/dev",
    "/lib",
    "/proc",
    "/run",
    "/sbin",
    "/sys",
    "/usr/bin",
    "/usr/lib",
    "/usr/lib64",
    "/usr/libexec",
    "/usr/local/bin",
    "/usr/sbin",
    "/usr/src",
];
/// These and their parents belong to the host's system, but what is in them may be a cluster's.
const SYSTEM_DIRECTORIES: [&str; 9] = [
    "/dev/shm",
    "/etc",
    "/home",
    "/opt",
    "/root",
    "/run/media",
    "/tmp",
    "/usr/share",
    "/var/lib",
];

/// The flags that let a clone write to the host.
#[derive(clap::Args)]
pub(super) struct Sharing {
    /// Mount a file or directory of the host on every node, in place of the copy at that path; repeatable
    #[arg(long, value_name = "HOST_PATH:NODE_PATH[:ro]")]
    mount: Vec<Mount>,
    /// Keep the source's writable mounts instead of copying them, so that both clusters write to the same files
    #[arg(long)]
    share_mounts: bool,
}

impl Sharing {
    pub(super) fn check(&self, state_dir: &Path) -> anyhow::Result<()> {
        for mount in &self.mount {
            mounts::check(mount)?;
            mounts::check_source(mount, state_dir)?;
            resolve(&mount.host_path)?;
        }
        Ok(())
    }

    /// Leads the mounts that a clone has taken from its source to copies, and adds those of the flags.
    pub(super) async fn copy_mounts(&self, cluster: &mut Cluster) -> anyhow::Result<()> {
        let state_dir = cluster.home.state_dir().canonicalize()?;
        for list in mount_lists(&mut cluster.spec) {
            list.retain(|old| self.mount.iter().all(|it| it.node_path != old.node_path));
        }
        let mut originals = BTreeSet::new();
        for mount in mount_lists(&mut cluster.spec).flatten() {
            let path = resolve(&mount.host_path)?;
            // The copies of a source that is itself a clone are deleted with it.
            if (mount.is_read_only || self.share_mounts) && !path.starts_with(&state_dir) {
                continue;
            }
            if is_data(&path, &state_dir) {
                originals.insert(path);
            } else {
                mount.is_read_only = true;
                note(&format!(
                    "{} is not copied, and is read-only in the clone.",
                    path.display()
                ));
            }
        }
        for (number, original) in outermost(&originals).enumerate() {
            check_room(cluster, original).await?;
            let copy = cluster.home.path.join(format!("mounts/{number}"));
            note(&format!(
                "Copying {} to {}.",
                original.display(),
                copy.display()
            ));
            copy::tree(original, &copy).await?;
            for mount in mount_lists(&mut cluster.spec).flatten() {
                if let Ok(rest) = resolve(&mount.host_path)?.strip_prefix(original) {
                    mount.host_path = copy.iter().chain(rest).collect();
                }
            }
        }
        cluster.spec.mounts.extend_from_slice(&self.mount);
        cluster.save()
    }
}

/// Gives each node a copy of the `written` paths that it has shared with the host in the source.
pub(super) async fn copy_shared(
    source: &Cluster,
    cluster: &Cluster,
    written: &BTreeSet<PathBuf>,
) -> anyhow::Result<()> {
    let state_dir = cluster.home.state_dir().canonicalize()?;
    for node in &source.spec.nodes {
        let mut unshared = mounts::unshared_paths(source, node);
        unshared.extend(cluster.spec.mounts.iter().map(|it| it.node_path.clone()));
        let is_shared = |path: &Path| !unshared.iter().any(|it| path.starts_with(it));
        let originals = written
            .iter()
            .filter(|it| is_shared(it))
            .filter_map(|it| it.canonicalize().ok())
            .filter(|it| is_shared(it) && is_data(it, &state_dir))
            .collect();
        for original in outermost(&originals) {
            check_room(cluster, original).await?;
            note(&format!("Copying {} to {}.", original.display(), node.name));
            let copy = inherited::add(&cluster.home.node_dir(node), original)?;
            copy::tree(original, &copy).await?;
        }
    }
    Ok(())
}

/// A full disk would also evict the source's pods.
async fn check_room(cluster: &Cluster, original: &Path) -> anyhow::Result<()> {
    let bytes = copy::size(original).await?;
    anyhow::ensure!(
        space::can_grow(cluster, bytes),
        "a copy of {path} ({} MiB) would leave too little room in {}: free some space, or share it with \
         `--mount {word}:NODE_PATH[:ro]`",
        bytes >> 20,
        cluster.home.state_dir().display(),
        path = original.display(),
        word = osutil::shell::path(original)
    );
    Ok(())
}

fn mount_lists(spec: &mut Spec) -> impl Iterator<Item = &mut Vec<Mount>> {
    let of_nodes = spec.nodes.iter_mut().map(|it| &mut it.mounts);
    of_nodes.chain([&mut spec.mounts])
}

fn resolve(path: &Path) -> anyhow::Result<PathBuf> {
    path.canonicalize()
        .with_context(|| format!("failed to find {}, which is to be mounted", path.display()))
}

/// The paths that are not inside another one.
fn outermost(paths: &BTreeSet<PathBuf>) -> impl Iterator<Item = &PathBuf> {
    let is_outermost = |path: &&PathBuf| !path.ancestors().skip(1).any(|it| paths.contains(it));
    paths.iter().filter(is_outermost)
}

/// Whether a path can be copied as a cluster's data.
fn is_data(path: &Path, state_dir: &Path) -> bool {
    let is_copyable = (path.is_dir() || path.is_file()) && !state_dir.starts_with(path);
    is_copyable && (path.starts_with(state_dir) || !is_of_system(path))
}

/// A whole home directory counts as part of the system.
fn is_of_system(path: &Path) -> bool {
    let is_in = |list: &[&str]| list.iter().any(|it| path.starts_with(it));
    let mut all = SYSTEM_TREES.iter().chain(&SYSTEM_DIRECTORIES);
    all.any(|it| Path::new(it).starts_with(path))
        || (is_in(&SYSTEM_TREES) && !is_in(&SYSTEM_DIRECTORIES))
        || path.parent() == Some(Path::new("/home"))
}
