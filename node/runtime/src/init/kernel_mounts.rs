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
use std::path::{Path, PathBuf};

use rustix::mount::{
    FsMountFlags, FsOpenFlags, MountAttrFlags, MountFlags, UnmountFlags, fsconfig_create,
    fsconfig_set_string, fsmount, fsopen, mount, unmount,
};

use super::{Failure, explain, mounts, path};
use crate::spec::{Source, Spec};

/// The mount point of the tmpfs that holds the node's procfs.
pub(super) struct HiddenProc(PathBuf);

impl HiddenProc {
    /// Mounts a clone of the node's `/proc` in the new root.
    pub(super) fn attach(node_proc: &OwnedFd) -> Result<Self, Failure> {
        let failed = |error: io::Error| explain("prepare", "/proc", error);
        let cover = |point: &Path| {
            let mounted = mount("tmpfs", point, "tmpfs", MountFlags::empty(), c"size=4k");
            mounted.map_err(|error| failed(error.into()))
        };
        let point = path::create(Path::new("/proc"), true).map_err(failed)?;
        cover(&point)?;
        cover(&mounts::attach(node_proc, &point.join("node"))?)?;
        Ok(Self(point))
    }

    /// Makes the container's procfs, and removes the node's.
    pub(super) fn replace(self, spec: &Spec) -> Result<Vec<(usize, OwnedFd)>, Failure> {
        let trees = detached(spec, "proc")?;
        unmount(&self.0, UnmountFlags::DETACH)
            .map_err(|error| explain("unmount", self.0.display(), error.into()))?;
        Ok(trees)
    }
}

/// Makes the spec's file systems of one type, and returns them with the indices of their mounts.
pub(super) fn detached(spec: &Spec, fs_type: &str) -> Result<Vec<(usize, OwnedFd)>, Failure> {
    let mut trees = Vec::new();
    for (index, entry) in spec.mounts.iter().enumerate() {
        if !matches!(&entry.source, Source::New { kind, .. } if kind == fs_type) {
            continue;
        }
        let mut attributes = MountAttrFlags::MOUNT_ATTR_NOSUID
            | MountAttrFlags::MOUNT_ATTR_NODEV
            | MountAttrFlags::MOUNT_ATTR_NOEXEC;
        attributes.set(MountAttrFlags::MOUNT_ATTR_RDONLY, entry.read_only);
        let make = || {
            let context = fsopen(fs_type, FsOpenFlags::FSOPEN_CLOEXEC)?;
            fsconfig_set_string(&context, "source", fs_type)?;
            fsconfig_create(&context)?;
            fsmount(&context, FsMountFlags::FSMOUNT_CLOEXEC, attributes)
        };
        let tree = make().map_err(|error| explain("mount", &entry.target, error.into()))?;
        trees.push((index, tree));
    }
    Ok(trees)
}
