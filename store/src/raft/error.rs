//! Errors of Raft proposals and ReadIndex requests.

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
