//! Writes to procfs. A setting that went to a file mounted over it would silently have no effect.

#[cfg(test)]
mod tests;

use std::fs::File;
use std::io::{self, Write as _};
use std::os::fd::AsFd;
use std::path::Path;

use rustix::fs::{Mode, OFlags, ResolveFlags};

use crate::Error;

/// Whether a file is on a procfs.
///
/// # Errors
///
/// If its file system cannot be examined.
pub fn contains(file: impl AsFd) -> rustix::io::Result<bool> {
    Ok(rustix::fs::fstatfs(file)?.f_type == rustix::fs::PROC_SUPER_MAGIC)
}

/// Opens a path relative to `/proc` for writing. Mounts are crossed, since container managers bind `/proc/sys`.
///
/// # Errors
///
/// If the path leaves `/proc`, has a magic link in it, or ends on another file system.
pub fn open(path: impl AsRef<Path>) -> io::Result<File> {
    let proc = rustix::fs::open("/proc", OFlags::PATH | OFlags::CLOEXEC, Mode::empty())?;
    let flags = OFlags::WRONLY | OFlags::NONBLOCK | OFlags::NOCTTY | OFlags::CLOEXEC;
    let resolve = ResolveFlags::BENEATH | ResolveFlags::NO_MAGICLINKS;
    let file = rustix::fs::openat2(proc, path.as_ref(), flags, Mode::empty(), resolve)?;
    match contains(&file)? {
        true => Ok(file.into()),
        false => Err(Error::NotProcfs.into()),
    }
}

/// Writes to a path relative to `/proc`.
///
/// # Errors
///
/// As [`open`], and if the kernel rejects the value.
pub fn write(path: impl AsRef<Path>, value: &str) -> io::Result<()> {
    open(path)?.write_all(value.as_bytes())
}
