//! Reasons for rejecting a membership change.

/// Why a change of the membership was rejected. [`crate::rpc`] has etcd's codes and texts for them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The member does not exist or was removed.
    #[error("member not found")]
    NotFound,
    /// A member of that ID exists.
    #[error("member id already exists")]
    Exists,
    /// Another member has one of the peer URLs.
    #[error("peer URL already exists")]
    PeerUrlExists,
    /// The member is already a voter.
    #[error("can only promote a learner member")]
    NotLearner,
    /// The learner is not in sync with the leader.
    #[error("can only promote a learner member which is in sync with leader")]
    LearnerNotReady,
    /// The cluster already has `--max-learners` learners.
    #[error("too many learner members in cluster")]
    TooManyLearners,
    /// Too few of the voters that would be left have ever started.
    #[error("not enough started members")]
    NotEnoughStarted,
    /// Too few members are connected.
    #[error("unhealthy cluster")]
    Unhealthy,
    /// Another change is not completed yet.
    #[error("another membership change is in progress")]
    Pending,
}
