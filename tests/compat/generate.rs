//! Generates random steps from a seed. Responses feed back into it, so that most requests are valid and the state
//! advances; about a quarter are deliberate edge cases.
//!
//! Outcomes must not depend on timing: a lease either outlives the run or is revoked by the next step, and a server's
//! background work is awaited before a step could observe it.

mod elections;
mod keys;
mod kv;
mod leases;
mod model;
mod others;
mod txn;
mod watches;

use std::collections::VecDeque;

use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};

use crate::reply::{Outcome, Reply};
use crate::step::{Step, WatchStep};
use model::Model;

/// The stream of the background watch over all keys.
const BACKGROUND: u8 = 9;

/// Steps between comparisons of the background watch.
const COMPARE_EVERY: usize = 200;

/// Such comparisons between restarts of the servers.
const RESTART_EVERY: usize = 4;

/// The probability that a request is an edge case.
const EDGE_CASE_RATE: f64 = 0.25;

/// An endless sequence of steps.
#[derive(Debug)]
pub(crate) struct Generator {
    rng: StdRng,
    model: Model,
    /// Steps that must come before any other.
    pending: VecDeque<Step>,
    since_comparison: usize,
    comparisons: usize,
    background: bool,
}

impl Generator {
    pub(crate) fn new(seed: u64) -> Generator {
        let mut rng = StdRng::seed_from_u64(seed);
        let model = Model::new(rng.random_bool(0.5));
        Generator {
            rng,
            model,
            pending: VecDeque::new(),
            since_comparison: 0,
            comparisons: 0,
            background: false,
        }
    }

    /// Resets the model for a fresh pair of servers.
    pub(crate) fn restart(&mut self) {
        self.model = Model::new(self.rng.random_bool(0.5));
        self.pending.clear();
        self.background = false;
        self.since_comparison = 0;
    }

    /// The newest revision seen in a response.
    pub(crate) fn newest_revision(&self) -> i64 {
        self.model.revision
    }

    /// The final steps, which compare all remaining state.
    pub(crate) fn finish(&mut self) -> Vec<Step> {
        let mut rest: Vec<Step> = self.pending.drain(..).collect();
        rest.push(Step::Quiesce {
            await_catch_up: true,
        });
        rest.push(Step::HashKv {
            request: proto::etcdserverpb::HashKvRequest { revision: 0 },
            comparable: !self.model.picked_stored,
        });
        rest
    }

    /// The next step.
    pub(crate) fn next(&mut self) -> Step {
        if let Some(step) = self.pending.pop_front() {
            return step;
        }
        if !self.background {
            self.background = true;
            return watches::everything(BACKGROUND);
        }
        self.since_comparison += 1;
        if self.since_comparison >= COMPARE_EVERY {
            self.since_comparison = 0;
            self.comparisons += 1;
            let round = self.watch_round();
            self.pending.extend(round);
            // A restart waits for health, which an active alarm prevents.
            if self.comparisons.is_multiple_of(RESTART_EVERY) && self.model.alarms.is_empty() {
                self.pending
                    .push_back(Step::Watch(WatchStep::Close { stream: BACKGROUND }));
                self.pending.push_back(Step::Restart);
            }
            return Step::Quiesce {
                await_catch_up: false,
            };
        }
        let mut steps = self.random().into_iter();
        let first = steps.next().expect("every draw gives a step");
        self.pending.extend(steps);
        first
    }

    /// Updates the model from an outcome on which both sides agreed.
    pub(crate) fn observe(&mut self, step: &Step, outcome: &Outcome) {
        self.model.observe(step, outcome);
        if let Some(Reply::Campaign(reply)) = outcome.reply()
            && let Some(leader) = &reply.leader
        {
            let leader_steps = self.leader_steps(leader);
            self.pending.extend(leader_steps);
        }
        let closes =
            matches!(step, Step::Watch(WatchStep::Close { stream }) if *stream == BACKGROUND);
        if closes {
            self.background = false;
        }
    }

    fn edge_case(&mut self) -> bool {
        self.rng.random_bool(EDGE_CASE_RATE)
    }

    /// One request, with what must follow it.
    fn random(&mut self) -> Vec<Step> {
        if !self.model.alarms.is_empty() && self.rng.random_bool(0.25) {
            return vec![self.disarm()];
        }
        match self.rng.random_range(0..1000) {
            0..260 => vec![Step::Put(self.put())],
            260..430 => vec![Step::Range(self.range())],
            430..470 => vec![Step::RangeStream(self.range_stream())],
            470..545 => vec![Step::DeleteRange(self.delete())],
            545..550 => vec![Step::Txn(self.many_puts())],
            550..725 => vec![Step::Txn(self.txn(3))],
            725..745 => vec![Step::Compact(self.compaction())],
            745..855 => self.lease_steps(),
            855..895 => vec![self.maintenance()],
            895..930 => vec![self.hash_kv()],
            930..960 => self.lock_steps(),
            _ => self.election_steps(),
        }
    }
}
