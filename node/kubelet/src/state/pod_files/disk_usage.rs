//! The disk usage of a directory that a container can write to, for comparing with limits.

#[cfg(test)]
mod tests;

use std::io;
use std::path::Path;

use rustix::fs::Stat;

use super::Size;

/// The bytes allocated below `path`, 0 if it does not exist. A tree more than 256 levels deep exceeds any limit.
///
/// # Errors
///
/// If a directory cannot be read.
pub fn disk_usage(path: &Path) -> io::Result<i64> {
    Ok(Size::of(path)?.bytes)
}

pub(crate) fn allocated(stat: &Stat) -> i64 {
    beneath::allocated(stat).try_into().unwrap_or(i64::MAX)
}
