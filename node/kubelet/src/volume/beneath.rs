//! Access to paths in a volume that a running container can change.
//!
//! A path may be replaced by a symlink between any two system calls. So every change goes through a descriptor that was
//! opened beneath the volume's root without following one.

#[cfg(test)]
mod tests;

use std::io;
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::path::{Path, PathBuf};

use rustix::fs::{AtFlags, Dir, FileType, Mode, OFlags, ResolveFlags, Stat};
use rustix::io::Errno;

/// A walk holds two descriptors for each level.
const DEPTH_MAX: usize = 1024;
const HANDLE: OFlags = OFlags::PATH.union(OFlags::NOFOLLOW).union(OFlags::CLOEXEC);
const DIRECTORY: OFlags = OFlags::DIRECTORY
    .union(OFlags::NOFOLLOW)
    .union(OFlags::CLOEXEC);

/// Why a `subPath` cannot be opened.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("it leads out of the volume")]
    Outside,
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl From<Errno> for Error {
    fn from(errno: Errno) -> Self {
        Self::Io(errno.into())
    }
}

/// Opens `sub_path` in a volume. Missing directories are created with the volume's mode, and symlinks are followed if
/// they stay in the volume.
pub(super) fn open_or_create(volume: &Path, sub_path: &Path) -> Result<OwnedFd, Error> {
    let volume = volume.canonicalize()?;
    let root = rustix::fs::open(&volume, HANDLE, Mode::empty())?;
    let mode = Mode::from_raw_mode(rustix::fs::fstat(&root)?.st_mode);
    let (mut path, mut opened) = (volume.clone(), root.try_clone()?);
    for name in sub_path {
        if let Err(Errno::NOENT) = rustix::fs::statat(&opened, name, AtFlags::SYMLINK_NOFOLLOW) {
            rustix::fs::mkdirat(&opened, name, mode)?;
            let created = rustix::fs::openat(&opened, name, DIRECTORY, Mode::empty())?;
            rustix::fs::fchmod(created, mode)?;
        }
        // By name first: the kernel would refuse absolute symlinks, which are common in a hostPath volume.
        path = path.join(name).canonicalize()?;
        let relative = path.strip_prefix(&volume).map_err(|_| Error::Outside)?;
        let (relative, flags) = (
            Path::new(".").join(relative),
            OFlags::PATH | OFlags::CLOEXEC,
        );
        let resolve = ResolveFlags::BENEATH | ResolveFlags::NO_SYMLINKS;
        opened = rustix::fs::openat2(&root, relative, flags, Mode::empty(), resolve)?;
    }
    Ok(opened)
}

/// Calls `visit` for everything below `root` and then for `root`, without following symlinks.
pub(super) fn walk(
    root: &Path,
    visit: &dyn Fn(&OwnedFd, &Stat) -> io::Result<()>,
) -> io::Result<()> {
    walk_from(&rustix::fs::open(root, HANDLE, Mode::empty())?, 0, visit)
}

/// A path that leads to a descriptor's file, for system calls that do not take such a descriptor.
pub(super) fn path_of(file: &OwnedFd) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_raw_fd()).into()
}

fn walk_from(
    file: &OwnedFd,
    depth: usize,
    visit: &dyn Fn(&OwnedFd, &Stat) -> io::Result<()>,
) -> io::Result<()> {
    let stat = rustix::fs::fstat(file)?;
    if FileType::from_raw_mode(stat.st_mode) == FileType::Directory {
        if depth == DEPTH_MAX {
            let message = format!("the volume has directories more than {DEPTH_MAX} levels deep");
            return Err(io::Error::other(message));
        }
        for entry in Dir::new(rustix::fs::openat(file, ".", DIRECTORY, Mode::empty())?)? {
            let entry = entry?;
            if [c".", c".."].contains(&entry.file_name()) {
                continue;
            }
            let child = rustix::fs::openat(file, entry.file_name(), HANDLE, Mode::empty());
            let child = child.map_err(io::Error::from);
            match child.and_then(|child| walk_from(&child, depth + 1, visit)) {
                // Another pod has removed it.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                walked => walked?,
            }
        }
    }
    visit(file, &stat)
}
