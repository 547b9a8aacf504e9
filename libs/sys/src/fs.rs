//! Recursive deletion that never crosses a mount point.

use std::ffi::{CStr, CString};
use std::io;
use std::io::ErrorKind::{NotADirectory, NotFound};
use std::os::fd::{AsFd, AsRawFd as _, BorrowedFd, OwnedFd};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use rustix::fs::{AtFlags, Dir, Mode, OFlags, StatxFlags};
use rustix::io::Errno;

use crate::context;

const DIRECTORY: OFlags = OFlags::DIRECTORY.union(OFlags::CLOEXEC);

/// Removes a file, a symlink, or a directory with everything in it. A missing path is not an error.
///
/// Symlinks are removed, never followed. Stack use and open descriptors do not grow with the depth
/// of the tree, which a container can choose.
///
/// # Errors
///
/// [`io::ErrorKind::ResourceBusy`], naming the mount point, if anything is mounted in the tree or on
/// `path` itself, including a bind mount of the same file system. Nothing behind a mount point is
/// touched. Use [`remove_contents`] to empty a directory that may be a mount point.
pub fn remove_tree(path: &Path) -> io::Result<()> {
    let (parent, name) = split(path)?;
    match rustix::fs::open(parent, DIRECTORY | OFlags::PATH, Mode::empty()) {
        Ok(directory) => Walk::new(directory, parent, vec![name])?.run(),
        Err(Errno::NOENT) => Ok(()),
        Err(error) => Err(context("open", parent, error)),
    }
}

/// Applies [`remove_tree`] to every entry of a directory, which may itself be a mount point.
/// A missing path is not an error.
///
/// # Errors
///
/// As [`remove_tree`], and if `path` is a symlink or not a directory.
pub fn remove_contents(path: &Path) -> io::Result<()> {
    // A trailing slash would make the kernel follow a symlink.
    let path = path.components().as_path();
    let directory = match rustix::fs::open(path, DIRECTORY | OFlags::NOFOLLOW, Mode::empty()) {
        Err(Errno::NOENT) => return Ok(()),
        opened => opened.map_err(|error| context("open", path, error))?,
    };
    let names = entries(&directory).map_err(|error| context("read", path, error))?;
    Walk::new(directory, path, names)?.run()
}

/// Whether something is mounted on `path`. A final symlink is not followed, and a missing path is
/// not a mount point.
///
/// # Errors
///
/// If the path cannot be examined, or ends in `..` or is `/`.
pub fn is_mount_point(path: &Path) -> io::Result<bool> {
    let (parent, name) = split(path)?;
    let opened = rustix::fs::open(parent, DIRECTORY | OFlags::PATH, Mode::empty());
    let found = opened
        .map_err(io::Error::from)
        .and_then(|parent| is_mounted_on(parent.as_fd(), &name));
    match found {
        Err(error) if matches!(error.kind(), NotFound | NotADirectory) => Ok(false),
        found => found.map_err(|error| context("examine", path, error)),
    }
}

/// A depth-first deletion that holds a descriptor of the current directory only.
struct Walk {
    directory: OwnedFd,
    identity: Identity,
    /// For error messages only.
    path: PathBuf,
    /// The entries of `directory` that are still to be removed.
    pending: Vec<CString>,
    ancestors: Vec<Ancestor>,
}

/// A directory to return to once its entry `child` is empty.
struct Ancestor {
    identity: Identity,
    child: CString,
    pending: Vec<CString>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct Identity {
    mount: u64,
    device: u64,
    inode: u64,
}

impl Walk {
    fn new(directory: OwnedFd, path: &Path, pending: Vec<CString>) -> io::Result<Self> {
        Ok(Self {
            identity: identity(directory.as_fd()).map_err(|error| context("stat", path, error))?,
            directory,
            path: path.to_owned(),
            pending,
            ancestors: Vec::new(),
        })
    }

    fn run(mut self) -> io::Result<()> {
        loop {
            let (result, name) = if let Some(name) = self.pending.pop() {
                (self.remove_or_descend(&name), name)
            } else if let Some(ancestor) = self.ancestors.pop() {
                let name = ancestor.child.clone();
                (self.ascend(ancestor), name)
            } else {
                return Ok(());
            };
            result.map_err(|error| context("remove", &self.path.join(as_path(&name)), error))?;
        }
    }

    fn remove_or_descend(&mut self, name: &CStr) -> io::Result<()> {
        let removed = match rustix::fs::unlinkat(&self.directory, name, AtFlags::empty()) {
            Err(Errno::ISDIR) => rustix::fs::unlinkat(&self.directory, name, AtFlags::REMOVEDIR),
            removed => removed,
        };
        match removed {
            Ok(()) | Err(Errno::NOENT) => Ok(()),
            Err(Errno::NOTEMPTY | Errno::EXIST) => self.descend(name),
            Err(Errno::BUSY) if is_mounted_on(self.directory.as_fd(), name)? => Err(mount_point()),
            Err(error) => Err(error.into()),
        }
    }

    fn descend(&mut self, name: &CStr) -> io::Result<()> {
        let flags = DIRECTORY | OFlags::NOFOLLOW;
        let child = match rustix::fs::openat(&self.directory, name, flags, Mode::empty()) {
            Err(Errno::NOENT) => return Ok(()),
            child => child?,
        };
        // The check is on the descriptor, so a mount made at any moment cannot slip through.
        let found = identity(child.as_fd())?;
        if found.mount != self.identity.mount {
            return Err(mount_point());
        }
        let names = entries(&child)?;
        self.ancestors.push(Ancestor {
            identity: std::mem::replace(&mut self.identity, found),
            child: name.to_owned(),
            pending: std::mem::replace(&mut self.pending, names),
        });
        self.directory = child;
        self.path.push(as_path(name));
        Ok(())
    }

    fn ascend(&mut self, ancestor: Ancestor) -> io::Result<()> {
        self.path.pop();
        let flags = DIRECTORY | OFlags::PATH;
        let parent = rustix::fs::openat(&self.directory, c"..", flags, Mode::empty())?;
        if identity(parent.as_fd())? != ancestor.identity {
            return Err(io::Error::other("it was moved during the removal"));
        }
        self.directory = parent;
        self.identity = ancestor.identity;
        self.pending = ancestor.pending;
        match rustix::fs::unlinkat(&self.directory, &ancestor.child, AtFlags::REMOVEDIR) {
            Ok(()) | Err(Errno::NOENT) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }
}

fn mount_point() -> io::Error {
    io::Error::new(io::ErrorKind::ResourceBusy, "it is a mount point")
}

fn split(path: &Path) -> io::Result<(&Path, CString)> {
    let (Some(parent), Some(name)) = (path.parent(), path.file_name()) else {
        let text = format!("{} does not end in a file name", path.display());
        return Err(io::Error::new(io::ErrorKind::InvalidInput, text));
    };
    let parent = match parent.as_os_str().is_empty() {
        true => Path::new("."),
        false => parent,
    };
    Ok((parent, CString::new(name.as_bytes())?))
}

fn as_path(name: &CStr) -> &Path {
    Path::new(std::ffi::OsStr::from_bytes(name.to_bytes()))
}

fn entries(directory: &OwnedFd) -> io::Result<Vec<CString>> {
    let mut names = Vec::new();
    for entry in Dir::read_from(directory)? {
        let entry = entry?;
        if ![c".", c".."].contains(&entry.file_name()) {
            names.push(entry.file_name().to_owned());
        }
    }
    Ok(names)
}

fn is_mounted_on(parent: BorrowedFd<'_>, name: &CStr) -> io::Result<bool> {
    let flags = OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let entry = rustix::fs::openat(parent, name, flags, Mode::empty())?;
    Ok(mount_id(entry.as_fd())? != mount_id(parent)?)
}

fn identity(file: BorrowedFd<'_>) -> io::Result<Identity> {
    let stat = rustix::fs::fstat(file)?;
    Ok(Identity {
        mount: mount_id(file)?,
        device: stat.st_dev,
        inode: stat.st_ino,
    })
}

/// Unlike the device number, the mount ID differs for a bind mount and is the same for a btrfs subvolume.
fn mount_id(file: BorrowedFd<'_>) -> io::Result<u64> {
    let flags = AtFlags::EMPTY_PATH | AtFlags::STATX_DONT_SYNC;
    if let Ok(stat) = rustix::fs::statx(file, c"", flags, StatxFlags::MNT_ID)
        && stat.stx_mask & StatxFlags::MNT_ID.bits() != 0
    {
        return Ok(stat.stx_mnt_id);
    }
    // statx reports it since Linux 5.8.
    let info = std::fs::read_to_string(format!("/proc/self/fdinfo/{}", file.as_raw_fd()))?;
    info.lines()
        .find_map(|line| line.strip_prefix("mnt_id:")?.trim().parse().ok())
        .ok_or_else(|| io::Error::other("the kernel reports no mount ID"))
}

#[cfg(test)]
mod tests;
