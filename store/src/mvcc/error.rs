//! Errors of the MVCC store.

use crate::backend;

/// Why a read or write failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The revision is compacted.
    #[error("mvcc: required revision has been compacted")]
    Compacted,
    /// The revision does not exist yet.
    #[error("mvcc: required revision is a future revision")]
    Future,
    /// A put that keeps the old value or lease found no old value.
    #[error("etcdserver: key not found")]
    KeyNotFound,
    /// The checkpoint could not be read or written.
    #[error(transparent)]
    Backend(#[from] backend::Error),
    /// A value could not be read back from the WAL.
    #[error("cannot read the value of revision {revision} from the log: {source}")]
    Log {
        /// Main revision of the record.
        revision: i64,
        /// The underlying I/O error.
        source: std::io::Error,
    },
    /// A checkpoint has been published during a read without the store's lock, which must be repeated with it.
    #[error("the value has moved during the read")]
    Moved,
    /// The checkpoint is corrupt.
    #[error("the checkpoint is damaged: chunk {chunk}: {detail}")]
    Damaged {
        /// Name of the chunk: `main.sub` of its first record.
        chunk: String,
        /// A description of the corruption.
        detail: String,
    },
    /// An entry of the checkpoint's description is missing or unreadable.
    #[error("the checkpoint is damaged: {0}")]
    DamagedMeta(String),
}

/// Ends the description of a format that a later release has written.
pub(super) const UNKNOWN_FORMAT: &str = "is not known";

impl Error {
    /// Whether stored data is wrong or unreadable, as opposed to too new, or out of reach for now.
    pub(crate) fn is_corruption(&self) -> bool {
        match self {
            Self::Backend(error) => error.is_corruption(),
            Self::DamagedMeta(detail) => !detail.ends_with(UNKNOWN_FORMAT),
            other => other.is_damage(),
        }
    }

    /// Whether this is a local storage failure, as opposed to an error that every member would return.
    pub fn is_damage(&self) -> bool {
        match self {
            Self::Compacted | Self::Future | Self::KeyNotFound | Self::Moved => false,
            Self::Backend(_) | Self::Log { .. } | Self::Damaged { .. } | Self::DamagedMeta(_) => {
                true
            }
        }
    }
}
