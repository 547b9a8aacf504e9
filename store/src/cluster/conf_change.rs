//! A proposed Raft configuration change (`ConfChange`).

/// One step of a configuration change. Several at once use joint consensus.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Change {
    /// Adds a voter, or promotes a learner.
    AddVoter(u64),
    /// Adds a learner, or demotes a voter.
    AddLearner(u64),
    /// Removes a member.
    Remove(u64),
}
