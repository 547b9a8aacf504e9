//! Replays the source's revisions and compactions at the target.
//!
//! Several transactions are in flight at once, so that they share the target's disk syncs. Each requires that the one
//! before it was applied and that it was not itself, so one that arrives out of order has no effect and is sent again.
//! Pintle mostly starts transactions in the order of their arrival. etcd does so only if they arrive apart.

use std::collections::HashSet;
use std::time::Duration;

use futures::StreamExt as _;
use futures::future::Either;
use futures::stream::FuturesOrdered;
use proto::etcdserverpb as pb;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};
use tonic::Code;

use super::chain::Chain;
use super::changes::{Change, Revision, read_at, transaction};
use super::cluster::{CALL_TIMEOUT, CONCURRENCY, Cluster, TARGET_CONCURRENCY};
use super::condense::{self, Condensed};
use super::error::{COMPACTED, Error, FUTURE_REVISION, LEASE_NOT_FOUND, Result, unless};
use super::leases::{self, Leases};
use super::spool::Spool;
use crate::client::{method, status};

/// The bytes of keys and values in flight, beyond the first revision.
const WINDOW_BYTES_MAX: usize = 4 << 20;
/// The fewest revisions that are sent together, if there are as many.
const WINDOW_MIN: usize = 16;
/// The bounds of the time between two transactions to etcd.
const GAP_MIN: Duration = Duration::from_millis(1);
const GAP_MAX: Duration = Duration::from_millis(32);
/// The gap doubles when a transaction is out of order, and shrinks by this factor with each that is not. So it settles
/// where about seven in a row are in order.
const GAP_DECAY: f64 = 0.9;
const RETRY_DELAY: Duration = Duration::from_millis(50);

pub(super) struct Replay {
    pub(super) source: Cluster,
    pub(super) target: Cluster,
    pub(super) leases: Leases,
    /// The target's revision.
    pub(super) applied: i64,
    /// Whether a request may have been applied twice since the last verification, so that equal revisions prove nothing.
    pub(super) is_in_doubt: bool,
    /// The oldest revision of the source, when it was last read.
    oldest: i64,
    /// The revision at which the target was last compacted.
    compacted: i64,
    spool: Spool,
    /// The revisions after `applied` that were taken from the spool.
    pending: Vec<Revision>,
    /// The most revisions of the next step: twice as many as last arrived in order.
    window: usize,
    /// The time between two transactions of a step.
    gap: Duration,
    /// When `applied` last grew.
    advanced_at: Instant,
    /// Since when the target has failed to apply the next revision.
    failing_since: Option<Instant>,
}

impl Replay {
    /// Continues from the target's revision.
    pub(super) async fn start(
        mut source: Cluster,
        mut target: Cluster,
        mut spool: Spool,
    ) -> Result<Self> {
        let leases = Leases::probe(&mut target).await?;
        let applied = settled_revision(&mut target).await?;
        if applied > source.header().await?.revision {
            return Err(Error::Diverged(applied));
        }
        let oldest = source.oldest_revision(1).await?;
        spool.seek(applied).await?;
        Ok(Self {
            gap: if leases.is_suspended {
                Duration::ZERO
            } else {
                GAP_MIN
            },
            spool,
            source,
            target,
            leases,
            applied,
            is_in_doubt: true,
            oldest,
            compacted: 1,
            pending: Vec::new(),
            window: CONCURRENCY,
            advanced_at: Instant::now(),
            failing_since: None,
        })
    }

    /// Replays until the target has reached `goal`, which it returns true for, or until `limit` has passed.
    pub(super) async fn advance(&mut self, goal: i64, limit: Duration) -> Result<bool> {
        let deadline = Instant::now() + limit;
        while self.applied < goal && Instant::now() < deadline {
            if self.pending.is_empty() {
                let Ok(next) = timeout_at(deadline, self.spool.next()).await else {
                    break;
                };
                // A spool that has stopped for lack of room gets it back here.
                let next = next.or_else(|why| self.spool.release(self.applied).and(Err(why)));
                self.pending.push(next?);
            }
            let mut bytes: usize = self.pending.iter().map(Revision::bytes).sum();
            while self.pending.len() < TARGET_CONCURRENCY
                && bytes < WINDOW_BYTES_MAX
                && let Some(next) = self.spool.try_next()?
            {
                bytes += next.bytes();
                self.pending.push(next);
            }
            self.step().await?;
        }
        Ok(self.applied >= goal)
    }

    /// Ends the watch, once no revision is left to replay.
    pub(super) fn stop_watching(&mut self) {
        self.spool.stop();
    }

    /// Compacts the target where the source is compacted, or as far as it has come. Returns the source's revision.
    pub(super) async fn compact(&mut self) -> Result<i64> {
        // An older etcd omits the deletions of the compact revision, and in a quiet store no later event shows the gap.
        let last = self.spool.last();
        if self.oldest > last && self.advanced_at.elapsed() > CALL_TIMEOUT {
            return Err(Error::Overtaken(last + 1));
        }
        self.spool.release(self.applied)?;
        self.oldest = self.source.oldest_revision(self.oldest).await?;
        let revision = self.oldest.min(self.applied);
        if self.compacted < revision {
            let request = pb::CompactionRequest {
                revision,
                physical: false,
            };
            unless(COMPACTED, self.target.call(&method::COMPACT, request).await)?;
            self.compacted = revision;
        }
        Ok(self.oldest)
    }

    /// Sends the next revisions, and drops those that the target has applied.
    async fn step(&mut self) -> Result<()> {
        let mut followers = self.followers();
        let ids = leases_of(&self.pending[..=followers.len()]);
        let mut wanted = ids.clone();
        if ids.iter().any(|id| !self.leases.has(*id)) {
            // Those of later windows come along, so that not every window waits for a grant.
            let ahead = leases_of(&self.pending).into_iter();
            wanted.extend(ahead.filter(|id| !self.leases.has(*id)));
        }
        let differing = self.leases.provide(&mut self.source, &self.target, &wanted);
        if differing.await?.iter().any(|id| ids.contains(id)) {
            // The lease can be granted anew only at the revision where it has no keys.
            followers.clear();
        }
        let offered = followers.len() + 1;
        let next = self.applied + 1;
        // tokio would make the calls yield after 128 of them, and wake them in reverse.
        let outcome = tokio::task::coop::unconstrained(self.send(followers)).await;
        let reached = match outcome {
            Ok(Some(revision)) => revision,
            Err(error @ Error::Diverged(_)) => return Err(error),
            // A request whose answer was lost may have been applied, or may still be.
            _ => {
                self.is_in_doubt = true;
                settled_revision(&mut self.target).await?
            }
        };
        if reached < next {
            return self
                .pause_or_fail(outcome.err().unwrap_or(Error::Diverged(next)))
                .await;
        }
        let done = (reached - self.applied) as usize;
        if done > self.pending.len() {
            self.spool.seek(reached).await?;
        }
        self.pending.drain(..done.min(self.pending.len()));
        self.applied = reached;
        if self.gap.is_zero() {
            // A step that had fewer revisions to offer says nothing about the order.
            if done < offered || offered == self.window {
                self.window = (done * 2).clamp(WINDOW_MIN, TARGET_CONCURRENCY);
            }
        } else {
            let growth = if done < offered { 2.0 } else { 1.0 };
            let gap = self.gap.mul_f64(growth * GAP_DECAY.powi(done as i32));
            self.gap = gap.clamp(GAP_MIN, GAP_MAX);
        }
        self.advanced_at = Instant::now();
        self.failing_since = None;
        Ok(())
    }

    /// The transactions of the revisions that can be in flight together with the first pending one.
    fn followers(&self) -> Vec<pb::TxnRequest> {
        let mut chain = Chain::default();
        let mut bytes = 0;
        let pairs = self.pending.windows(2).take(self.window - 1);
        let followers = pairs.map_while(|pair| {
            bytes += pair[1].bytes();
            if bytes > WINDOW_BYTES_MAX || pair.iter().any(condense::is_needed) {
                return None;
            }
            let mut conditions = pair[1].is_due();
            let mut requests = Vec::from_iter(pair[1].changes.iter().map(Change::request));
            // Each member of Pintle fails a transaction that reads a future revision. See `chain` for etcd.
            if self.leases.is_suspended && requests.len() < condense::OPS_MAX {
                requests.insert(0, read_at(pair[0].number));
            } else if self.leases.is_suspended {
                return None;
            } else {
                conditions.extend(chain.push(&pair[0])?);
            }
            Some(transaction(conditions, requests))
        });
        followers.collect()
    }

    /// Sends the first pending revision and its followers. Returns the last revision that the answers confirm.
    async fn send(&mut self, followers: Vec<pb::TxnRequest>) -> Result<Option<i64>> {
        let first = &self.pending[0];
        let mut requests = first.changes.iter().map(Change::request).collect();
        if condense::is_needed(first) {
            match condense::condense(&mut self.target, first).await? {
                Condensed::Txn(condensed) => requests = condensed,
                Condensed::Revoke(id) => {
                    // A repeated revocation has no effect, so the revision confirms this one.
                    leases::revoke(&mut self.target, id).await?;
                    let reached = self.target.header().await?.revision;
                    return Ok((reached == first.number).then_some(reached));
                }
            }
        }
        let mut unsent = followers.into_iter();
        let follow = async |mut target: Cluster, request| {
            target.call_once(&method::TXN, request, CALL_TIMEOUT).await
        };
        let spare = self.target.clone();
        let leading = transaction(first.is_due(), requests);
        // The first goes through the connection that is kept, which thus learns of a failover.
        let leading = self.target.call_once(&method::TXN, leading, CALL_TIMEOUT);
        let mut calls = FuturesOrdered::from_iter([Either::Left(leading)]);
        let mut due = Instant::now() + self.gap;
        let (mut outcome, mut number) = (Ok(None), first.number);
        loop {
            while (calls.is_empty() || Instant::now() >= due)
                && let Some(request) = unsent.next()
            {
                calls.push_back(Either::Right(follow(spare.clone(), request)));
                due = Instant::now() + self.gap;
            }
            let reply = tokio::select! {
                biased;
                reply = calls.next() => reply,
                () = sleep_until(due), if unsent.len() > 0 => continue,
            };
            let Some(reply) = reply else {
                return outcome;
            };
            match unless(FUTURE_REVISION, reply).map(|reply| reply.filter(|it| it.succeeded)) {
                Ok(Some(reply)) if reply.header.unwrap_or_default().revision != number => {
                    return Err(Error::Diverged(number));
                }
                Ok(Some(_)) => outcome = outcome.and(Ok(Some(number))),
                // The rest would fail too.
                failed => {
                    unsent = Vec::new().into_iter();
                    outcome = outcome.and_then(|reached| failed.map(|_| reached));
                }
            }
            number += 1;
        }
    }

    /// Decides whether the next revision is sent again after `error`.
    async fn pause_or_fail(&mut self, error: Error) -> Result<()> {
        let since = *self.failing_since.get_or_insert_with(Instant::now);
        match error.status() {
            _ if since.elapsed() > CALL_TIMEOUT * 2 => return Err(error),
            Some(_) if error.says(LEASE_NOT_FOUND) => self.leases.forget(),
            Some(why) if status::is_transient(why) => sleep(RETRY_DELAY).await,
            Some(why)
                if why.code() == Code::ResourceExhausted
                    || error.says("too large")
                    || error.says("too many operations") =>
            {
                return Err(Error::Limit(self.applied + 1, why.message().to_owned()));
            }
            _ => return Err(error),
        }
        Ok(())
    }
}

fn leases_of(revisions: &[Revision]) -> HashSet<i64> {
    let changes = revisions.iter().flat_map(|revision| &revision.changes);
    let ids = changes.map(|change| change.pair.lease);
    ids.filter(|id| *id != 0).collect()
}

/// The target's revision after the requests that are in its log already, which a linearizable read would not wait for.
async fn settled_revision(target: &mut Cluster) -> Result<i64> {
    target.append_nothing().await?;
    Ok(target.header().await?.revision)
}
