//! The `VOLUME`s of an image. Each is a directory beside the container's writable layer that starts as a copy of the
//! image's files, so it is writable under a read-only root and is not on overlayfs, which nested runtimes need.
//!
//! The copy is made after `pivot_root`, so symlinks cannot leave the image, and in the container's cgroup.

use std::collections::HashMap;
use std::fs::{self, File};
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use rustix::fs::{AtFlags, CWD, FileType, Mode, Timespec, Timestamps, XattrFlags};
use rustix::mount::MountFlags;

use super::{Failure, explain, mounts, path, root};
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
pub(super) fn mount(spec: &Spec, trees: Vec<OwnedFd>) -> Result<(), Failure> {
    for (volume, tree) in spec.volumes.iter().zip(trees) {
        let failed = |error: io::Error| explain("create image volume", volume, error);
        if fs::metadata(volume).is_ok_and(|found| !found.is_dir()) {
            continue;
        }
        let target = path::create(Path::new(volume), true).map_err(failed)?;
        if target == Path::new("/") {
            continue;
        }
        rustix::process::fchdir(&tree)
            .map_err(io::Error::from)
            .and_then(|()| copy_here(&target))
            .and_then(|()| std::env::set_current_dir("/"))
            .map_err(failed)?;
        mounts::attach(&tree, &target)?;
        if !spec.devices_anywhere {
            mounts::restrict(&target, MountFlags::NODEV)?;
        }
    }
    Ok(())
}

/// Copies the contents and attributes of `source` to the working directory, which is empty.
fn copy_here(source: &Path) -> io::Result<()> {
    let mut directories = vec![PathBuf::from(".")];
    let mut hard_links: HashMap<(u64, u64), PathBuf> = HashMap::new();
    let mut buffer = vec![0; 2 * XATTR_MAX];
    let mut next = 0;
    while let Some(directory) = directories.get(next).cloned() {
        next += 1;
        for entry in fs::read_dir(source.join(&directory))? {
            let entry = entry?;
            let (from, to) = (entry.path(), directory.join(entry.file_name()));
            let found = entry.metadata()?;
            if found.is_dir() {
                fs::create_dir(&to)?;
                directories.push(to);
            } else if let Some(first) = hard_links.get(&(found.dev(), found.ino())) {
                fs::hard_link(first, &to)?;
            } else {
                copy_file(&from, &to, &found)?;
                copy_attributes(&from, &to, &mut buffer)?;
                if found.nlink() > 1 {
                    hard_links.insert((found.dev(), found.ino()), to);
                }
            }
        }
    }
    // Last, since creating an entry changes the time of its directory.
    for directory in &directories {
        copy_attributes(&source.join(directory), directory, &mut buffer)?;
    }
    Ok(())
}

fn copy_file(from: &Path, to: &Path, found: &fs::Metadata) -> io::Result<()> {
    match FileType::from_raw_mode(found.mode()) {
        FileType::Symlink => std::os::unix::fs::symlink(fs::read_link(from)?, to),
        FileType::RegularFile => {
            io::copy(&mut File::open(from)?, &mut File::create_new(to)?).map(drop)
        }
        kind => rustix::fs::mknodat(CWD, to, kind, Mode::empty(), found.rdev()).map_err(Into::into),
    }
}

fn copy_attributes(from: &Path, to: &Path, buffer: &mut [u8]) -> io::Result<()> {
    let found = fs::symlink_metadata(from)?;
    // First, since it clears set-uid bits and file capabilities.
    std::os::unix::fs::lchown(to, Some(found.uid()), Some(found.gid()))?;
    if !found.is_symlink() {
        fs::set_permissions(to, fs::Permissions::from_mode(found.mode()))?;
    }
    let (names, value) = buffer.split_at_mut(XATTR_MAX);
    let length = rustix::fs::llistxattr(from, &mut *names).unwrap_or(0);
    let names = names[..length].split(|byte| *byte == 0);
    for name in names.filter(|name| !name.is_empty()) {
        let length = rustix::fs::lgetxattr(from, name, &mut *value)?;
        match rustix::fs::lsetxattr(to, name, &value[..length], XattrFlags::empty()) {
            Err(rustix::io::Errno::NOTSUP) => {}
            result => result?,
        }
    }
    let time = |tv_sec, tv_nsec| Timespec { tv_sec, tv_nsec };
    let times = Timestamps {
        last_access: time(found.atime(), found.atime_nsec()),
        last_modification: time(found.mtime(), found.mtime_nsec()),
    };
    rustix::fs::utimensat(CWD, to, &times, AtFlags::SYMLINK_NOFOLLOW).map_err(Into::into)
}
