//! Errors of snapshot save and restore.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use crate::{bolt, mvcc, wal};

/// A failed export, import or check of a backup.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The file is not a valid bbolt database, or cannot be read or written.
    #[error(transparent)]
    Bolt(#[from] bolt::Error),
    /// An I/O error.
    #[error("{action} {path}: {source}", path = path.display())]
    Io {
        /// The operation that failed.
        action: &'static str,
        /// The file or directory concerned.
        path: PathBuf,
        /// The OS error.
        source: io::Error,
    },
    /// The database is valid bbolt, but violates etcd's schema.
    #[error("{path}: bucket {bucket}, key {key:02x?}: {what}", path = path.display())]
    Content {
        /// Path of the backup file.
        path: PathBuf,
        /// The bucket.
        bucket: String,
        /// The key.
        key: Vec<u8>,
        /// The violation.
        what: Violation,
    },
    /// The file has no checksum, but one is required.
    #[error("snapshot missing hash but --skip-hash-check=false")]
    NoDigest,
    /// The file does not have the checksum it claims.
    #[error("expected sha256 {}, got {}", spaced(expected), spaced(actual))]
    WrongDigest {
        /// The checksum at the end of the file.
        expected: Vec<u8>,
        /// The computed checksum.
        actual: Vec<u8>,
    },
    /// The store of keys could not be read or written.
    #[error(transparent)]
    Store(#[from] mvcc::Error),
    /// The WAL of a restored member could not be written.
    #[error(transparent)]
    Log(#[from] wal::Error),
    /// A checkpoint or another backup took too long.
    #[error(
        "no consistent view of the store within {0:?}: a checkpoint or another snapshot is in progress"
    )]
    Busy(Duration),
    /// The target data directory exists and is not empty.
    #[error("data-dir {0:?} not empty or could not be read")]
    NotEmpty(PathBuf),
    /// The archive does not contain the requested restore point.
    #[error("{0}")]
    Moment(String),
    /// The state cannot be rebuilt from the backup.
    #[error("{0}")]
    State(String),
    /// The revision bump overflows.
    #[error("--bump-revision {0} overflows the maximum revision")]
    BumpTooLarge(u64),
}

/// How a key or value violates etcd's schema.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "each variant has its message")]
pub enum Violation {
    #[error("a bucket where a value is expected")]
    Bucket,
    #[error("invalid revision length: {0}")]
    RevisionLength(usize),
    #[error("invalid separator in bucket key: {0:#x}")]
    Separator(u8),
    #[error("negative revision: main={0} sub={1}")]
    NegativeRevision(i64, i64),
    #[error("revision does not follow that of the previous record")]
    Order,
    #[error("revision or size is out of range")]
    Range,
    #[error("create revision or version is not valid")]
    Creation,
    #[error("id or TTL is not valid")]
    Lease,
    #[error("not a member id: {0}")]
    MemberId(std::num::ParseIntError),
    #[error("{0} bytes where 8 are expected")]
    NumberLength(usize),
    #[error(transparent)]
    Text(#[from] std::string::FromUtf8Error),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error(transparent)]
    Protobuf(#[from] prost::DecodeError),
}

impl Error {
    pub(super) fn io(
        action: &'static str,
        path: impl Into<PathBuf>,
    ) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        move |source| Self::Io {
            action,
            path,
            source,
        }
    }
}

/// Bytes in decimal, the form in which etcd's tools show a checksum.
fn spaced(bytes: &[u8]) -> String {
    let numbers: Vec<String> = bytes.iter().map(u8::to_string).collect();
    format!("[{}]", numbers.join(" "))
}
