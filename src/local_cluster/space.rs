//! The free space that a cluster's nodes need. Below their default eviction thresholds they are Ready, and run no pod.

use std::path::{Path, PathBuf};

use super::state::Cluster;
use super::{layer_cache, node_flags};

const FREE_BYTES_MIN: u64 = 1 << 30;
const FREE_INODES_PERCENT_MIN: u64 = 1;

#[derive(Debug, thiserror::Error)]
pub(crate) enum DiskFull {
    #[error(
        "the disk of {} has {} MiB free, and nodes run no pods with less than 1 GiB: free some space, or create a \
         cluster with `-- '--kubelet-arg=eviction-hard=nodefs.available<100Mi'`",
        directory.display(),
        free_bytes >> 20
    )]
    Bytes { directory: PathBuf, free_bytes: u64 },
    #[error(
        "the disk of {} has less than {FREE_INODES_PERCENT_MIN}% of its inodes free, so nodes run no pods: delete some \
         files",
        .0.display()
    )]
    Inodes(PathBuf),
}

/// Fails if the disk keeps pods from running, unless the user has chosen the thresholds. The API works regardless.
pub(crate) fn check(cluster: &Cluster) -> Result<(), DiskFull> {
    reclaim(cluster);
    check_thresholds(cluster)
}

/// Trims the layer cache if the disk would keep pods from running.
pub(crate) fn reclaim(cluster: &Cluster) {
    if check_thresholds(cluster).is_err() {
        layer_cache::trim(cluster.home.state_dir());
    }
}

fn check_thresholds(cluster: &Cluster) -> Result<(), DiskFull> {
    match check_disk(cluster.home.state_dir(), 0) {
        Err(_) if has_own_thresholds(cluster) => Ok(()),
        checked => checked,
    }
}

/// Whether pods can still run after `bytes` more are written.
pub(crate) fn has_room_for(directory: &Path, bytes: u64) -> bool {
    check_disk(directory, bytes).is_ok()
}

/// Whether a cluster's directory can take `bytes` more. With the user's own thresholds, or on a disk that already
/// keeps pods from running, they may take half of the rest, so that the stores can still write.
pub(crate) fn can_grow(cluster: &Cluster, bytes: u64) -> bool {
    match check_disk(&cluster.home.path, bytes) {
        Ok(()) => true,
        Err(DiskFull::Bytes { free_bytes, .. }) if free_bytes / 2 < bytes => false,
        Err(_) => !has_room_for(&cluster.home.path, 0) || has_own_thresholds(cluster),
    }
}

fn check_disk(directory: &Path, more_bytes: u64) -> Result<(), DiskFull> {
    // A kubelet that cannot measure its disk reports no pressure either.
    let Ok(disk) = rustix::fs::statvfs(directory) else {
        return Ok(());
    };
    let directory = directory.to_owned();
    let free_bytes = disk.f_bavail.saturating_mul(disk.f_frsize);
    if disk.f_blocks > 0 && free_bytes < FREE_BYTES_MIN + more_bytes {
        return Err(DiskFull::Bytes {
            directory,
            free_bytes,
        });
    }
    if disk.f_ffree < disk.f_files / 100 * FREE_INODES_PERCENT_MIN {
        return Err(DiskFull::Inodes(directory));
    }
    Ok(())
}

fn has_own_thresholds(cluster: &Cluster) -> bool {
    let nodes = cluster.spec.nodes.iter();
    let mut flags = nodes.flat_map(|it| node_flags::values(cluster, it, "kubelet-arg"));
    flags.any(|it| matches!(node_flags::name_of(&it), "eviction-hard" | "config"))
}
