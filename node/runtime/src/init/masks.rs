//! Masked and read-only paths. One that does not exist needs no protection; any other failure fails the container.

use std::io;
use std::path::Path;

use beneath::{Entry, Root};
use rustix::io::Errno;
use rustix::mount::{MountAttrFlags, MountFlags};

use super::{Failure, explain, null, rootfs};
use crate::spec::Spec;

/// Applies them, after all other mounts.
pub(super) fn apply(root: &Root, spec: &Spec) -> Result<(), Failure> {
    for path in &spec.read_only_paths {
        if_present(root, path, make_read_only)
            .map_err(|error| explain("restrict mount", path, error))?;
    }
    for path in &spec.masked_paths {
        if_present(root, path, |entry| mask(root, entry))
            .map_err(|error| explain("mask", path, error))?;
    }
    Ok(())
}

fn if_present(
    root: &Root,
    path: &str,
    protect: impl FnOnce(&Entry) -> io::Result<()>,
) -> io::Result<()> {
    match root.find(path) {
        Err(Errno::NOENT | Errno::NOTDIR) => Ok(()),
        found => protect(&found?),
    }
}

fn make_read_only(entry: &Entry) -> io::Result<()> {
    if entry.path() == Path::new("/") {
        return rootfs::restrict(entry.path(), MountFlags::RDONLY);
    }
    let tree = rootfs::clone_tree(entry)?;
    rootfs::attach(&tree, entry)?;
    rootfs::restrict(&rootfs::path_of(&tree), MountFlags::RDONLY)
}

fn mask(root: &Root, entry: &Entry) -> io::Result<()> {
    let cover = if entry.is_directory() {
        let attributes = rootfs::INERT | MountAttrFlags::MOUNT_ATTR_RDONLY;
        rootfs::new_file_system("tmpfs", "ro", attributes)?
    } else {
        let invalid = || io::Error::other("the container's /dev/null is not the null device");
        rootfs::clone_tree(null::find(root).ok_or_else(invalid)?)?
    };
    rootfs::attach(&cover, entry)
}
