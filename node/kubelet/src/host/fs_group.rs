//! Applies a pod's `fsGroup` ownership and permissions to a volume.
//!
//! Source of the modes: Kubernetes, `pkg/volume/volume_linux.go`.

#[cfg(test)]
mod tests;

use std::fs;
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;

use beneath::Visit;
use k8s_openapi::api::core::v1::Pod;
use rustix::fs::{AtFlags, FileType, Gid, Mode, OFlags};
use rustix::io::Errno;

use crate::base::pod::PodExt as _;

/// The permissions that files gain.
const FILE: u32 = 0o660;
/// The permissions that directories gain.
const DIRECTORY: u32 = SETGID | 0o770;
const SETGID: u32 = 0o2000;

/// A pod's `fsGroup` and `fsGroupChangePolicy`.
#[derive(Clone, Copy)]
pub(crate) struct FsGroup {
    group: u32,
    always: bool,
}

impl FsGroup {
    pub(crate) fn of(pod: &Pod) -> Option<Self> {
        let context = pod.spec().security_context.as_ref()?;
        Some(Self {
            group: context.fs_group?.try_into().ok()?,
            always: context.fs_group_change_policy.as_deref() != Some("OnRootMismatch"),
        })
    }

    /// Applies it to a PersistentVolume or a CSI volume, as its policy says.
    pub(crate) fn apply(self, path: &Path) -> io::Result<()> {
        let root = fs::symlink_metadata(path)?;
        let matches = root.gid() == self.group && root.mode() & DIRECTORY == DIRECTORY;
        match matches && !self.always {
            true => Ok(()),
            false => give(path, self.group),
        }
    }

    /// Applies it to a volume that another pod has mounted, unless the volume already has an `fsGroup`: that pod relies
    /// on the modes that it has set since. Returns the volume's group if it stays another one.
    pub(crate) fn apply_shared(self, path: &Path) -> io::Result<Option<u32>> {
        let root = fs::symlink_metadata(path)?;
        match root.gid() == self.group || root.mode() & SETGID != 0 {
            true => Ok(Some(root.gid()).filter(|it| *it != self.group)),
            false => give(path, self.group).map(|()| None),
        }
    }
}

/// Sets the mode and the `fsGroup` of a directory that only the kubelet writes to. Programs watch it, so it is left alone
/// if it has both.
pub(crate) fn set_directory(path: &Path, mode: u32, group: Option<u32>) -> io::Result<()> {
    let mode = mode | group.map_or(0, |_| SETGID);
    let found = fs::metadata(path)?;
    if found.mode() & 0o7777 == mode && group.is_none_or(|it| it == found.gid()) {
        return Ok(());
    }
    std::os::unix::fs::chown(path, None, group)?;
    fs::set_permissions(path, fs::Permissions::from_mode(mode))
}

/// Changes a whole tree. The root comes last, so that it matches only once the walk is complete.
pub(crate) fn give(path: &Path, group: u32) -> io::Result<()> {
    let flags = OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let top = rustix::fs::open(path, flags, Mode::empty())?;
    let walked = beneath::walk(top, |step, node| {
        if step == Visit::Enter {
            return Ok(true);
        }
        let file = &match node.open() {
            // Another pod has removed it.
            Err(Errno::NOENT) => return Ok(true),
            opened => opened?,
        };
        let stat = rustix::fs::fstat(file)?;
        if stat.st_gid != group {
            rustix::fs::chownat(
                file,
                "",
                None,
                Some(Gid::from_raw(group)),
                AtFlags::EMPTY_PATH,
            )?;
        }
        let more = match FileType::from_raw_mode(stat.st_mode) {
            FileType::Symlink => 0,
            FileType::Directory => DIRECTORY,
            _ => FILE,
        };
        let mode = stat.st_mode & 0o7777;
        if mode | more != mode {
            let permissions = fs::Permissions::from_mode(mode | more);
            fs::set_permissions(beneath::path_of(file), permissions)?;
        }
        Ok(true)
    });
    Ok(walked?)
}
