//! Mount operations for volumes: tmpfs, hugetlbfs and bind mounts.

use std::ffi::CString;
use std::fs;
use std::io;
use std::path::Path;

use rustix::mount::MountFlags;

use crate::host::pod_dir::remove;

/// Mounts a tmpfs of at most `size` bytes, unless something is mounted there.
pub(super) fn memory(path: &Path, size: Option<i64>) -> io::Result<()> {
    if sys::fs::is_mount_point(path)? {
        return Ok(());
    }
    let options = size.map(|size| format!("size={size}"));
    let options = options.and_then(|options| CString::new(options).ok());
    rustix::mount::mount(
        "tmpfs",
        path,
        "tmpfs",
        MountFlags::empty(),
        options.as_deref(),
    )?;
    Ok(())
}

/// Mounts a hugetlbfs with pages of this many bytes, unless something is mounted there.
pub(super) fn huge_pages(path: &Path, page_size: i64) -> io::Result<()> {
    if sys::fs::is_mount_point(path)? {
        return Ok(());
    }
    let options = CString::new(format!("pagesize={page_size}"))?;
    let flags = MountFlags::empty();
    rustix::mount::mount("nodev", path, "hugetlbfs", flags, options.as_c_str())?;
    Ok(())
}

/// Bind mounts an open file or directory at `target`.
pub(super) fn bind(source: &beneath::Entry, target: &Path) -> io::Result<()> {
    let name = beneath::path_of(source);
    remove(target)?;
    if let Some(parent) = target.parent() {
        fs::create_dir_all(parent)?;
    }
    if source.is_directory() {
        fs::create_dir_all(target)?;
    } else {
        fs::File::options().create(true).append(true).open(target)?;
    }
    rustix::mount::mount_bind(&name, target)?;
    Ok(())
}

#[cfg(test)]
pub(super) mod tests;
