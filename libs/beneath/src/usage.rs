//! The disk usage of a directory that a container can write to, as `du -x` counts it.

#[cfg(test)]
mod tests;

use std::collections::HashSet;
use std::path::Path;

use rustix::fs::{Mode, OFlags, Stat};
use rustix::io::Errno;

use crate::{Error, HANDLE, Visit, walk};

/// The levels of directories that are measured.
pub const USAGE_DEPTH_MAX: usize = 256;

/// The disk usage of a directory tree.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Usage {
    /// Allocated bytes.
    pub bytes: u64,
    /// Files of any type, each counted once.
    pub inodes: u64,
}

/// Measures a directory. One that does not exist takes nothing.
///
/// # Errors
///
/// [`Error::TooDeep`] beyond [`USAGE_DEPTH_MAX`], or if a directory cannot be read.
pub fn usage(path: &Path) -> Result<Usage, Error> {
    let top = match rustix::fs::open(path, HANDLE | OFlags::DIRECTORY, Mode::empty()) {
        Err(Errno::NOENT) => return Ok(Usage::default()),
        opened => opened?,
    };
    let device = rustix::fs::fstat(&top)?.st_dev;
    let (mut usage, mut linked) = (Usage::default(), HashSet::new());
    walk(&top, |step, node| {
        let is_counted = match step {
            Visit::Enter if node.depth == USAGE_DEPTH_MAX => {
                return Err(Error::TooDeep(USAGE_DEPTH_MAX));
            }
            Visit::Enter => node.stat.st_dev == device,
            Visit::File => node.stat.st_nlink < 2 || linked.insert(node.stat.st_ino),
            Visit::Leave => false,
        };
        if is_counted {
            usage.bytes = usage.bytes.saturating_add(allocated(node.stat));
            usage.inodes += 1;
        }
        Ok(is_counted)
    })?;
    Ok(usage)
}

/// The bytes that are allocated to one file.
#[must_use]
pub fn allocated(stat: &Stat) -> u64 {
    // The type of the field depends on the architecture.
    u64::try_from(i128::from(stat.st_blocks) * 512).unwrap_or(u64::MAX)
}
