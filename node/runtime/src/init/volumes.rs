//! The `VOLUME`s of an image. Each is a directory beside the container's writable layer that starts as a copy of the
//! image's files, so it is writable under a read-only root and is not on overlayfs, which nested runtimes need.
//!
//! The copy is made after `pivot_root`, so symlinks cannot leave the image, and in the container's cgroup.

use std::collections::HashMap;
use std::ffi::{CStr, OsStr};
use std::fs::{self, File, Metadata};
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::PathBuf;

use beneath::{Entry, Node, Root, Visit};
use rustix::fs::{
    AtFlags, CWD, FileType, Gid, Mode, OFlags, Timespec, Timestamps, Uid, XattrFlags,
};
use rustix::mount::MountFlags;

use super::rootfs::{self, path_of};
use super::{Failure, explain, root};
use crate::spec::Spec;

/// The kernel's limit on the size of an extended attribute, and of a list of their names.
const XATTR_MAX: usize = 64 << 10;

/// Creates the directories, and returns a detached mount of each. The host's files must still be visible.
pub(super) fn create(spec: &Spec) -> Result<Vec<OwnedFd>, Failure> {
    let create = |index: usize| {
        let directory = spec.directory.join(format!("volumes/{index}"));
        fs::create_dir_all(&directory)
            .map_err(|error| explain("create", directory.display(), error))?;
        root::tree(&directory)
    };
    (0..spec.volumes.len()).map(create).collect()
}

/// Fills and mounts them. This comes before all other mounts, so a volume never hides one.
pub(super) fn mount(root: &Root, spec: &Spec, trees: Vec<OwnedFd>) -> Result<(), Failure> {
    for (volume, tree) in spec.volumes.iter().zip(trees) {
        let mount = || -> io::Result<()> {
            let is_skipped =
                |found: Entry| !found.is_directory() || found.path().parent().is_none();
            if root.find(volume).is_ok_and(is_skipped) {
                return Ok(());
            }
            let point = root.create(volume, true)?;
            copy(&point, &tree)?;
            rootfs::attach(&tree, &point)?;
            match spec.devices_anywhere {
                true => Ok(()),
                false => rootfs::restrict(&path_of(&tree), MountFlags::NODEV),
            }
        };
        mount().map_err(|error| explain("create image volume", volume, error))?;
    }
    Ok(())
}

/// Copies the contents and attributes of `source` to an empty directory that no other process can reach.
fn copy(source: &Entry, volume: &OwnedFd) -> io::Result<()> {
    let mut directories: Vec<OwnedFd> = Vec::new();
    let mut path = PathBuf::new();
    let mut hard_links: HashMap<(u64, u64), PathBuf> = HashMap::new();
    let mut buffer = vec![0; 2 * XATTR_MAX];
    let visit = |step, node: &Node<'_>| {
        let parent = directories.last().unwrap_or(volume);
        let name = OsStr::from_bytes(node.name.to_bytes());
        let from = File::from(node.open()?);
        match step {
            Visit::Enter => {
                if node.depth > 0 {
                    rustix::fs::mkdirat(parent, name, Mode::RWXU)?;
                }
                directories.push(open(parent, node.name)?);
                path.push(name);
            }
            // Last, since creating an entry changes the time of its directory.
            Visit::Leave => {
                copy_attributes(&from, parent, &mut buffer)?;
                directories.pop();
                path.pop();
            }
            Visit::File => {
                let found = from.metadata()?;
                if let Some(first) = hard_links.get(&(found.dev(), found.ino())) {
                    rustix::fs::linkat(volume, first, parent, name, AtFlags::empty())?;
                    return Ok(true);
                }
                copy_file(&from, &found, parent, node.name)?;
                copy_attributes(&from, &open(parent, node.name)?, &mut buffer)?;
                if found.nlink() > 1 {
                    hard_links.insert((found.dev(), found.ino()), path.join(name));
                }
            }
        }
        Ok(true)
    };
    Ok(beneath::walk(source, visit)?)
}

fn open(parent: &OwnedFd, name: &CStr) -> rustix::io::Result<OwnedFd> {
    let flags = OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    rustix::fs::openat(parent, name, flags, Mode::empty())
}

fn copy_file(from: &File, found: &Metadata, parent: &OwnedFd, name: &CStr) -> io::Result<()> {
    match FileType::from_raw_mode(found.mode()) {
        FileType::Symlink => {
            let target = rustix::fs::readlinkat(from, "", Vec::new())?;
            rustix::fs::symlinkat(target, parent, name)?;
        }
        FileType::RegularFile => {
            let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL | OFlags::CLOEXEC;
            let to = rustix::fs::openat(parent, name, flags, Mode::RUSR | Mode::WUSR)?;
            io::copy(&mut File::open(path_of(from))?, &mut File::from(to))?;
        }
        kind => rustix::fs::mknodat(parent, name, kind, Mode::empty(), found.rdev())?,
    }
    Ok(())
}

fn copy_attributes(from: &File, to: &OwnedFd, buffer: &mut [u8]) -> io::Result<()> {
    let found = from.metadata()?;
    // First, since it clears set-uid bits and file capabilities.
    let (uid, gid) = (Uid::from_raw(found.uid()), Gid::from_raw(found.gid()));
    rustix::fs::chownat(to, "", Some(uid), Some(gid), AtFlags::EMPTY_PATH)?;
    // These paths end at the descriptors' files, also if they are symlinks.
    let (from, to) = (&path_of(from), &path_of(to));
    if !found.is_symlink() {
        fs::set_permissions(to, fs::Permissions::from_mode(found.mode()))?;
    }
    let (names, value) = buffer.split_at_mut(XATTR_MAX);
    let length = rustix::fs::listxattr(from, &mut *names).unwrap_or(0);
    let names = names[..length].split(|byte| *byte == 0);
    for name in names.filter(|name| !name.is_empty()) {
        let length = rustix::fs::getxattr(from, name, &mut *value)?;
        match rustix::fs::setxattr(to, name, &value[..length], XattrFlags::empty()) {
            Err(rustix::io::Errno::NOTSUP) => {}
            result => result?,
        }
    }
    let time = |tv_sec, tv_nsec| Timespec { tv_sec, tv_nsec };
    let times = Timestamps {
        last_access: time(found.atime(), found.atime_nsec()),
        last_modification: time(found.mtime(), found.mtime_nsec()),
    };
    Ok(rustix::fs::utimensat(CWD, to, &times, AtFlags::empty())?)
}
