//! Errors of a Raft snapshot transfer.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use crate::{backend, mvcc};

/// Why a transfer failed. After most errors the next transfer resumes where this one stopped.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The other end is gone.
    #[error("stream ended before the snapshot transfer completed")]
    Broken,
    /// The transfer made no progress for too long.
    #[error("snapshot transfer made no progress for {0:?}")]
    Stalled(Duration),
    /// A frame is corrupt or unexpected.
    #[error("frame {number}: {what}")]
    Frame {
        /// Its number in the stream.
        number: u64,
        /// Description of the problem.
        what: String,
    },
    /// The receiver rejected the transfer, with this reason.
    #[error("receiver rejected the snapshot: {0}")]
    Refused(String),
    /// The sender belongs to another cluster.
    #[error("cluster ID mismatch")]
    OtherCluster,
    /// The sender's protocol version is unknown.
    #[error("unknown snapshot transfer format {0}")]
    Format(u32),
    /// The other end's release is no longer supported.
    #[error("the snapshot's {0} runs Pintle 0.1.2 or older: upgrade through 0.1.3")]
    TooOld(&'static str),
    /// All frames were valid, but the overall checksum differs; the data is discarded.
    #[error("{what} mismatch: received {ours}, sender reported {theirs}")]
    Mismatch {
        /// The quantity that differs.
        what: &'static str,
        /// The receiver's value.
        ours: String,
        /// The sender's value.
        theirs: String,
    },
    /// The sender has halted.
    #[error("this member's data is damaged")]
    Damaged,
    /// A newer transfer has replaced this one.
    #[error("superseded by another snapshot transfer")]
    Superseded,
    /// An older transfer did not end in time.
    #[error("previous snapshot transfer did not finish within {0:?}")]
    Busy(Duration),
    /// A snapshot with this index already exists.
    #[error("checkpoint already exists in {path}", path = .0.display())]
    Exists(PathBuf),
    /// The sender's state cannot be read, or the receiver's not be written.
    #[error(transparent)]
    Store(#[from] mvcc::Error),
    /// The receiver's directory cannot be used.
    #[error("cannot {step} {path}", path = path.display())]
    Io {
        /// The operation that failed.
        step: &'static str,
        /// The file or directory concerned.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// A thread could not be started.
    #[error("cannot start a thread")]
    Thread(#[source] io::Error),
}

impl Error {
    pub(super) fn io(
        step: &'static str,
        path: impl Into<PathBuf>,
    ) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        move |source| Self::Io { step, path, source }
    }

    /// Whether the data received so far is still valid.
    pub(super) fn keeps_data_valid(&self) -> bool {
        match self {
            Self::Mismatch { .. } => false,
            Self::Store(mvcc::Error::Backend(backend::Error::Full { .. })) => true,
            Self::Store(_) | Self::Io { .. } | Self::Exists(_) => false,
            _ => true,
        }
    }
}

impl From<backend::Error> for Error {
    fn from(error: backend::Error) -> Self {
        Self::Store(error.into())
    }
}
