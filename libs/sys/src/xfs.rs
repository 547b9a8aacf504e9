//! XFS projects, by which quotas count files.

#![expect(unsafe_code, reason = "no safe crate reads FS_IOC_FSGETXATTR")]

use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use rustix::fs::{FsWord, Mode, OFlags};

/// The projects of Pintle's volumes begin far above those that administrators and Docker assign.
pub const FIRST_VOLUME_PROJECT: u32 = 1 << 30;

const MAGIC: FsWord = 0x5846_5342;
const FS_IOC_FSGETXATTR: libc::c_ulong = 0x801c_581f;

/// Whether a volume's quota may limit a path. A regular file does not show its limit, so its project decides alone.
///
/// # Errors
///
/// If it is on XFS and cannot be read.
pub fn may_have_volume_quota(path: &Path) -> io::Result<bool> {
    if project(path)?.is_none_or(|it| it < FIRST_VOLUME_PROJECT) {
        return Ok(false);
    }
    Ok(path.is_file() || has_limit(path)?)
}

/// XFS reports a limit as the size of a directory's file system. The directory may be a bind mount, so the real size
/// comes from the other mounts of its device.
fn has_limit(directory: &Path) -> io::Result<bool> {
    let failed = |error: io::Error| crate::context("read the XFS quota of", directory, error);
    let device = directory.metadata().map_err(failed)?.dev();
    let reported = rustix::fs::statvfs(directory).map_err(|error| failed(error.into()))?;
    Ok(crate::mount::table()?.iter().any(|mount| {
        mount.fs_type == "xfs"
            && mount.point.metadata().is_ok_and(|it| it.dev() == device)
            && rustix::fs::statvfs(&mount.point).is_ok_and(|it| it.f_blocks > reported.f_blocks)
    }))
}

/// The project of a directory or a regular file on XFS, and `None` for anything else.
fn project(path: &Path) -> io::Result<Option<u32>> {
    let is_on_xfs = rustix::fs::statfs(path).is_ok_and(|it| it.f_type == MAGIC);
    if !(is_on_xfs && (path.is_dir() || path.is_file())) {
        return Ok(None);
    }
    let failed = |error: io::Error| crate::context("read the XFS project of", path, error);
    let flags = OFlags::RDONLY | OFlags::NONBLOCK | OFlags::NOCTTY | OFlags::CLOEXEC;
    let file =
        rustix::fs::open(path, flags, Mode::empty()).map_err(|error| failed(error.into()))?;
    // `struct fsxattr`, whose fourth field is the project.
    let mut attributes = [0_u32; 7];
    // SAFETY: this request writes the 28 bytes of `attributes`, and the kernel does not keep the pointer.
    let result = unsafe {
        libc::syscall(
            libc::SYS_ioctl,
            file.as_raw_fd(),
            FS_IOC_FSGETXATTR,
            &raw mut attributes,
        )
    };
    crate::check(result).map_err(failed)?;
    Ok(Some(attributes[3]))
}
