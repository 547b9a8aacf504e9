//! Opens a file again by its descriptor. This needs the host's `/proc`.

#[cfg(test)]
mod tests;

use std::fs::File;
use std::os::fd::{AsFd, AsRawFd as _};
use std::path::{Path, PathBuf};

use rustix::fs::{FileType, Mode, OFlags};

use crate::Error;

/// A path that leads to a descriptor's file, for system calls that do not take such a descriptor.
pub fn path_of(file: impl AsFd) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_fd().as_raw_fd()).into()
}

/// Opens a regular file for reading, following symlinks. A FIFO would block the caller, and opening a device can have
/// effects, so neither is opened.
///
/// # Errors
///
/// [`Error::NotRegular`], or the system call's.
pub fn open_regular(path: &Path) -> Result<File, Error> {
    let handle = rustix::fs::open(path, OFlags::PATH | OFlags::CLOEXEC, Mode::empty())?;
    match FileType::from_raw_mode(rustix::fs::fstat(&handle)?.st_mode) {
        FileType::RegularFile => Ok(File::open(path_of(&handle))?),
        _ => Err(Error::NotRegular),
    }
}
