//! Access to paths that a pod or an image can influence: in image layers, containers' roots and volumes.
//!
//! Any component of such a path may be a symlink, or become one between two system calls. So a path is resolved once,
//! beneath its root, and every operation uses the resulting descriptor.
//!
//! - [`Root`] resolves and creates paths;
//! - [`walk`] visits a tree, and [`usage`] measures one;
//! - [`open_regular`] and [`procfs`] open files of which only the kind is in doubt.
//!
//! The `pathrs` crate does not fit: image layers need a step of their own before each component, and volumes need
//! absolute symlinks that are relative to the host.

mod file;
pub mod procfs;
mod root;
mod usage;
mod walk;

use std::io;

pub use file::{open_regular, path_of};
pub use root::{Entry, Root};
use rustix::fs::OFlags;
pub use usage::{USAGE_DEPTH_MAX, Usage, allocated, usage};
pub use walk::{Node, Visit, walk};

/// Opens a file of any type without side effects, and a symlink itself.
const HANDLE: OFlags = OFlags::PATH.union(OFlags::NOFOLLOW).union(OFlags::CLOEXEC);

/// Why a file or a tree cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// It is a FIFO, a device, a socket or a directory.
    #[error("not a regular file")]
    NotRegular,
    /// It has more than this many bytes.
    #[error("the file is larger than {0} bytes")]
    TooLarge(u64),
    /// It has more than this many levels.
    #[error("it has directories more than {0} levels deep")]
    TooDeep(usize),
    /// Something else is mounted where procfs should be.
    #[error("the file is not on procfs")]
    NotProcfs,
    /// A system call failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl From<rustix::io::Errno> for Error {
    fn from(errno: rustix::io::Errno) -> Self {
        Self::Io(errno.into())
    }
}

impl From<Error> for io::Error {
    fn from(error: Error) -> Self {
        match error {
            Error::Io(error) => error,
            other => Self::other(other),
        }
    }
}
