//! Lifecycle of a cluster member: open the data directory, start, serve and stop.
//!
//! This module wires the components together and passes each one its dependencies.

mod bootstrap;
mod checkpoints;
mod clients;
mod compactor;
mod copy;
mod corrupt;
mod defrag;
mod embedded;
mod expiry;
mod health;
mod leaderless;
mod local;
mod metrics_port;
mod open;
mod probe;
mod removal;
mod repair;
mod replay;
mod run;
mod schedule;
mod scrub;
mod serve;
mod versions;

pub(crate) use bootstrap::QueryPeer;
pub use copy::{Copy, CopyError, data_dir_of, restore_from};
pub use defrag::defragment;
pub use embedded::Embedded;
pub(crate) use open::Opened;
pub use open::open;
pub use run::Running;
pub use serve::{serve, serve_embedded};

use std::path::PathBuf;

/// Why a member does not start, or had to stop.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A directory or a thread could not be created.
    #[error("cannot {step} {path}: {source}", path = path.display())]
    Io {
        /// The operation that failed.
        step: &'static str,
        /// The file or directory concerned.
        path: PathBuf,
        /// The underlying I/O error.
        source: std::io::Error,
    },
    /// The bootstrap flags are invalid.
    #[error(transparent)]
    Cluster(#[from] crate::cluster::InitialError),
    /// The member cannot join this cluster.
    #[error(transparent)]
    Join(#[from] crate::cluster::JoinError),
    /// A removed member was started with `--force-new-cluster`.
    #[error(
        "member {0:x} was removed from the cluster and cannot be used with --force-new-cluster"
    )]
    Removed(u64),
    /// An entry of the WAL cannot be read.
    #[error("log entry {index}")]
    Entry {
        /// Index of the entry.
        index: u64,
        /// The decoding error.
        source: crate::command::DecodeError,
    },
    /// The WAL cannot be opened or written.
    #[error(transparent)]
    Wal(#[from] crate::wal::Error),
    /// The WAL's metadata does not hold a valid member identity.
    #[error("WAL in {path} has no valid member identity", path = path.display())]
    Identity {
        /// The WAL directory.
        path: PathBuf,
        /// The protobuf decoding error.
        source: prost::DecodeError,
    },
    /// The checkpoint cannot be opened or read.
    #[error(transparent)]
    Backend(#[from] crate::backend::Error),
    /// The checkpoint's keys cannot be read.
    #[error("{path}: {source}", path = path.display())]
    Mvcc {
        /// The checkpoint directory.
        path: PathBuf,
        /// The underlying error.
        source: crate::mvcc::Error,
    },
    /// The checkpoint cannot be chosen among several.
    #[error(transparent)]
    Catchup(#[from] crate::snapshot_transfer::Error),
    /// The checkpoint's other state cannot be read.
    #[error(transparent)]
    Meta(#[from] crate::apply::MetaError),
    /// The archive cannot be written.
    #[error(transparent)]
    Archive(#[from] crate::archive::Error),
    /// The checkpoint is ahead of the WAL: one of them is not this member's.
    #[error("checkpoint is at entry {applied}, but the WAL in {path} ends at entry {last}; remove the member and add it again with an empty data directory, or restore a backup", path = path.display())]
    Ahead {
        /// The checkpoint's last entry.
        applied: u64,
        /// The WAL's last entry.
        last: u64,
        /// The WAL directory.
        path: PathBuf,
    },
    /// The WAL refers to a newer checkpoint than the one on disk.
    #[error("checkpoint in {path} is damaged or was replaced: it is at entry {applied}, but the WAL continues from entry {named}", path = path.display())]
    Behind {
        /// The checkpoint's last entry.
        applied: u64,
        /// The last index of the checkpoint that the WAL refers to.
        named: u64,
        /// The checkpoint directory.
        path: PathBuf,
    },
    /// `--auth-token` is invalid.
    #[error("{0}")]
    AuthToken(crate::auth::OptionsError),
    /// The sole voter did not become leader in time.
    #[error("no leader after {0:?}")]
    NoLeader(std::time::Duration),
    /// Its data differs from its peers'.
    #[error("{0:x} found data inconsistency with peers")]
    Inconsistent(u64),
    /// Its data could not be hashed for the corruption check.
    #[error("{0:x} failed to fetch hash ({1})")]
    Unhashed(u64, String),
    /// Its name and client URLs could not be published.
    #[error("cannot publish the member's attributes")]
    Publish(#[from] crate::raft::ProposeError),
}

impl Error {
    /// Whether the checkpoint is damaged, while the WAL may be whole.
    fn is_checkpoint_damage(&self) -> bool {
        match self {
            Self::Backend(error) => error.is_corruption(),
            Self::Mvcc { source, .. } => source.is_corruption(),
            Self::Meta(_) | Self::Behind { .. } => true,
            _ => false,
        }
    }

    fn io(step: &'static str, path: impl Into<PathBuf>) -> impl FnOnce(std::io::Error) -> Self {
        let path = path.into();
        move |source| Self::Io { step, path, source }
    }
}
