//! Results of proposals and linearizable reads, and the channels that deliver them.

use proto::etcdserverpb as pb;
use tokio::sync::oneshot;

use crate::{mvcc, v2};

/// Delivers the outcome of a proposal.
pub(crate) type ProposalWaiter = oneshot::Sender<Result<Outcome, ProposeError>>;

/// Notified when the state is up to date for a linearizable read.
pub type ReadWaiter = oneshot::Sender<Result<(), ReadError>>;

/// The response to a command; its header holds at most the revision.
#[derive(Clone, Debug, PartialEq)]
pub enum Reply {
    /// Response to a Put.
    Put(pb::PutResponse),
    /// Response to a DeleteRange.
    DeleteRange(pb::DeleteRangeResponse),
    /// Response to a Txn.
    Txn(pb::TxnResponse),
    /// Response to a Compact.
    Compact(pb::CompactionResponse),
    /// Response to a LeaseGrant.
    LeaseGrant(pb::LeaseGrantResponse),
    /// Response to a LeaseRevoke.
    LeaseRevoke(pb::LeaseRevokeResponse),
    /// Response to raising or clearing an alarm.
    Alarm(pb::AlarmResponse),
    /// Response to a membership change: the resulting members.
    Members(Vec<pb::Member>),
    /// Response to an auth change: the store's revision.
    Auth(i64),
    /// Response to a successful authentication: the store's revision, and a token.
    Token(i64, String),
    /// Response to a v2 write: the resulting event.
    V2(Box<v2::Event>),
    /// Response to a command that returns no data.
    Done,
    /// The command came from a leader that was replaced before it was applied, and had no effect.
    Fenced,
}

/// Why a command changed nothing.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A compacted or future revision, or an unreadable value.
    #[error(transparent)]
    Mvcc(#[from] mvcc::Error),
    /// A lease operation failed.
    #[error(transparent)]
    Lease(#[from] crate::state::leases::Error),
    /// A membership change was rejected.
    #[error(transparent)]
    Cluster(#[from] crate::cluster::Error),
    /// An authentication or authorization error.
    #[error(transparent)]
    Auth(#[from] crate::auth::Error),
    /// An error of the v2 store.
    #[error(transparent)]
    V2(#[from] v2::Error),
    /// `ignore_value` or `ignore_lease` on a key that does not exist.
    #[error("key not found")]
    KeyNotFound,
    /// The NOSPACE alarm is on.
    #[error("database space exceeded")]
    NoSpace,
    /// The CORRUPT alarm is on.
    #[error("corrupt cluster")]
    Corrupt,
}

/// The result of applying a command.
pub type Outcome = Result<Reply, Error>;

/// Why a command was not proposed, or its outcome is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// There is no leader; nothing was proposed.
    #[error("no leader")]
    NoLeader,
    /// Too many proposals are in flight; nothing was proposed.
    #[error("too many requests")]
    TooManyRequests,
    /// The encoded command is over the limit; nothing was proposed.
    #[error("request is too large")]
    TooLarge,
    /// The proposal timed out; it may still take effect.
    #[error("request timed out")]
    Timeout,
    /// The member is stopping; it may still take effect.
    #[error("server stopped")]
    Stopped,
    /// No disk space for the WAL; nothing was proposed.
    #[error("no disk space for the WAL")]
    NoSpace,
}

/// Why a linearizable read could not be confirmed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// The read timed out.
    #[error("request timed out")]
    Timeout,
    /// The leader changed during the request.
    #[error("leader changed")]
    LeaderChanged,
    /// The member is stopping.
    #[error("server stopped")]
    Stopped,
}
