//! The life of a lock or a leadership: acquiring it, noticing its loss, and releasing it.
//!
//! A loss is noticed by a watch on the key, by a failed renewal, or by the local clock. The last happens
//! [`Holder::grace`] before the lease can expire, which is the time that a job gets to exit. A waiter holds
//! nothing yet, so it ignores the local clock and keeps its place if the lease outlives an outage.

use std::io::{self, Write as _};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use proto::etcdserverpb as pb;
use thiserror::Error;
use tokio::sync::Mutex;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};
use tonic::Code;

use super::signals::Signals;
use crate::client::keep_alive::{KeepAlive, LeaseLost};
use crate::client::queue::Contender;
use crate::client::{method, status};
use crate::exit::{self, Done, Failure};
use crate::flag::lossy;
use crate::io::Io;
use crate::log::Level;
use crate::session::{Context, request_failed};

/// The longest time between SIGTERM and SIGKILL: after a revocation, the next holder runs meanwhile.
const GRACE_MAX: Duration = Duration::from_millis(500);

/// Whether a lock or a leadership is held.
#[derive(Clone, Copy)]
pub(super) enum Role {
    Lock,
    Leader,
}

/// Why a lock or a leadership was lost.
#[derive(Debug, Error)]
pub(super) enum Loss {
    #[error(transparent)]
    Lease(LeaseLost),
    #[error("the key was deleted, or its lease expired or was revoked")]
    KeyDeleted,
}

/// A key in the queue of a lock or an election, on a lease that is renewed whenever the runtime runs.
pub(super) struct Holder {
    role: Role,
    contender: Contender,
    lease: i64,
    pub(super) ttl: Duration,
    /// How long a job may run on after a loss.
    pub(super) grace: Duration,
    /// The task that renews the lease; empty once the lease is lost.
    renewals: JoinSet<LeaseLost>,
    /// Whether the wait is over. Locked while a waiter's renewal is overdue, so that it cannot begin to hold.
    is_holding: Arc<Mutex<bool>>,
    pub(super) signals: Signals,
}

impl Holder {
    /// Grants a lease of `ttl` seconds, and waits in the queue of `name`. A signal ends the wait.
    pub(super) fn acquire(
        context: &mut Context<'_>,
        role: Role,
        name: Bytes,
        value: Bytes,
        ttl: i64,
    ) -> Result<Self, Failure> {
        let mut holder = Self::new(context, role, name, ttl)?;
        let acquired = holder.signals.unless_received(async {
            let acquired = async {
                let acquired = holder.contender.acquire(value).await;
                if matches!(acquired, Ok(true)) {
                    *holder.is_holding.lock().await = true;
                }
                acquired
            };
            tokio::select! {
                biased;
                lost = lease_lost(&mut holder.renewals) => Err(lost),
                acquired = acquired => Ok(acquired),
            }
        });
        let failure = match context.runtime.block_on(acquired) {
            Some(Ok(Ok(true))) => return Ok(holder),
            Some(Ok(Ok(false))) => holder.report(context.io, &Loss::KeyDeleted),
            Some(Ok(Err(why))) => Failure::new(exit::ERROR, why.to_string()),
            Some(Err(lost)) => holder.report(context.io, &Loss::Lease(lost)),
            None => Failure::new(exit::ERROR, "context canceled"),
        };
        // A failed release is logged, and is not the cause to exit with.
        let _ = holder.release(context);
        Err(failure)
    }

    pub(super) fn key(&self) -> &Bytes {
        &self.contender.key
    }

    /// A revision at which the key was first in its queue.
    pub(super) fn revision(&self) -> i64 {
        self.contender.revision
    }

    /// Prints the key, and holds it until a signal arrives.
    pub(super) fn hold_until_signal(mut self, context: &mut Context<'_>) -> Done {
        let request = pb::RangeRequest {
            key: self.key().clone(),
            ..Default::default()
        };
        let (io, printer) = (&mut *context.io, &context.printer);
        let held = self.signals.unless_received(async {
            let held = async {
                let (client, unlogged) = (&mut self.contender.client, &mut io::sink());
                let reply = client.unary_with_retry(&method::RANGE, request, unlogged);
                let reply = reply.await.map_err(request_failed)?;
                if !reply.kvs.is_empty() {
                    printer.get(&mut io.stdout, &reply)?;
                    io.stdout.flush()?;
                    self.contender.deleted().await;
                }
                Ok(Loss::KeyDeleted)
            };
            tokio::select! {
                lost = lease_lost(&mut self.renewals) => Ok(Loss::Lease(lost)),
                outcome = held => outcome,
            }
        });
        let outcome = match context.runtime.block_on(held) {
            None => Ok(()),
            Some(Ok(loss)) => Err(self.report(context.io, &loss)),
            Some(Err(failure)) => Err(failure),
        };
        outcome.and(self.release(context))
    }

    /// Waits until the key is lost.
    pub(super) async fn lost(&mut self) -> Loss {
        tokio::select! {
            lost = lease_lost(&mut self.renewals) => Loss::Lease(lost),
            () = self.contender.deleted() => Loss::KeyDeleted,
        }
    }

    /// Logs a loss with its cause, stops renewing, and returns the failure to exit with.
    pub(super) fn report(&mut self, io: &mut Io, loss: &Loss) -> Failure {
        self.renewals = JoinSet::new();
        let (message, text) = match self.role {
            Role::Lock => ("failed to keep the lock", "session expired"),
            Role::Leader => ("failed to keep the leadership", "elect: session expired"),
        };
        self.warn(io, message, loss.to_string());
        Failure::new(exit::ERROR, text)
    }

    /// Revokes the lease unless it is lost, trying for one TTL or until another signal. Unlike deleting the key, this
    /// also defeats a delayed attempt to create it.
    pub(super) fn release(mut self, context: &mut Context<'_>) -> Done {
        if self.renewals.is_empty() {
            return Ok(());
        }
        self.renewals.abort_all();
        let mut signals = Signals::new(&context.runtime)?;
        let request = pb::LeaseRevokeRequest { id: self.lease };
        let (client, unlogged) = (&mut self.contender.client, &mut io::sink());
        let revoked = client.unary_with_retry(&method::LEASE_REVOKE, request, unlogged);
        let revoked = signals.unless_received(async { timeout(self.ttl, revoked).await });
        let why = match context.runtime.block_on(revoked) {
            Some(Ok(Ok(_))) => return Ok(()),
            // An earlier attempt took effect.
            Some(Ok(Err(why))) if why.code() == Code::NotFound => return Ok(()),
            Some(Ok(Err(why))) => status::text(&why),
            Some(Err(_)) => status::text(&status::deadline()),
            None => "context canceled".to_owned(),
        };
        let message = "failed to release the key, which stays until its lease expires";
        self.warn(context.io, message, why.clone());
        Err(Failure::new(exit::ERROR, why))
    }

    fn new(context: &mut Context<'_>, role: Role, name: Bytes, ttl: i64) -> Result<Self, Failure> {
        let request = pb::LeaseGrantRequest { ttl, id: 0 };
        let granted = context.request(&method::LEASE_GRANT, request)?;
        let ttl = Duration::from_secs(granted.ttl.unsigned_abs());
        let grace = GRACE_MAX.min(ttl / 10);
        let mut lease = KeepAlive::new(context.client.clone(), granted.id, Instant::now(), ttl);
        // The grant may have been slow, so only a renewal determines when the TTL began.
        let renewed = context.runtime.block_on(lease.next(grace));
        renewed.map_err(|lost| Failure::new(exit::ERROR, lost.to_string()))?;
        let is_holding = Arc::default();
        let renew = keep_alive(lease, grace, Arc::clone(&is_holding));
        let mut renewals = JoinSet::new();
        renewals.spawn_on(renew, context.runtime.handle());
        Ok(Self {
            role,
            contender: Contender::new(context.client.clone(), name, granted.id),
            lease: granted.id,
            ttl,
            grace,
            renewals,
            is_holding,
            signals: Signals::new(&context.runtime)?,
        })
    }

    fn warn(&self, io: &mut Io, message: &str, cause: String) {
        let fields = [("key", lossy(self.key()).into()), ("error", cause.into())];
        // A closed stderr must not keep a job running.
        let _ = io.log(Level::Warn, "", message, &fields);
    }
}

async fn keep_alive(
    mut lease: KeepAlive,
    grace: Duration,
    is_holding: Arc<Mutex<bool>>,
) -> LeaseLost {
    loop {
        let Err(lost) = lease.next(grace).await else {
            continue;
        };
        let is_holding = is_holding.lock().await;
        if *is_holding || !matches!(lost, LeaseLost::TimedOut(_)) {
            return lost;
        }
        if let Err(lost) = lease.renew().await {
            return lost;
        }
    }
}

async fn lease_lost(renewals: &mut JoinSet<LeaseLost>) -> LeaseLost {
    let ended = renewals.join_next().await.and_then(Result::ok);
    ended.expect("the renewal task runs until it returns the loss")
}
