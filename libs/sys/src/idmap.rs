//! ID-mapped mounts.

#![expect(unsafe_code, reason = "mount_setattr has no safe wrapper")]

use std::io;
use std::os::fd::{AsRawFd as _, BorrowedFd};

use crate::check;

/// Makes a detached mount show the owners of its files as IDs of `user_namespace`: a file of user 0
/// on disk belongs to that namespace's root. Mounts below it are not changed.
///
/// # Errors
///
/// If the file system does not support it, or the mount is attached or already mapped.
pub fn map(mount: BorrowedFd<'_>, user_namespace: BorrowedFd<'_>) -> io::Result<()> {
    const MOUNT_ATTR_IDMAP: u64 = 0x10_0000;
    // `struct mount_attr`: attributes to set, attributes to clear, propagation, user namespace.
    let namespace = user_namespace.as_raw_fd().cast_unsigned();
    let attributes: [u64; 4] = [MOUNT_ATTR_IDMAP, 0, 0, namespace.into()];
    // SAFETY: the kernel reads the empty path and the given size of `attributes`; both descriptors are open.
    check(unsafe {
        libc::syscall(
            libc::SYS_mount_setattr,
            mount.as_raw_fd(),
            c"".as_ptr(),
            libc::AT_EMPTY_PATH,
            attributes.as_ptr(),
            size_of_val(&attributes),
        )
    })
    .map(drop)
}
