//! Fast failover: starts an election before the election timeout when the leader has crashed or gone silent.
//!
//! When a process dies, its OS closes its connections and refuses new ones, which the transport reports. Followers then
//! forget the leader at once and campaign one after another in ID order, to avoid split votes. They do the same after
//! several missed heartbeats in a row. Raft's rules are unchanged: if the leader is alive after all, its next heartbeat
//! restores it, and a candidate that lacks entries gets no votes.

/// Ticks between the campaigns of two members.
const STEP_TICKS: usize = 3;

/// The minimum number of missed heartbeats that is tolerated.
const TIMEOUT_TICKS_MIN: usize = 4;

/// Schedules this member's early campaign after a leader failure.
pub(super) struct LeaderFailure {
    timeout_ticks: usize,
    /// Ticks until this member campaigns. It does so once: without pre-vote, one that lacks entries would keep the
    /// others from campaigning.
    next: Option<usize>,
}

impl LeaderFailure {
    pub(super) fn new(election_ticks: usize) -> Self {
        Self {
            timeout_ticks: TIMEOUT_TICKS_MIN.max(election_ticks / 2),
            next: None,
        }
    }

    /// For how many ticks a leader may be silent.
    pub(super) fn timeout_ticks(&self) -> usize {
        self.timeout_ticks
    }

    /// Schedules a campaign after the leader's failure; `voters` are those of the configuration.
    pub(super) fn noticed(&mut self, own: u64, leader: u64, voters: &[u64]) {
        let others = voters.iter().filter(|id| **id != leader);
        let before = others.filter(|id| **id < own).count();
        self.next = Some(1 + before * STEP_TICKS);
    }

    /// Cancels the campaign: there is a leader, or a regular election is starting.
    pub(super) fn settled(&mut self) {
        self.next = None;
    }

    /// Whether this member is waiting for its turn, which is then used up.
    pub(super) fn take_turn(&mut self) -> bool {
        self.next.take().is_some()
    }

    /// Advances one tick. Returns whether to campaign now.
    pub(super) fn tick(&mut self) -> bool {
        let left = self.next.take();
        self.next = left.filter(|left| *left > 1).map(|left| left - 1);
        left.is_some_and(|left| left <= 1)
    }
}
