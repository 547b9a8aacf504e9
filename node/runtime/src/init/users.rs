//! The user namespace of a container, from init's side.
//!
//! Init sets the container up with the host's capabilities, which mounting and `mknod` need, and enters the pod's user
//! namespace last. Image layers and volumes are ID-mapped mounts, so no file on disk changes its owner.

use std::collections::BTreeSet;
use std::os::fd::{AsFd as _, OwnedFd};
use std::path::Path;

use rustix::fs::{CWD, Gid, Uid};
use rustix::mount::MoveMountFlags;
use rustix::process::DumpableBehavior;
use rustix::thread::{CapabilitiesSecureBits, LinkNameSpaceType, UnshareFlags};

use super::{Failure, explain, root};
use crate::spec::{IdMap, Source, Spec};

/// A pod's user namespace.
pub(super) struct UserNamespace {
    pub(super) map: IdMap,
    pub(super) descriptor: OwnedFd,
    /// Whether this process is the container's first, which creates its mount namespace.
    pub(super) is_first: bool,
}

impl UserNamespace {
    /// Maps the IDs of a detached mount of `path`.
    pub(super) fn map_mount(&self, tree: &OwnedFd, path: &Path) -> Result<(), Failure> {
        sys::idmap::map(tree.as_fd(), self.descriptor.as_fd()).map_err(|error| {
            let failure = explain("create an ID-mapped mount of", path.display(), error);
            format!("{failure} (its file system may not support user namespaces)")
        })
    }

    /// Covers each image layer with an ID-mapped mount of itself, and gives the writable layer to the namespace's
    /// root. The mount namespace must be the container's own.
    pub(super) fn map_layers(&self, spec: &Spec) -> Result<(), Failure> {
        let mut layers: BTreeSet<_> = spec.layers.iter().collect();
        for mount in &spec.mounts {
            if let Source::Image { layers: more, .. } = &mount.source {
                layers.extend(more);
            }
        }
        for layer in layers {
            let tree = root::tree(layer)?;
            self.map_mount(&tree, layer)?;
            let flags = MoveMountFlags::MOVE_MOUNT_F_EMPTY_PATH;
            rustix::mount::move_mount(&tree, "", CWD, layer, flags)
                .map_err(|error| explain("mount", layer.display(), error.into()))?;
        }
        let upper = spec.directory.join("upper");
        std::os::unix::fs::chown(&upper, Some(self.map.uids.host), Some(self.map.gids.host))
            .map_err(|error| explain("change the owner of", upper.display(), error))
    }

    /// Takes the host IDs of the namespace's root and keeps the host's capabilities, so that the container owns the
    /// files that init creates.
    pub(super) fn act_as_root(&self) -> Result<(), Failure> {
        rustix::thread::set_capabilities_secure_bits(CapabilitiesSecureBits::NO_SETUID_FIXUP)
            .and_then(|()| set_ids(self.map.uids.host, self.map.gids.host))
            .map_err(|error| explain("switch to", "the pod's root user", error.into()))
    }

    /// Becomes root in the namespace, and loses all capabilities outside it.
    pub(super) fn enter(self) -> Result<(), Failure> {
        let enter = || -> std::io::Result<()> {
            let kind = Some(LinkNameSpaceType::User);
            rustix::thread::move_into_link_name_space(self.descriptor.as_fd(), kind)?;
            set_ids(0, 0)?;
            if self.is_first {
                // The copy belongs to the user namespace, and the kernel locks the mounts that it inherits.
                sys::process::unshare(UnshareFlags::NEWNS)?;
            }
            Ok(())
        };
        enter().map_err(|error| explain("enter", "the pod's user namespace", error))
    }
}

fn set_ids(uid: u32, gid: u32) -> rustix::io::Result<()> {
    let (uid, gid) = (Uid::from_raw(uid), Gid::from_raw(gid));
    rustix::thread::set_thread_res_gid(gid, gid, gid)?;
    rustix::thread::set_thread_res_uid(uid, uid, uid)?;
    // A change of IDs resets this flag to `fs.suid_dumpable`.
    rustix::process::set_dumpable_behavior(DumpableBehavior::NotDumpable)
}
