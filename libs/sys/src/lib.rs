//! Linux and library interfaces that no safe crate offers. This is the only crate that may contain
//! `unsafe` code, and each block states why it is sound.

pub mod device_filter;
pub mod fs;
pub mod idmap;
pub mod jemalloc;
pub mod memory;
pub mod mount;
pub mod process;
pub mod seccomp;
pub mod tcp;
pub mod xfs;
pub mod yaml;

#[cfg(test)]
mod testing;

use std::io;
use std::path::Path;

/// Converts the result of a raw system call.
fn check(result: libc::c_long) -> io::Result<libc::c_long> {
    match result {
        -1 => Err(io::Error::last_os_error()),
        result => Ok(result),
    }
}

/// Prefixes an error with the operation and the path, and keeps its kind.
fn context(operation: &str, path: &Path, error: impl Into<io::Error>) -> io::Error {
    let error = error.into();
    let text = format!("failed to {operation} {}: {error}", path.display());
    io::Error::new(error.kind(), text)
}
