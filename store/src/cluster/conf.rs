//! Raft configuration (`ConfState`): the voters and learners, including those of a joint configuration.

/// The configuration at some index of the log. Lists are sorted.
///
/// While `voters_outgoing` is not empty the configuration is *joint*: a decision needs a majority
/// of `voters` and one of `voters_outgoing` (Raft §6).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Conf {
    /// The voting members.
    pub voters: Vec<u64>,
    /// The non-voting members.
    pub learners: Vec<u64>,
    /// The voters of the configuration that is being left.
    pub voters_outgoing: Vec<u64>,
    /// Outgoing voters that become learners when the joint configuration is left.
    pub learners_next: Vec<u64>,
    /// The joint configuration is left as soon as it is applied.
    pub auto_leave: bool,
}

impl Conf {
    /// A configuration without learners.
    #[cfg(test)]
    pub(crate) fn of_voters(voters: impl IntoIterator<Item = u64>) -> Self {
        let mut voters: Vec<u64> = voters.into_iter().collect();
        voters.sort_unstable();
        Self {
            voters,
            ..Self::default()
        }
    }

    /// Whether this is a joint configuration.
    pub fn is_joint(&self) -> bool {
        !self.voters_outgoing.is_empty()
    }

    /// Whether this member is a voter, in either half of a joint configuration.
    pub(crate) fn has_vote(&self, id: u64) -> bool {
        self.voters.contains(&id) || self.voters_outgoing.contains(&id)
    }

    /// Whether this member is the only voter.
    pub fn is_sole_voter(&self, id: u64) -> bool {
        self.voters == [id] && self.voters_outgoing.is_empty()
    }
}
