//! The store's quota on a server whose user has set none.
//!
//! It follows the machine's size and not its free space, so that it is the same at every start.

use std::path::Path;

use store::quota::DEFAULT_BYTES;

/// The most that etcd advises. 150,000 new pods with their Events take 2.2 GB, and their history as much again.
const MAX_BYTES: u64 = 8 << 30;
/// The watch cache holds every object but Events.
const MEMORY_SHARE: u64 = 2;
/// The disk also takes the WAL, the local snapshots, images and volumes.
const DISK_SHARE: u64 = 8;

/// The quota for a store in this directory.
pub(super) fn of_machine(data_dir: &Path) -> u64 {
    // The store's directory may be a file system of its own, or not exist yet.
    let disk =
        rustix::fs::statvfs(data_dir.join("store")).or_else(|_| rustix::fs::statvfs(data_dir));
    let disk = disk.map_or(0, |it| it.f_blocks.saturating_mul(it.f_frsize));
    fitting(osutil::memory::limit(), disk)
}

/// Never less than etcd's default, up to which any existing cluster may have grown.
fn fitting(memory: u64, disk: u64) -> u64 {
    let bytes = (memory / MEMORY_SHARE).min(disk / DISK_SHARE);
    bytes.clamp(DEFAULT_BYTES, MAX_BYTES)
}

#[test]
fn the_scarcer_resource_decides_within_the_bounds() {
    for (memory, disk, quota) in [
        (1, 500, 2),
        (8, 500, 4),
        (64, 40, 5),
        (64, 500, 8),
        (64, 0, 2),
    ] {
        assert_eq!(fitting(memory << 30, disk << 30), quota << 30);
    }
}
