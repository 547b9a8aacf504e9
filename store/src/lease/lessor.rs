//! The lessor: on the leader, renews leases and proposes their expiry and TTL checkpoints.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use futures::future::{join, join_all};
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::{Deadlines, DueProposal, LeaseRef, Renewal, Table};
use crate::command::{Command, LeaseCheckpoint, LeaseLeft};
use crate::metrics::Metrics;
use crate::outcome::Reply;
use crate::propose::Proposer;
use crate::raft::{Link, ProposeError};
use crate::state::Shared;

/// The interval between expiry checks, as in etcd.
const INTERVAL: Duration = Duration::from_millis(500);
/// The most expiries and checkpoints that are proposed together. The next ones wait until these are applied, so that a
/// burst does not starve other writes.
const DUE_MAX: usize = 1_000;

/// Why a lease was not renewed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum RenewError {
    /// The lease does not exist, or expired during the request.
    #[error("requested lease not found")]
    NotFound,
    /// The leader changed before the lease's checkpoint was cleared.
    #[error("leader changed")]
    LeaderChanged,
    /// The proposal to clear the lease's checkpoint failed.
    #[error(transparent)]
    Propose(#[from] ProposeError),
}

/// Tracks lease deadlines on the leader, and handles renewals and expiry.
pub struct Lessor {
    begin: Instant,
    deadlines: Mutex<Deadlines>,
    /// The term in which this member became the primary lessor; 0 for none.
    led_in: AtomicU64,
    /// Whether the deadlines were set in the closed target of a live migration, where they do not count.
    is_suspended: AtomicBool,
    /// Notified when any lease is revoked.
    gone: Notify,
    /// A renewal waits for a lease that has expired to be revoked.
    overdue: Notify,
    /// Held from choosing checkpoints until they are in the log, so that clearing one cannot overtake it.
    checkpointing: tokio::sync::Mutex<()>,
    /// Milliseconds that a new leader adds to every lease.
    grace: u64,
    metrics: Arc<Metrics>,
}

impl Lessor {
    /// Creates a lessor without leases.
    pub fn new(metrics: Arc<Metrics>) -> Self {
        Self {
            begin: Instant::now(),
            deadlines: Mutex::default(),
            led_in: AtomicU64::new(0),
            is_suspended: AtomicBool::new(false),
            gone: Notify::new(),
            overdue: Notify::new(),
            checkpointing: tokio::sync::Mutex::default(),
            grace: 0,
            metrics,
        }
    }

    /// Extends all leases by this much after each election, as etcd does: clients need time to find a working member.
    pub(crate) fn with_grace(self, grace: Duration) -> Self {
        let grace = grace.as_millis() as u64;
        Self { grace, ..self }
    }

    fn now(&self) -> u64 {
        self.begin.elapsed().as_millis() as u64
    }

    /// A lease has been granted.
    pub(crate) fn granted(&self, lease: LeaseRef, ttl: i64) {
        self.metrics.lease.granted.inc();
        self.metrics.lease.ttl.observe(ttl as f64);
        let now = self.now();
        self.deadlines.lock().insert(lease, ttl, ttl, now);
    }

    /// Stops tracking a revoked lease.
    pub(crate) fn gone(&self, id: i64) {
        self.metrics.lease.revoked.inc();
        self.deadlines.lock().remove(id);
        self.gone.notify_waiters();
    }

    /// Called when a Raft snapshot has replaced the table.
    pub(crate) fn replaced(&self, table: &Table) {
        let now = self.now();
        let mut deadlines = self.deadlines.lock();
        *deadlines = Deadlines::default();
        deadlines.take_over(table, now);
        drop(deadlines);
        self.gone.notify_waiters();
    }

    /// Seconds a lease has left.
    pub(crate) fn seconds_left(&self, id: i64) -> Option<i64> {
        let now = self.now();
        self.deadlines.lock().seconds_left(id, now)
    }

    /// Lease IDs in order of expiry.
    pub(crate) fn by_expiry(&self) -> Vec<i64> {
        self.deadlines.lock().by_expiry()
    }

    /// Keeps leases from running out while their renewal waits for a quorum.
    pub(crate) fn extend(&self, ids: &[i64]) {
        let now = self.now();
        let mut deadlines = self.deadlines.lock();
        ids.iter().for_each(|id| deadlines.extend(*id, now));
    }

    /// Renews leases and returns their TTLs, with 0 for one that does not exist. An expired lease is not renewed; this
    /// waits for its revocation. One proposal clears all their checkpoints.
    pub(crate) async fn renew_all(
        &self,
        ids: &[i64],
        proposer: &Proposer,
    ) -> Result<Vec<i64>, RenewError> {
        let mut ttls = vec![0; ids.len()];
        // The position of each lease that is not renewed yet, and its checkpoint that has been cleared.
        let mut pending: Vec<_> = (0..ids.len()).map(|at| (at, None)).collect();
        loop {
            let mut gone = pin!(self.gone.notified());
            gone.as_mut().enable();
            let mut to_clear = Vec::new();
            {
                let now = self.now();
                let mut deadlines = self.deadlines.lock();
                pending.retain_mut(|(at, cleared)| {
                    match deadlines.renew(ids[*at], *cleared, now) {
                        Renewal::Renewed(ttl) => {
                            self.metrics.lease.renewed.inc();
                            ttls[*at] = ttl;
                            false
                        }
                        Renewal::TakeBack(checkpoint) => {
                            to_clear.push(checkpoint.lease.left(0));
                            *cleared = Some(checkpoint);
                            true
                        }
                        Renewal::Ending => true,
                        Renewal::Unknown => false,
                    }
                });
            }
            if pending.is_empty() {
                return Ok(ttls);
            }
            if to_clear.is_empty() {
                self.overdue.notify_one();
                gone.await;
            } else {
                self.clear_checkpoints(to_clear, proposer).await?;
            }
        }
    }

    async fn clear_checkpoints(
        &self,
        leases: Vec<LeaseLeft>,
        proposer: &Proposer,
    ) -> Result<(), RenewError> {
        let term = self.led_in.load(Ordering::Acquire);
        drop(self.checkpointing.lock().await);
        let command = Command::LeaseCheckpoint(LeaseCheckpoint { term, leases });
        match proposer.propose(&command).await? {
            Ok(Reply::Fenced) => Err(RenewError::LeaderChanged),
            Ok(_) => Ok(()),
            Err(_) => Err(RenewError::NotFound),
        }
    }

    /// Proposes expiries and checkpoints while this member is the leader. Never returns.
    pub async fn run(&self, state: Shared, proposer: Proposer, link: &Link) {
        let mut ticks = tokio::time::interval(INTERVAL);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let mut leader_term = link.leader_term();
        loop {
            tokio::select! {
                _ = ticks.tick() => {}
                () = self.overdue.notified() => {}
            }
            leader_term.mark_unchanged();
            if !link.is_leader() {
                self.led_in.store(0, Ordering::Relaxed);
                continue;
            }
            // Until all earlier entries are applied, the table may have a checkpoint that a previous leader cleared.
            if !link.is_caught_up_leader() {
                continue;
            }
            let term = link.term();
            self.take_over(&state, term);
            if self.is_suspended.load(Ordering::Acquire) {
                continue;
            }
            // These proposals are fenced by the term, so they are not awaited in the next one.
            tokio::select! {
                () = self.propose_due(term, &proposer) => {}
                _ = leader_term.changed() => {}
            }
        }
    }

    /// Sets each lease's deadline from the table, once per term (etcd's `Promote`). A new leader must not serve lease
    /// requests before that, since it tracks only leases granted since it started. The deadlines are set again when the
    /// target of a live migration opens.
    pub(crate) fn take_over(&self, state: &Shared, term: u64) {
        if self.led_in.load(Ordering::Acquire) == term && !self.is_suspended.load(Ordering::Acquire)
        {
            return;
        }
        let state = state.read();
        let now = self.now();
        let mut deadlines = self.deadlines.lock();
        let is_suspended = state.auth.is_migration_target();
        let was_suspended = self.is_suspended.swap(is_suspended, Ordering::AcqRel);
        // A concurrent caller has waited on the lock for the first to finish.
        if self.led_in.swap(term, Ordering::AcqRel) == term && was_suspended == is_suspended {
            return;
        }
        deadlines.take_over(&state.leases, now + self.grace);
    }

    /// Proposes expiries and checkpoints until none is due.
    async fn propose_due(&self, term: u64, proposer: &Proposer) {
        loop {
            let checkpointing = self.checkpointing.lock().await;
            let due = self.deadlines.lock().due(self.now(), DUE_MAX);
            let is_last = due.len() < DUE_MAX;
            let (mut leases, mut expiries) = (Vec::new(), Vec::new());
            for due in due {
                match due {
                    DueProposal::Expire(lease) => expiries.push(self.expire(lease, term, proposer)),
                    DueProposal::Checkpoint(lease, seconds) => leases.push(lease.left(seconds)),
                }
            }
            let checkpoint = async move {
                if !leases.is_empty() {
                    let command = Command::LeaseCheckpoint(LeaseCheckpoint { term, leases });
                    if let Err(error) = proposer.propose(&command).await {
                        tracing::debug!(%error, "failed to write lease checkpoint");
                    }
                }
                drop(checkpointing);
            };
            join(checkpoint, join_all(expiries)).await;
            if is_last {
                return;
            }
        }
    }

    async fn expire(&self, lease: LeaseRef, term: u64, proposer: &Proposer) {
        let command = Command::LeaseExpire(lease.expire(term));
        match proposer.propose(&command).await {
            Ok(Ok(Reply::Fenced)) => {}
            Ok(Ok(_)) => self.metrics.server.lease_expired.inc(),
            // The lease was already revoked.
            Ok(Err(crate::outcome::Error::Lease(_))) => {}
            Ok(Err(error)) => self.try_again(lease, &error),
            Err(error) => self.try_again(lease, &error),
        }
    }

    fn try_again(&self, lease: LeaseRef, error: &dyn std::error::Error) {
        let id = lease.id;
        tracing::warn!(lease = %format_args!("{id:x}"), %error, "failed to revoke lease");
        let next = self.now() + INTERVAL.as_millis() as u64;
        self.deadlines.lock().retry(lease, next);
    }
}
