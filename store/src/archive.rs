//! Command archive for point-in-time restore (`etcdutl restore --to-revision`): every command that a member applies is
//! kept in a directory until the operator removes it.
//!
//! ```text
//! <archive-dir>/<first index>-<member id>.archive     both as 16 hex digits
//!
//! file     head entry*
//! head     frame of Head: the format, and the member that wrote it
//! entry    frame of Entry: index, term, time, kind, command
//! frame    length u32 | CRC-32C of the payload u32 | payload (protobuf)      little endian
//! ```
//!
//! A member writes the archive asynchronously and fsyncs it every second; entries are archived before the WAL drops
//! them. A file ends at its last complete frame, and each start begins a new file. Files of several members may share a
//! directory: an index has the same entry on every member, so one member's files can fill another's gaps.

mod frame;
mod reader;
mod writer;

pub use frame::{Entry, Head};
pub use reader::Reader;
pub(crate) use writer::Archive;
pub(crate) use writer::last_index;

use std::io;
use std::path::PathBuf;

/// An error in reading or writing an archive.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// An I/O error.
    #[error("{action} {}: {source}", .path.display())]
    Io {
        /// The operation that failed.
        action: &'static str,
        /// The file or directory concerned.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// A file is not an archive file, or has a newer format.
    #[error("{} is not an archive file that this release can read", .0.display())]
    Format(PathBuf),
    /// The files belong to different clusters.
    #[error("{} belongs to a different cluster than the preceding archive files", .0.display())]
    OtherCluster(PathBuf),
    /// The member has been recreated, so its entries would be confused with the archived ones.
    #[error(
        "{} holds this member's history up to entry {archived}, but its WAL ends at {own}: the member has been restored since; give it a new archive directory",
        .path.display()
    )]
    OtherHistory {
        /// The archive directory.
        path: PathBuf,
        /// The last archived index.
        archived: u64,
        /// The last entry of the member's log.
        own: u64,
    },
    /// Entries are missing.
    #[error("archive is missing entry {wanted}; the next entry is {found:?}")]
    Gap {
        /// The first missing index.
        wanted: u64,
        /// The next index that is present.
        found: Option<u64>,
    },
}

impl Error {
    fn io(action: &'static str, path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        move |source| Self::Io {
            action,
            path,
            source,
        }
    }
}

#[cfg(test)]
mod tests;
