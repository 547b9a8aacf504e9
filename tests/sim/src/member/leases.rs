//! What the leader does for leases: the same as `store::lease::Lessor`, on the run's clock.

use std::collections::BTreeMap;

use store::apply::Outcome;
use store::command::{Command, LeaseCheckpoint, LeaseExpire};
use store::lease::{DueProposal, LeaseRef};
use store::raft::{Event, ProposeError};
use tokio::sync::oneshot;

use super::{Input, Member};
use crate::environment::Environment;
use crate::plant::Plant;
use crate::timeline::{MS, SECOND, Time};

/// The interval between expiry checks.
const INTERVAL: Time = 500 * MS;
/// The most leases that one check expires.
const DUE_MAX: usize = 500;
/// The timeout of an expiry proposal.
const TIMEOUT: Time = 7 * SECOND;

/// Expiry proposals in flight, with their start time and result channel.
pub(super) type Expiries =
    BTreeMap<LeaseRef, (Time, oneshot::Receiver<Result<Outcome, ProposeError>>)>;

impl Member {
    pub(super) fn expire_leases(&mut self, env: &mut Environment) {
        self.later(INTERVAL, Input::Leases, env);
        self.probe_space();
        self.poll_expiries(env);
        let now = env.agenda.now() / MS;
        let Some(running) = &mut self.running else {
            return;
        };
        if !running.standing.is_leader {
            running.led_in = 0;
            return;
        }
        let term = running.standing.term;
        if !self.take_over(env) {
            return;
        }
        let Some(running) = &mut self.running else {
            return;
        };
        let due = running.deadlines.due(now, DUE_MAX);
        if !due.is_empty() {
            env.trace_detail(|| format!("{:x} finds leases due: {due:?}", self.id));
        }
        let mut leases = Vec::new();
        for due in due {
            match due {
                DueProposal::Checkpoint(lease, seconds) => leases.push(lease.left(seconds)),
                DueProposal::Expire(lease) => {
                    let LeaseRef { id, granted } = lease;
                    let end = LeaseExpire { term, id, granted };
                    let response = self.propose(&Command::LeaseExpire(end), env);
                    if let Some(running) = &mut self.running {
                        running.expiries.insert(lease, (env.agenda.now(), response));
                    }
                }
            }
        }
        if !leases.is_empty() {
            let command = Command::LeaseCheckpoint(LeaseCheckpoint { term, leases });
            drop(self.propose(&command, env));
        }
    }

    /// Once per term, a new leader resets each lease's deadline from its stored TTL, as soon as it has applied all
    /// entries of earlier terms. Returns whether that has happened.
    pub(super) fn take_over(&mut self, env: &mut Environment) -> bool {
        let now = env.agenda.now() / MS;
        let Some(running) = &mut self.running else {
            return false;
        };
        let term = running.standing.term;
        let early = env.plant == Some(Plant::LeasesTakenOverEarly);
        if !running.standing.is_leader || (running.applied.1 != term && !early) {
            return false;
        }
        if running.led_in != term {
            running.led_in = term;
            let state = running.state.read();
            running.deadlines.take_over(&state.leases, now);
            let taken: Vec<_> = state.leases.iter().collect();
            env.trace_detail(|| format!("{:x} takes over {taken:?}", self.id));
        }
        true
    }

    fn poll_expiries(&mut self, env: &mut Environment) {
        let now = env.agenda.now();
        let Some(running) = &mut self.running else {
            return;
        };
        let mut failed = Vec::new();
        running
            .expiries
            .retain(|id, (since, response)| match response.try_recv() {
                Ok(Ok(Ok(_) | Err(store::apply::Error::Lease(_)))) => false,
                Err(oneshot::error::TryRecvError::Empty) if now < *since + TIMEOUT => true,
                _ => {
                    failed.push(*id);
                    false
                }
            });
        for id in failed {
            running.deadlines.retry(id, (now + INTERVAL) / MS);
        }
    }

    /// Proposes an internal command.
    pub(super) fn propose(
        &mut self,
        command: &Command,
        env: &mut Environment,
    ) -> oneshot::Receiver<Result<Outcome, ProposeError>> {
        let (waiter, response) = oneshot::channel();
        let data = command.encode(env.own_id());
        self.enqueue(Event::Propose { data, waiter }, env);
        response
    }
}
