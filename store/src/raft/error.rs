//! Errors of Raft proposals, of ReadIndex requests, and of a member that has lost its log.

/// Why a command was not ordered, or its outcome is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// There is no leader to take it; nothing was ordered.
    #[error("no leader")]
    NoLeader,
    /// Too many proposals are in flight; nothing was proposed.
    #[error("too many requests")]
    TooManyRequests,
    /// The encoded command is over the limit; nothing was ordered.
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

/// The leader has this member's acknowledgement of entries that its log does not hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the Raft log of member {member:x} was lost: it ends at entry {last}, but the member has acknowledged entry \
     {acknowledged}. Its data directory was wiped, replaced or restored alone. Put the original back, or run \
     `etcdctl member remove {member:x}` and `etcdctl member add`, and start with an empty data directory"
)]
pub(crate) struct LostLog {
    pub(super) member: u64,
    pub(super) acknowledged: u64,
    pub(super) last: u64,
}
