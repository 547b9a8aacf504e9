//! Full and read-only file systems in a data directory.

use std::collections::HashSet;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use rustix::fs::{StatVfsMountFlags, statvfs};

/// The directories that may be file systems of their own.
const DIRECTORIES: [&str; 5] = ["store", "volumes", "kubelet", "runtime", "logs"];
/// With less than this available, a disk counts as full. It is the size of a WAL segment.
const AVAILABLE_BYTES_MIN: u64 = 64 << 20;
const AVAILABLE_INODES_MIN: u64 = 64;

/// One message for each file system that cannot be written.
pub(crate) fn problems(data_dir: &Path) -> Vec<String> {
    let data_dir = std::path::absolute(data_dir).unwrap_or_else(|_| data_dir.to_owned());
    let inner = DIRECTORIES.map(|name| data_dir.join(name));
    let mut devices = HashSet::new();
    let paths = [data_dir].into_iter().chain(inner);
    let paths = paths.filter(|path| path.metadata().is_ok_and(|it| devices.insert(it.dev())));
    paths.filter_map(|path| problem(&path)).collect()
}

/// The message for a full disk.
pub(crate) fn full(path: &Path) -> String {
    format!("the disk of {} is full: free space on it", path.display())
}

fn problem(path: &Path) -> Option<String> {
    let (stats, shown) = (statvfs(path).ok()?, path.display());
    // A file system without a fixed size or number of inodes reports a total of 0.
    if stats.f_flag.contains(StatVfsMountFlags::RDONLY) {
        Some(format!(
            "the disk of {shown} is read-only: check and remount it"
        ))
    } else if stats.f_blocks > 0
        && stats.f_bavail.saturating_mul(stats.f_frsize) < AVAILABLE_BYTES_MIN
    {
        Some(full(path))
    } else if stats.f_files > 0 && stats.f_favail < AVAILABLE_INODES_MIN {
        Some(format!(
            "the disk of {shown} has no free inodes: delete files on it"
        ))
    } else {
        None
    }
}
