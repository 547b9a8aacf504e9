//! The disk usage of a directory that a container can write to, as `du -x` counts it.
//!
//! The walk goes by descriptors, so that neither a swapped symlink nor a path longer than `PATH_MAX` misleads it.

#[cfg(test)]
mod tests;

use std::collections::HashSet;
use std::ffi::CStr;
use std::io;
use std::path::Path;

use rustix::fs::{AtFlags, Dir, FileType, Mode, OFlags, Stat};
use rustix::io::Errno;

/// The walk holds one descriptor for each level.
pub(super) const DEPTH_MAX: usize = 256;
const DIRECTORY: OFlags = OFlags::DIRECTORY
    .union(OFlags::NOFOLLOW)
    .union(OFlags::CLOEXEC);

/// The bytes allocated below `path`, 0 if it does not exist. A tree more than 256 levels deep exceeds any limit.
///
/// # Errors
///
/// If a directory cannot be read.
pub fn disk_usage(path: &Path) -> io::Result<i64> {
    let root = match rustix::fs::open(path, DIRECTORY, Mode::empty()) {
        Err(Errno::NOENT) => return Ok(0),
        opened => opened?,
    };
    let top = rustix::fs::fstat(&root)?;
    let mut bytes = allocated(&top);
    let mut linked = HashSet::new();
    let mut stack = vec![Dir::new(root)?];
    while let Some(directory) = stack.last_mut() {
        let entry = match directory.next() {
            None | Some(Err(Errno::NOENT)) => {
                stack.pop();
                continue;
            }
            Some(entry) => entry?,
        };
        let Some(stat) = stat(directory, entry.file_name())? else {
            continue;
        };
        let is_directory = FileType::from_raw_mode(stat.st_mode) == FileType::Directory;
        let is_counted = !is_directory && stat.st_nlink > 1 && !linked.insert(stat.st_ino);
        if is_counted || (is_directory && stat.st_dev != top.st_dev) {
            continue;
        }
        bytes = bytes.saturating_add(allocated(&stat));
        if is_directory {
            match rustix::fs::openat(directory.fd()?, entry.file_name(), DIRECTORY, Mode::empty()) {
                // It was removed or replaced meanwhile.
                Err(Errno::NOENT | Errno::NOTDIR | Errno::LOOP) => {}
                child => stack.push(Dir::new(child?)?),
            }
        }
        if stack.len() > DEPTH_MAX {
            return Ok(i64::MAX);
        }
    }
    Ok(bytes)
}

/// `None` for `.`, `..` and an entry that is gone.
fn stat(directory: &Dir, name: &CStr) -> io::Result<Option<Stat>> {
    if [c".", c".."].contains(&name) {
        return Ok(None);
    }
    match rustix::fs::statat(directory.fd()?, name, AtFlags::SYMLINK_NOFOLLOW) {
        Err(Errno::NOENT) => Ok(None),
        stat => Ok(Some(stat?)),
    }
}

pub(super) fn allocated(stat: &Stat) -> i64 {
    // The type of the field depends on the architecture.
    i64::try_from(i128::from(stat.st_blocks) * 512).unwrap_or(i64::MAX)
}
