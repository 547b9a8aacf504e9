//! Bugs to be planted, to see that the checks find them. All but [`Plant::CampaignBeforeSync`] are in the code around
//! the core; that one is behind the store's feature `planted-bugs`.

/// A planted bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Plant {
    /// The WAL reports durability before the fsync.
    AckBeforeSync,
    /// A follower acknowledges before its fsync.
    FollowerAnswersBeforeSync,
    /// A leader serves reads without confirming its leadership with a quorum.
    StaleReadIndex,
    /// Reads do not wait until the read index is applied.
    ReadBeforeApplied,
    /// A checkpoint's applied index does not match its data.
    AppliedIndexNotAtomic,
    /// A member applies an entry twice.
    DoubleApply,
    /// A proposal without a response is proposed again.
    ProposedAgain,
    /// A watch that catches up misses what happened while it read the history.
    WatchGap,
    /// A deposed leader expires a lease.
    OldLeaderExpires,
    /// A leader renews leases without confirming its leadership.
    OldLeaderRenews,
    /// A new leader takes over leases before it has applied the entries of earlier terms.
    LeasesTakenOverEarly,
    /// A vote is not persisted.
    VoteNotPersisted,
    /// A received snapshot lacks the membership.
    SnapshotWithoutMembership,
    /// Entries are applied when they are written, before a quorum has them.
    AppliedBeforeCommit,
    /// The WAL is truncated before the checkpoint is durable.
    CutBeforeCheckpoint,
    /// A membership change takes effect late.
    ChangeLate,
    /// The last voter campaigns before its log is persisted.
    CampaignBeforeSync,
    /// A member that starts to be repaired has forgotten its vote.
    RepairForgetsVote,
}

impl Plant {
    /// Bugs that the simulation has not found so far. They run only when named.
    pub const NOT_FOUND: &'static [Plant] = &[Plant::LeasesTakenOverEarly];

    /// All others.
    pub const ALL: &'static [Plant] = &[
        Plant::AckBeforeSync,
        Plant::FollowerAnswersBeforeSync,
        Plant::StaleReadIndex,
        Plant::ReadBeforeApplied,
        Plant::AppliedIndexNotAtomic,
        Plant::DoubleApply,
        Plant::ProposedAgain,
        Plant::WatchGap,
        Plant::OldLeaderExpires,
        Plant::OldLeaderRenews,
        Plant::VoteNotPersisted,
        Plant::SnapshotWithoutMembership,
        Plant::AppliedBeforeCommit,
        Plant::CutBeforeCheckpoint,
        Plant::ChangeLate,
        Plant::CampaignBeforeSync,
        Plant::RepairForgetsVote,
    ];
}
