//! Limits on the work of allocation, which is NP-hard and runs users' expressions. Work is counted instead of timed, so
//! that outcomes do not depend on load. A unit is about one comparison of devices, or one unit of CEL's cost.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

/// The work of one scheduling cycle, on all nodes together.
const FULL: usize = if cfg!(test) { 100_000 } else { 6_000_000 };
/// The same while costly pods are pending, for a pod that has not waited for its turn.
const REDUCED: usize = FULL / 16;
/// A cycle that fails after more work than this is costly, even within its limit.
const COSTLY: usize = FULL / 6;
/// The time between two retries of costly pods.
const TURN: Duration = Duration::from_secs(5);

/// The limit was reached.
#[derive(Debug)]
pub(super) struct Exhausted;

/// The work of one cycle.
#[derive(Debug, Default)]
pub(crate) struct Budget {
    limit: usize,
    node_limit: usize,
    spent: usize,
    was_exhausted: bool,
}

impl Budget {
    pub(super) fn new(limit: usize) -> Self {
        Self {
            limit,
            node_limit: limit,
            ..Self::default()
        }
    }

    /// Grants half of the remainder, so that one hard node does not hide the easy ones.
    pub(super) fn start_node(&mut self) {
        self.node_limit = self.spent + self.limit.saturating_sub(self.spent) / 2;
    }

    pub(super) fn left(&self) -> usize {
        self.node_limit.saturating_sub(self.spent)
    }

    pub(super) fn spend(&mut self, work: usize) -> Result<(), Exhausted> {
        if work > self.left() {
            (self.spent, self.was_exhausted) = (self.node_limit, true);
            return Err(Exhausted);
        }
        self.spent += work;
        Ok(())
    }

    pub(super) fn is_costly(&self) -> bool {
        self.was_exhausted || self.spent > COSTLY
    }
}

/// Makes costly pods take turns, so that any number of them uses a fixed share of the scheduler.
#[derive(Debug, Default)]
pub(crate) struct Throttle {
    /// By pod UID.
    turns: HashMap<Arc<str>, Instant>,
}

impl Throttle {
    /// The budget for a pod's cycle, which uses up its turn.
    pub(crate) fn budget(&mut self, pod: &str) -> Budget {
        let is_full = self.turns.remove(pod).is_some() || self.turns.is_empty();
        Budget::new(if is_full { FULL } else { REDUCED })
    }

    /// Gives a pod the next turn, and returns its time.
    pub(crate) fn enqueue(&mut self, pod: &Arc<str>, now: Instant) -> Instant {
        let turn = self.turns.values().copied().fold(now, Instant::max) + TURN;
        self.turns.insert(pod.clone(), turn);
        turn
    }

    /// Passes a pod's turn to the last in line, so that no gap remains. Returns that pod and its new time.
    pub(crate) fn remove(&mut self, pod: &str) -> Option<(Arc<str>, Instant)> {
        let free = self.turns.remove(pod)?;
        let (last, turn) = self.turns.iter_mut().max_by_key(|it| *it.1)?;
        *turn = free.min(*turn);
        Some((last.clone(), *turn))
    }
}
