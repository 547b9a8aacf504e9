//! Raft proposals: admits a write, assigns its request ID, encodes it, submits it to Raft and waits for the result.

mod backlog;
mod pace;

use std::borrow::Borrow;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use tokio::sync::{SemaphorePermit, oneshot};

use self::backlog::Backlog;
use self::pace::Pace;
use crate::auth::Caller;
use crate::command::{Command, HEADER_LEN};
use crate::metrics::Metrics;
use crate::outcome::Outcome;
pub(crate) use crate::outcome::ProposalWaiter as Waiter;
use crate::raft::{self, ProposeError};

/// The overhead of etcd's Raft request: the request ID in its header, and two tags. It counts towards the size limit,
/// so that the same payloads pass as in etcd.
const ENVELOPE_LEN: usize = 14;

/// Submits commands to Raft and waits for their results. Cheap to clone.
#[derive(Clone)]
pub struct Proposer {
    inner: Arc<Inner>,
}

struct Inner {
    raft: raft::Handle,
    next_id: AtomicU64,
    backlog: Backlog,
    pace: Pace,
    request_bytes_max: usize,
    timeout: Duration,
    metrics: Arc<Metrics>,
}

impl Proposer {
    /// `request_bytes_max` is `--max-request-bytes`; `timeout` bounds the wait for an outcome.
    pub fn new(
        raft: raft::Handle,
        first_id: u64,
        request_bytes_max: usize,
        timeout: Duration,
        metrics: Arc<Metrics>,
    ) -> Self {
        let inner = Inner {
            raft,
            next_id: AtomicU64::new(first_id.max(1)),
            backlog: Backlog::new(metrics.server.proposals_pending.clone()),
            pace: Pace::new(),
            request_bytes_max,
            timeout,
            metrics,
        };
        Self {
            inner: Arc::new(inner),
        }
    }

    /// Returns a nonzero request ID that is unique in this process.
    pub(crate) fn next_id(&self) -> u64 {
        self.inner.next_id.fetch_add(1, Ordering::Relaxed)
    }

    /// Proposes the command and waits until it is applied.
    ///
    /// # Errors
    /// See [`ProposeError`]; on `Timeout` and `Stopped` the command may still take effect.
    pub async fn propose(&self, command: &Command) -> Result<Outcome, ProposeError> {
        self.propose_by(&Caller::default(), command).await
    }

    /// Proposes a command on behalf of a caller and waits until it is applied. An owned command is dropped once it is
    /// encoded, so that its bytes are not held twice.
    ///
    /// # Errors
    /// As [`Proposer::propose`].
    pub(crate) async fn propose_by(
        &self,
        caller: &Caller,
        command: impl Borrow<Command>,
    ) -> Result<Outcome, ProposeError> {
        self.submit(caller, command, |data, waiter| {
            self.inner.raft.propose(data, waiter)
        })
        .await
    }

    /// Proposes a membership command together with its Raft configuration changes. An empty list would mean leaving a
    /// joint configuration, so a change that does not concern Raft is proposed as an ordinary command.
    ///
    /// # Errors
    /// As [`Proposer::propose`].
    pub(crate) async fn propose_change(
        &self,
        command: &Command,
        changes: Vec<raft::Change>,
    ) -> Result<Outcome, ProposeError> {
        if changes.is_empty() {
            return self.propose(command).await;
        }
        self.submit(&Caller::default(), command, |data, waiter| {
            self.inner.raft.change(changes, data, waiter);
        })
        .await
    }

    async fn submit(
        &self,
        caller: &Caller,
        command: impl Borrow<Command>,
        send: impl FnOnce(Bytes, Waiter),
    ) -> Result<Outcome, ProposeError> {
        let inner = &*self.inner;
        let link = inner.raft.link();
        let adds_data = pace::adds_data(command.borrow());
        if !pace::has_room(link, adds_data) {
            return Err(ProposeError::NoSpace);
        }
        let data = command.borrow().encode_by(caller, self.next_id());
        let payload = data.len() - HEADER_LEN;
        let size = payload + ENVELOPE_LEN + prost::length_delimiter_len(payload);
        // The limit is for clients' requests.
        let is_internal = matches!(command.borrow(), Command::LeaseCheckpoint(_));
        if size > inner.request_bytes_max && !is_internal {
            return Err(ProposeError::TooLarge);
        }
        let name = Command::kind_name(&data);
        let admitted = inner.backlog.admit(command.borrow(), data.len());
        // Counts against the backlog until this function returns.
        let _admitted = admitted.ok_or(ProposeError::TooManyRequests)?;
        drop(command);
        let began = Instant::now();
        let _permit = if adds_data && Pace::is_needed(&link.disk_space) {
            // Boxed, since few requests need this future.
            Box::pin(self.slow_down(data.len())).await?
        } else {
            None
        };
        let (waiter, outcome) = oneshot::channel();
        send(data, waiter);
        let mut abandoned = Abandoned(Some(&inner.metrics));
        let outcome = tokio::time::timeout(inner.timeout, outcome).await;
        abandoned.disarm();
        let outcome = match outcome {
            Ok(Ok(settled)) => settled,
            // Raft drops its waiters when the member stops.
            Ok(Err(_)) => Err(ProposeError::Stopped),
            Err(_) => Err(ProposeError::Timeout),
        };
        // A command that the state machine rejects is a failed request, but no failed proposal.
        let success = matches!(outcome, Ok(Ok(_)));
        inner.metrics.requests.observe(name, success, began);
        outcome.inspect_err(|_| inner.metrics.server.proposals_failed.inc())
    }

    async fn slow_down(&self, bytes: usize) -> Result<Option<SemaphorePermit<'_>>, ProposeError> {
        let link = self.inner.raft.link();
        let waiting = self.inner.pace.wait(&link.disk_space, bytes);
        let permit = tokio::time::timeout(self.inner.timeout, waiting).await;
        if !pace::has_room(link, true) {
            return Err(ProposeError::NoSpace);
        }
        permit.map_err(|_| ProposeError::TooManyRequests)
    }
}

/// Counts a proposal as failed if its client gives up first, as etcd does. Most deadlines are shorter than the server's.
struct Abandoned<'a>(Option<&'a Metrics>);

impl Abandoned<'_> {
    fn disarm(&mut self) {
        self.0 = None;
    }
}

impl Drop for Abandoned<'_> {
    fn drop(&mut self) {
        if let Some(metrics) = self.0 {
            metrics.server.proposals_failed.inc();
        }
    }
}
