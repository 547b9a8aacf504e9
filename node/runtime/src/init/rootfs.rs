//! A container's root while init mounts into it, after `pivot_root`.
//!
//! Init has all capabilities, and other containers can change the volumes that it mounts into. So it acts only on
//! descriptors. `mount(2)` takes none, and gets `self/fd/N` of a procfs that is mounted nowhere and is init's working
//! directory: the container's own `/proc` is not to be trusted.

use std::io;
use std::os::fd::{AsFd, AsRawFd as _, OwnedFd};
use std::path::{Path, PathBuf};

use beneath::{Entry, Root};
use rustix::fs::StatVfsMountFlags;
use rustix::mount::{
    FsMountFlags, FsOpenFlags, MountAttrFlags, MountFlags, MoveMountFlags, fsconfig_create,
    fsconfig_set_flag, fsconfig_set_string, fsmount, fsopen, mount_remount, move_mount,
};

use super::{Failure, explain};

/// The flags of a file system that holds neither programs nor devices.
pub(super) const INERT: MountAttrFlags = MountAttrFlags::MOUNT_ATTR_NOSUID
    .union(MountAttrFlags::MOUNT_ATTR_NODEV)
    .union(MountAttrFlags::MOUNT_ATTR_NOEXEC);

const ST_NOSYMFOLLOW: StatVfsMountFlags = StatVfsMountFlags::from_bits_retain(0x2000);

/// The root of this process.
pub(super) fn open() -> Result<Root, Failure> {
    Root::file_system(Path::new("/")).map_err(|error| explain("open", "/", error.into()))
}

/// Makes a new procfs the working directory, for [`path_of`]. The descriptor keeps it mounted.
pub(super) fn enter_private_proc() -> Result<OwnedFd, Failure> {
    let enter = || -> io::Result<OwnedFd> {
        let proc = new_file_system("proc", "subset=pid", INERT)?;
        rustix::process::fchdir(&proc)?;
        Ok(proc)
    };
    enter().map_err(|error| explain("mount", "a private procfs", error))
}

/// A path that leads to a descriptor's file, after [`enter_private_proc`].
pub(super) fn path_of(file: impl AsFd) -> PathBuf {
    format!("self/fd/{}", file.as_fd().as_raw_fd()).into()
}

/// The mount points, after [`enter_private_proc`].
pub(super) fn mount_points() -> io::Result<Vec<PathBuf>> {
    let mounts = sys::mount::parse(&std::fs::read("self/mountinfo")?);
    Ok(mounts.into_iter().map(|mount| mount.point).collect())
}

/// A detached mount of a new file system. `options` are as in `mount -o`.
pub(super) fn new_file_system(
    kind: &str,
    options: &str,
    attributes: MountAttrFlags,
) -> io::Result<OwnedFd> {
    let context = fsopen(kind, FsOpenFlags::FSOPEN_CLOEXEC)?;
    fsconfig_set_string(&context, "source", kind)?;
    for option in options.split_terminator(',') {
        match option.split_once('=') {
            Some((key, value)) => fsconfig_set_string(&context, key, value)?,
            None => fsconfig_set_flag(&context, option)?,
        }
    }
    fsconfig_create(&context)?;
    Ok(fsmount(
        &context,
        FsMountFlags::FSMOUNT_CLOEXEC,
        attributes,
    )?)
}

/// A detached copy of a file or directory, with the mounts below it.
pub(super) fn clone_tree(file: impl AsFd) -> io::Result<OwnedFd> {
    use rustix::mount::OpenTreeFlags as Flags;
    let flags = Flags::OPEN_TREE_CLONE
        | Flags::OPEN_TREE_CLOEXEC
        | Flags::AT_RECURSIVE
        | Flags::AT_EMPTY_PATH;
    Ok(rustix::mount::open_tree(file, "", flags)?)
}

/// Mounts a detached tree. Its descriptor then refers to the mount.
pub(super) fn attach(tree: &OwnedFd, point: &Entry) -> io::Result<()> {
    // The first process would not see it, and an exec would get it as its root, without any mask.
    if point.path() == Path::new("/") {
        return Err(io::Error::other("it would cover the container's root"));
    }
    let flags = MoveMountFlags::MOVE_MOUNT_F_EMPTY_PATH | MoveMountFlags::MOVE_MOUNT_T_EMPTY_PATH;
    Ok(move_mount(tree, "", point, "", flags)?)
}

/// Adds flags to those that the mount at `path` has.
pub(super) fn restrict(path: &Path, more: MountFlags) -> io::Result<()> {
    let now = rustix::fs::statvfs(path)?.f_flag;
    let mut flags = MountFlags::BIND | more;
    for (is, flag) in [
        (StatVfsMountFlags::NOSUID, MountFlags::NOSUID),
        (StatVfsMountFlags::NODEV, MountFlags::NODEV),
        (StatVfsMountFlags::NOEXEC, MountFlags::NOEXEC),
        (StatVfsMountFlags::NOATIME, MountFlags::NOATIME),
        (StatVfsMountFlags::NODIRATIME, MountFlags::NODIRATIME),
        (StatVfsMountFlags::RELATIME, MountFlags::RELATIME),
        (ST_NOSYMFOLLOW, MountFlags::NOSYMFOLLOW),
        (StatVfsMountFlags::RDONLY, MountFlags::RDONLY),
    ] {
        if now.contains(is) {
            flags |= flag;
        }
    }
    Ok(mount_remount(path, flags, "")?)
}
