//! How full a disk is. All functions block.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// Below 5% of its size, but no earlier than at 512 MiB. The kubelet acts sooner on its own disk.
pub(super) fn is_nearly_full(path: &Path) -> bool {
    has_less_than(path, 20, 512 << 20)
}

/// Below 2% of its size, but no earlier than at 64 MiB. This may be what keeps a server from starting.
pub(super) fn is_full(path: &Path) -> bool {
    has_less_than(path, 50, 64 << 20)
}

pub(super) fn is_same_disk(one: &Path, other: &Path) -> bool {
    let device = |path: &Path| path.metadata().map(|it| it.dev()).ok();
    device(one).is_some_and(|it| device(other) == Some(it))
}

/// Whether less than one of so many `parts` and less than `bytes` is free, or a tenth of that share of the inodes.
fn has_less_than(path: &Path, parts: u64, bytes: u64) -> bool {
    rustix::fs::statvfs(path).is_ok_and(|disk| {
        let min_blocks = (disk.f_blocks / parts).min(bytes / disk.f_frsize.max(1));
        disk.f_bavail < min_blocks || disk.f_favail < disk.f_files / (parts * 10)
    })
}
