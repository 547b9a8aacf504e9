//! Support for running pods whose shim predates [`crate::message::PROTOCOL`] 1.

use std::fs::{self, File};
use std::io;
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use rustix::fs::CWD;
use rustix::mount::{MountPropagationFlags, MoveMountFlags, OpenTreeFlags};
use rustix::thread::{LinkNameSpaceType, UnshareFlags};

use super::shim;
use crate::message::{NOT_RUNNING, Request};

/// Whether the shim reports that a container is not running. Such a shim forgets an exit that it
/// could not write to disk, so this is the only evidence of it.
pub(super) async fn has_exited(state: &Path, container: &str) -> bool {
    // Signal 0 is rejected without effect if the container is running.
    let request = Request::Signal {
        container: container.to_owned(),
        signal: 0,
        all: false,
    };
    let response = shim::call::<()>(state, &request).await;
    matches!(response, Err(shim::Error::Refused(text)) if text == NOT_RUNNING)
}

/// Copies the mounts on `sources` into the shim's mount namespace, unless they have propagated there.
/// Such a shim resolves volumes in its own namespace, a copy of the host's from when the pod started.
pub(super) fn copy_mounts<'a>(
    shim: i32,
    sources: impl Iterator<Item = &'a Path>,
) -> io::Result<()> {
    let mut missing = Vec::new();
    for source in sources {
        let path = fs::canonicalize(source)?;
        if path.parent().is_none() || !sys::fs::is_mount_point(&path)? {
            continue;
        }
        let inode = |path: &Path| fs::metadata(path).map(|found| (found.dev(), found.ino()));
        let mut in_shim = PathBuf::from(format!("/proc/{shim}/root"));
        in_shim.extend(path.components().skip(1));
        if inode(&in_shim).ok() != Some(inode(&path)?) {
            let flags = OpenTreeFlags::OPEN_TREE_CLONE
                | OpenTreeFlags::OPEN_TREE_CLOEXEC
                | OpenTreeFlags::AT_RECURSIVE;
            missing.push((rustix::mount::open_tree(CWD, &path, flags)?, path));
        }
    }
    if missing.is_empty() {
        return Ok(());
    }
    let namespace = File::open(format!("/proc/{shim}/ns/mnt"))?;
    // The thread cannot return to the server's namespace, so it must not come from a pool.
    let thread = std::thread::Builder::new().spawn(move || attach(&namespace, &missing))?;
    let panicked = |_| io::Error::other("the mounting thread panicked");
    thread.join().map_err(panicked)?
}

fn attach(namespace: &File, trees: &[(OwnedFd, PathBuf)]) -> io::Result<()> {
    sys::process::unshare(UnshareFlags::FS)?;
    rustix::thread::move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Mount))?;
    for (tree, path) in trees {
        sys::mount::detach(path)?;
        let flags = MoveMountFlags::MOVE_MOUNT_F_EMPTY_PATH;
        rustix::mount::move_mount(tree, "", CWD, path, flags)?;
        let downstream = MountPropagationFlags::DOWNSTREAM | MountPropagationFlags::REC;
        rustix::mount::mount_change(path, downstream)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests;
