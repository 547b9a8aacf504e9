//! Mounts that are made while the host's paths are in view, and attached once the node's are.

use std::ffi::CString;
use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use beneath::{Entry, Root};
use rustix::fs::{CWD, FileType, StatVfsMountFlags};
use rustix::io::Errno;
use rustix::mount::{
    MountFlags, MountPropagationFlags, MoveMountFlags, OpenTreeFlags, mount, mount_change,
    mount_remount, move_mount, open_tree,
};

/// A detached mount, and its place on the node.
pub(super) struct Tree {
    mount: OwnedFd,
    pub(super) target: PathBuf,
    is_read_only: bool,
    /// Whether the host's later mounts below the source appear in it.
    follows_host: bool,
}

impl Tree {
    pub(super) fn new(mount: OwnedFd, target: impl Into<PathBuf>) -> Self {
        Self {
            mount,
            target: target.into(),
            is_read_only: false,
            follows_host: true,
        }
    }

    /// A bind mount of a file, or of a directory with the mounts below it.
    pub(super) fn of(source: &Path, target: impl Into<PathBuf>) -> anyhow::Result<Self> {
        let flags = OpenTreeFlags::OPEN_TREE_CLONE
            | OpenTreeFlags::OPEN_TREE_CLOEXEC
            | OpenTreeFlags::AT_RECURSIVE;
        let mount = open_tree(CWD, source, flags)
            .with_context(|| format!("failed to open {}", source.display()))?;
        Ok(Self::new(mount, target))
    }

    /// Such a tree does not follow the host, whose later mounts would be writable.
    pub(super) fn read_only(mut self) -> Self {
        self.is_read_only = true;
        self.without_propagation()
    }

    pub(super) fn without_propagation(mut self) -> Self {
        self.follows_host = false;
        self
    }

    pub(super) fn is_directory(&self) -> bool {
        rustix::fs::fstat(&self.mount).is_ok_and(|it| FileType::from_raw_mode(it.st_mode).is_dir())
    }

    /// Mounts it at its target, which is created if it is missing.
    pub(super) fn attach(&self) -> anyhow::Result<()> {
        let attach = || {
            let root = Root::file_system(Path::new("/"))?;
            self.attach_at(&root.create(&self.target, self.is_directory())?)
        };
        attach().with_context(|| format!("failed to mount {}", self.target.display()))
    }

    pub(super) fn attach_at(&self, point: &Entry) -> io::Result<()> {
        let flags =
            MoveMountFlags::MOVE_MOUNT_F_EMPTY_PATH | MoveMountFlags::MOVE_MOUNT_T_EMPTY_PATH;
        move_mount(&self.mount, "", point, "", flags)?;
        let path = point.path();
        if !self.follows_host {
            let private = MountPropagationFlags::PRIVATE | MountPropagationFlags::REC;
            mount_change(path, private)?;
        }
        if self.is_read_only {
            make_read_only(path)?;
            for below in sys::mount::points_below(path)? {
                if is_visible(&below) {
                    make_read_only(&below)?;
                }
            }
        }
        Ok(())
    }
}

/// Whether an entry of the mount table can be reached. The table also lists those that a later mount covers.
pub(super) fn is_visible(point: &Path) -> bool {
    point.canonicalize().is_ok_and(|it| it == point)
        && sys::fs::is_mount_point(point).is_ok_and(|it| it)
}

/// Mounts a file system that has no device.
pub(super) fn mount_new(kind: &str, target: impl AsRef<Path>, options: &str) -> anyhow::Result<()> {
    let target = target.as_ref();
    let options = CString::new(options)?;
    match mount(kind, target, kind, MountFlags::empty(), options.as_c_str()) {
        Err(Errno::NODEV) => {
            bail!("the kernel has no {kind}: install its module and run `modprobe {kind}`")
        }
        mounted => {
            mounted.with_context(|| format!("failed to mount {kind} at {}", target.display()))
        }
    }
}

fn make_read_only(point: &Path) -> io::Result<()> {
    // These have the same bits as mount flags.
    let kept = StatVfsMountFlags::NOSUID | StatVfsMountFlags::NODEV | StatVfsMountFlags::NOEXEC;
    let kept = (rustix::fs::statvfs(point)?.f_flag & kept).bits();
    let kept = MountFlags::from_bits_truncate(kept.try_into().unwrap_or_default());
    Ok(mount_remount(
        point,
        kept | MountFlags::BIND | MountFlags::RDONLY,
        "",
    )?)
}
