//! The mount table, and unmounting by directory.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::io;
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};

use rustix::mount::{MountPropagationFlags, UnmountFlags};

use crate::context;

/// One line of `mountinfo`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Mount {
    /// The mount point, unescaped.
    pub point: PathBuf,
    /// The file system type, such as `tmpfs`.
    pub fs_type: String,
    /// Whether it shares mount and unmount events with a peer group.
    pub is_shared: bool,
    /// Whether it receives those events from a master.
    pub is_slave: bool,
}

/// The mounts of the calling thread's mount namespace, in the kernel's order.
///
/// # Errors
///
/// If `/proc` is not mounted.
pub fn table() -> io::Result<Vec<Mount>> {
    let path = Path::new("/proc/thread-self/mountinfo");
    let text = fs::read(path).map_err(|error| context("read", path, error))?;
    Ok(parse(&text))
}

/// The mount that `path` is on, after following symlinks.
///
/// # Errors
///
/// If the path does not exist, or as [`table`].
pub fn containing(path: &Path) -> io::Result<Mount> {
    let path = fs::canonicalize(path).map_err(|error| context("resolve", path, error))?;
    let mut mounts = table()?;
    mounts.retain(|mount| path.starts_with(&mount.point));
    // Of mounts stacked on one point, this returns the last.
    let deepest = mounts
        .into_iter()
        .max_by_key(|mount| mount.point.as_os_str().len());
    deepest.ok_or_else(|| context("find the mount of", &path, io::ErrorKind::NotFound))
}

/// Parses the `mountinfo` format, skipping malformed lines. Paths need not be UTF-8.
#[must_use]
pub fn parse(text: &[u8]) -> Vec<Mount> {
    let mount = |line: &[u8]| {
        let mut fields = line.split(|byte| *byte == b' ');
        let point = fields.nth(4)?;
        let optional = fields.clone().take_while(|field| *field != b"-");
        let has = |tag: &[u8]| optional.clone().any(|field| field.starts_with(tag));
        let fs_type = fields.skip_while(|field| *field != b"-").nth(1)?;
        Some(Mount {
            point: OsString::from_vec(unescape(point)).into(),
            fs_type: String::from_utf8_lossy(&unescape(fs_type)).into_owned(),
            is_shared: has(b"shared:"),
            is_slave: has(b"master:"),
        })
    };
    text.split(|byte| *byte == b'\n')
        .filter_map(mount)
        .collect()
}

/// The kernel writes space, tab, newline and backslash as a backslash and three octal digits.
fn unescape(mut field: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(field.len());
    loop {
        field = match field {
            [
                b'\\',
                a @ b'0'..=b'3',
                b @ b'0'..=b'7',
                c @ b'0'..=b'7',
                rest @ ..,
            ] => {
                bytes.push(((a - b'0') << 6) | ((b - b'0') << 3) | (c - b'0'));
                rest
            }
            [byte, rest @ ..] => {
                bytes.push(*byte);
                rest
            }
            [] => return bytes,
        };
    }
}

/// The mount points strictly below a canonical path, each once, parents before their children.
///
/// # Errors
///
/// As [`table`].
pub fn points_below(path: &Path) -> io::Result<BTreeSet<PathBuf>> {
    let points = table()?.into_iter().map(|mount| mount.point);
    Ok(points
        .filter(|point| point.starts_with(path) && point != path)
        .collect())
}

/// Detaches every mount strictly below `path`, including nested and stacked ones. A mount on `path`
/// itself stays, and a missing path is not an error.
///
/// # Errors
///
/// If the kernel refuses; the error names the mount point.
pub fn unmount_below(path: &Path) -> io::Result<()> {
    let path = match fs::canonicalize(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        canonical => canonical.map_err(|error| context("resolve", path, error))?,
    };
    // Detaching a mount takes the mounts nested in it along. Those that it covered become reachable,
    // and come later in this order.
    for point in points_below(&path)? {
        // The table also lists mounts that a later mount hides. Their paths may now be symlinks.
        let is_hidden = fs::canonicalize(&point).is_ok_and(|real| real != point);
        if !is_hidden {
            detach(&point)?;
        }
    }
    Ok(())
}

/// Detaches all mounts stacked on `point`, topmost first, with the mounts nested in them. A symlink
/// is not followed, and it is not an error if nothing is mounted.
///
/// # Errors
///
/// If the kernel refuses; the error names the mount point.
pub fn detach(point: &Path) -> io::Result<()> {
    while crate::fs::is_mount_point(point)? {
        // A bind mount is a peer of its source. Unless it is made private first, unmounting what is
        // nested in it also unmounts the originals below the source.
        let private = MountPropagationFlags::PRIVATE | MountPropagationFlags::REC;
        let flags = UnmountFlags::DETACH | UnmountFlags::NOFOLLOW;
        rustix::mount::mount_change(point, private)
            .and_then(|()| rustix::mount::unmount(point, flags))
            .map_err(|error| context("unmount", point, error))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests;
