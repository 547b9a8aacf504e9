//! Client request handling, as in the store's gRPC services.

use store::apply::{Outcome, Reply, execute_readonly};
use store::lease::{CheckpointRef, Renewal};
use store::mvcc::RangeQuery;
use store::raft::{Event, ProposeError, ReadError};
use tokio::sync::oneshot;
use tokio::sync::oneshot::error::TryRecvError;

use proto::etcdserverpb as pb;
use store::command::{Command, LeaseCheckpoint};

use super::{ANY_INCARNATION, Input, Member};
use crate::check::command_of;
use crate::environment::{Environment, Scheduled};
use crate::history::{Rejection, Request, Response};
use crate::plant::Plant;
use crate::timeline::MS;

/// Pending requests.
#[derive(Default)]
pub(super) struct Waiters {
    ordered: Vec<(u64, oneshot::Receiver<Result<Outcome, ProposeError>>)>,
    reads: Vec<(u64, oneshot::Receiver<Result<(), ReadError>>)>,
    /// Lease renewals that wait for confirmed leadership, for a lease checkpoint to be cleared, or for the outcome of
    /// an expiry.
    renewals: Vec<Renewing>,
    /// Proposals to be repeated, if that bug is planted.
    again: Vec<(u64, u64)>,
}

struct Renewing {
    op: u64,
    cleared_checkpoint: Option<CheckpointRef>,
    on: Awaiting,
}

enum Awaiting {
    Leadership(oneshot::Receiver<Result<(), ReadError>>),
    CheckpointCleared(
        CheckpointRef,
        oneshot::Receiver<Result<Outcome, ProposeError>>,
    ),
    Gone,
    Ready,
}

impl Waiters {
    /// The requests in flight.
    pub(super) fn ops(&self) -> Vec<u64> {
        let ordered = self.ordered.iter().map(|(op, _)| *op);
        let reads = self.reads.iter().map(|(op, _)| *op);
        let renewals = self.renewals.iter().map(|renewing| renewing.op);
        ordered.chain(reads).chain(renewals).collect()
    }
}

impl Member {
    /// A client's request has arrived.
    pub(super) fn handle_request(&mut self, op: u64, env: &mut Environment) {
        let Some(request) = env.history.get(op).map(|op| op.request.clone()) else {
            return;
        };
        if let Some(command) = command_of(&request) {
            self.order(op, &command, env);
            return;
        }
        let is_serializable = match &request {
            Request::KeepAlive(_) => {
                self.renew_or_forward(op, env);
                return;
            }
            Request::Range(range) => range.serializable,
            Request::Txn(txn) => store::apply::is_serializable(txn),
            _ => false,
        };
        let trusts_itself = self.has(Plant::StaleReadIndex, env) && self.is_leader();
        if is_serializable || trusts_itself {
            let response = self.read(&request);
            env.respond_later(op, response);
            return;
        }
        let (waiter, ready) = oneshot::channel();
        if let Some(running) = &mut self.running {
            running.waits.reads.push((op, ready));
        }
        self.enqueue(Event::Read(waiter), env);
    }

    fn order(&mut self, op: u64, command: &Command, env: &mut Environment) {
        let now = env.agenda.now();
        let again = self.has(Plant::ProposedAgain, env);
        let Some(running) = &mut self.running else {
            return;
        };
        if running.is_full {
            env.respond_later(op, Response::Refused);
            return;
        }
        let (waiter, outcome) = oneshot::channel();
        running.waits.ordered.push((op, outcome));
        if again {
            running.waits.again.push((op, now + 400 * MS));
        }
        let data = command.encode(op);
        self.enqueue(Event::Propose { data, waiter }, env);
    }

    fn read(&self, request: &Request) -> Response {
        let Some(running) = &self.running else {
            return Response::Unknown;
        };
        let state = running.state.read();
        let revision = state.store.revision();
        match request {
            Request::Range(range) => {
                let found = state.store.range(&RangeQuery::from(range));
                if self.has_rotting_disk && found.as_ref().is_err_and(store::mvcc::Error::is_damage)
                {
                    return Response::Refused;
                }
                Response::Range(match found {
                    Ok(found) => Ok(pb::RangeResponse {
                        header: Some(pb::ResponseHeader {
                            revision,
                            ..Default::default()
                        }),
                        kvs: found.kvs,
                        more: found.more,
                        count: found.count,
                    }),
                    Err(error) => Err(Rejection::from(&store::apply::Error::from(error))),
                })
            }
            Request::Txn(txn) => match execute_readonly(&state, txn) {
                Err(store::apply::Error::Mvcc(error))
                    if self.has_rotting_disk && error.is_damage() =>
                {
                    Response::Refused
                }
                result => Response::Read(result.map_err(|e| Rejection::from(&e))),
            },
            _ => Response::Refused,
        }
    }

    /// Only the leader renews.
    fn renew_or_forward(&mut self, op: u64, env: &mut Environment) {
        let Some(running) = &self.running else {
            return;
        };
        let leader = running.standing.leader;
        if running.standing.is_leader {
            self.renew(op, env);
        } else if leader == 0 || env.network.is_cut(self.id, leader) {
            env.respond_later(op, Response::Refused);
        } else {
            let delay = 100 + self.random.with_mean(env.network.weather.delay);
            let what = Scheduled::Member(leader, ANY_INCARNATION, Input::Renew(op));
            env.agenda.after(delay, what);
        }
    }

    /// Handles a lease renewal on the presumed leader.
    pub(super) fn renew(&mut self, op: u64, env: &mut Environment) {
        if !self.take_over(env) {
            env.respond_later(op, Response::Refused);
            return;
        }
        let on = if self.has(Plant::OldLeaderRenews, env) {
            Awaiting::Ready
        } else {
            let (waiter, ready) = oneshot::channel();
            self.enqueue(Event::Read(waiter), env);
            Awaiting::Leadership(ready)
        };
        if let Some(running) = &mut self.running {
            running.waits.renewals.push(Renewing {
                op,
                cleared_checkpoint: None,
                on,
            });
        }
    }

    /// Responds to the requests that have completed.
    pub(super) fn settle(&mut self, env: &mut Environment) {
        let Some(running) = &mut self.running else {
            return;
        };
        running.waits.ordered.retain_mut(|(op, outcome)| {
            let response = match outcome.try_recv() {
                Err(TryRecvError::Empty) => return true,
                Err(TryRecvError::Closed) => Response::Unknown,
                Ok(Ok(Ok(reply))) => Response::Ordered(Ok(reply)),
                Ok(Ok(Err(error))) => Response::Ordered(Err(Rejection::from(&error))),
                Ok(Err(error)) => match error {
                    ProposeError::NoLeader
                    | ProposeError::TooManyRequests
                    | ProposeError::TooLarge
                    | ProposeError::NoSpace => Response::Refused,
                    _ => Response::Unknown,
                },
            };
            env.respond_later(*op, response);
            false
        });
        let mut ready = Vec::new();
        running.waits.reads.retain_mut(|(op, waiter)| {
            match waiter.try_recv() {
                Err(TryRecvError::Empty) => return true,
                Ok(Ok(())) => ready.push(*op),
                _ => env.respond_later(*op, Response::Refused),
            }
            false
        });
        for op in ready {
            if let Some(pending) = env.history.get(op) {
                let response = self.read(&pending.request.clone());
                env.respond_later(op, response);
            }
        }
        self.settle_renewals(env);
        self.propose_again(env);
    }

    fn settle_renewals(&mut self, env: &mut Environment) {
        let Some(running) = &mut self.running else {
            return;
        };
        if running.waits.renewals.is_empty() {
            return;
        }
        for renewing in std::mem::take(&mut running.waits.renewals) {
            if let Some(renewing) = self.settle_renewal(renewing, env)
                && let Some(running) = &mut self.running
            {
                running.waits.renewals.push(renewing);
            }
        }
    }

    /// Advances a renewal, and returns it if it is still pending.
    fn settle_renewal(
        &mut self,
        mut renewing: Renewing,
        env: &mut Environment,
    ) -> Option<Renewing> {
        let op = renewing.op;
        let pending = env.history.get(op)?;
        // Drop it if the client has timed out.
        if pending.returned.is_some() {
            return None;
        }
        let Request::KeepAlive(lease) = pending.request else {
            return None;
        };
        let is_ready = match &mut renewing.on {
            Awaiting::Ready | Awaiting::Gone => true,
            Awaiting::Leadership(ready) => match ready.try_recv() {
                Err(TryRecvError::Empty) => false,
                Ok(Ok(())) if self.take_over(env) => true,
                _ => {
                    env.respond_later(op, Response::Refused);
                    return None;
                }
            },
            Awaiting::CheckpointCleared(checkpoint, outcome) => match outcome.try_recv() {
                Err(TryRecvError::Empty) => false,
                Ok(Ok(Ok(Reply::Fenced))) => {
                    env.respond_later(op, Response::Refused);
                    return None;
                }
                Ok(Ok(Ok(_))) => {
                    renewing.cleared_checkpoint = Some(*checkpoint);
                    true
                }
                _ => {
                    env.respond_later(op, Response::Unknown);
                    return None;
                }
            },
        };
        if !is_ready {
            return Some(renewing);
        }
        let now = env.agenda.now() / MS;
        let running = self.running.as_mut()?;
        renewing.on = match running
            .deadlines
            .renew(lease, renewing.cleared_checkpoint, now)
        {
            Renewal::Renewed(ttl) => {
                env.respond_later(op, Response::Renewed(ttl));
                return None;
            }
            Renewal::Unknown => {
                env.respond_later(op, Response::Renewed(0));
                return None;
            }
            Renewal::Ending => Awaiting::Gone,
            Renewal::TakeBack(checkpoint) => {
                let leases = vec![checkpoint.lease.left(0)];
                let term = running.led_in;
                let command = Command::LeaseCheckpoint(LeaseCheckpoint { term, leases });
                let outcome = self.propose(&command, env);
                Awaiting::CheckpointCleared(checkpoint, outcome)
            }
        };
        Some(renewing)
    }

    fn propose_again(&mut self, env: &mut Environment) {
        let now = env.agenda.now();
        let Some(running) = &mut self.running else {
            return;
        };
        let due = running.waits.again.extract_if(.., |(_, at)| *at <= now);
        for (op, _) in due.collect::<Vec<_>>() {
            let is_waiting = running.waits.ordered.iter().any(|(other, _)| *other == op);
            if is_waiting
                && let Some(pending) = env.history.get(op)
                && let Some(command) = command_of(&pending.request)
            {
                let (waiter, outcome) = oneshot::channel();
                running.waits.ordered.retain(|(other, _)| *other != op);
                running.waits.ordered.push((op, outcome));
                running.inbox.push(Event::Propose {
                    data: command.encode(op),
                    waiter,
                });
            }
        }
    }
}
