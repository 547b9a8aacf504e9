//! Errors of the WAL.

use std::io;
use std::path::{Path, PathBuf};

/// The remedy for a log that has lost something.
const REPLACE: &str = "remove the member and add it again with an empty data directory, or restore a backup; \
     `etcdutl snapshot salvage` saves the intact keys of a sole member";

/// Why a WAL operation failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The WAL is corrupt. The member must not start, since it may have acknowledged entries that it cannot read.
    #[error("WAL segment {file} is damaged at offset {offset}: {reason}; {}", remedy(*.offset), file = file.display())]
    Corrupt {
        /// The damaged segment.
        file: PathBuf,
        /// The byte offset in the segment.
        offset: u64,
        /// A description of the corruption.
        reason: String,
    },
    /// A segment in the middle of the log is missing.
    #[error("WAL segment {file} is missing; {REPLACE}", file = file.display())]
    Missing {
        /// The missing segment.
        file: PathBuf,
    },
    /// The log was written by a later version.
    #[error("WAL segment {file} has format {found}, this version reads up to {known}", file = file.display())]
    Format {
        /// Path of the segment.
        file: PathBuf,
        /// The format version found.
        found: u64,
        /// The latest format known here.
        known: u64,
    },
    /// The disk is full. Nothing was added; the same batch may be tried again.
    #[error("no space left to write WAL segment {file}", file = file.display())]
    NoSpace {
        /// The segment that was to be written or created.
        file: PathBuf,
    },
    /// An operation on the disk failed.
    #[error("cannot {step} {file}: {source}", file = file.display())]
    Io {
        /// The operation that failed.
        step: &'static str,
        /// The file or directory.
        file: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// An earlier write or sync failed, so nothing more can be acknowledged.
    #[error("WAL stopped after an earlier error: {cause}")]
    Stopped {
        /// The earlier error.
        cause: String,
    },
    /// A WAL already exists.
    #[error("WAL already exists in {dir}", dir = dir.display())]
    Exists {
        /// The WAL directory.
        dir: PathBuf,
    },
    /// There is no WAL: the directory has no complete frame.
    #[error("no WAL in {dir}", dir = dir.display())]
    Empty {
        /// The WAL directory.
        dir: PathBuf,
    },
    /// A batch breaks the order of the log; nothing was written.
    #[error("batch rejected: {reason}")]
    Order {
        /// Which rule it breaks.
        reason: String,
    },
    /// A position refers to a removed segment.
    #[error("WAL segment {segment:016x} was removed by truncation")]
    Gone {
        /// The segment's number.
        segment: u64,
    },
}

impl Error {
    pub(super) fn io(step: &'static str, file: &Path) -> impl FnOnce(io::Error) -> Error {
        let file = file.to_owned();
        move |source| match source.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => Error::NoSpace { file },
            _ => Error::Io { step, file, source },
        }
    }

    pub(super) fn corrupt(file: &Path, offset: u64, reason: impl Into<String>) -> Error {
        Error::Corrupt {
            file: file.to_owned(),
            offset,
            reason: reason.into(),
        }
    }
}

/// A file that is wrong from its first byte on may have nothing but the name of a segment.
fn remedy(offset: u64) -> String {
    match offset {
        0 => format!("if this member did not write the file, move it away; otherwise {REPLACE}"),
        _ => REPLACE.to_owned(),
    }
}
