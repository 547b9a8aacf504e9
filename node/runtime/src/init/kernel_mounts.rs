//! `/proc` and `/sys` of a container whose runtime is in a user namespace.
//!
//! There the kernel makes a new procfs or sysfs only while the mount namespace has a complete one, and `pivot_root`
//! leaves none. sysfs is therefore made before the pivot. procfs must be made in the container's PID namespace, which
//! init joins after it. Until then the node's procfs stays in the namespace, where no path leads to it:
//!
//! ```text
//! /proc (tmpfs) ── /proc/node (the node's procfs, covered by an empty tmpfs)
//! ```
//! One unmount of `/proc` removes all three, so other containers of the PID namespace never see the node's.

use std::io;
use std::os::fd::OwnedFd;

use rustix::mount::{UnmountFlags, unmount};

use super::{Failure, explain, mount_point, mounts, rootfs};
use crate::spec::{Source, Spec};

/// The tmpfs at `/proc` that holds the node's procfs.
pub(super) struct HiddenProc(OwnedFd);

impl HiddenProc {
    /// Mounts a clone of the node's `/proc` in the new root.
    pub(super) fn attach(node_proc: &OwnedFd) -> Result<Self, Failure> {
        let root = rootfs::open()?;
        let hide = || -> io::Result<Self> {
            let tmpfs = || rootfs::new_file_system("tmpfs", "size=4k", rootfs::INERT);
            let holder = tmpfs()?;
            rootfs::attach(&holder, &mount_point::plain(&root, "/proc", "proc")?)?;
            rootfs::attach(node_proc, &root.create("/proc/node", true)?)?;
            rootfs::attach(&tmpfs()?, &root.find("/proc/node")?)?;
            Ok(Self(holder))
        };
        hide().map_err(|error| explain("mount", "/proc", error))
    }

    /// Makes the container's procfs, and removes the node's.
    pub(super) fn replace(self, spec: &Spec) -> Result<Vec<(usize, OwnedFd)>, Failure> {
        let trees = detached(spec, "proc")?;
        unmount(rootfs::path_of(&self.0), UnmountFlags::DETACH)
            .map_err(|error| explain("unmount", "/proc", error.into()))?;
        Ok(trees)
    }
}

/// Makes the spec's file systems of one type, and returns them with the indices of their mounts.
pub(super) fn detached(spec: &Spec, fs_type: &str) -> Result<Vec<(usize, OwnedFd)>, Failure> {
    let mut trees = Vec::new();
    for (index, mount) in spec.mounts.iter().enumerate() {
        if matches!(&mount.source, Source::New { kind, .. } if kind == fs_type) {
            let tree = mounts::new_file_system(mount);
            trees.push((
                index,
                tree.map_err(|error| explain("mount", &mount.target, error))?,
            ));
        }
    }
    Ok(trees)
}
