//! Lease keep-alive: renews a lease every third of its TTL, and tracks by the local clock when it may have expired.
//!
//! The TTL counts from when a renewal was sent, so the local deadline is never later than the server's.

use std::io;
use std::time::Duration;

use proto::etcdserverpb as pb;
use thiserror::Error;
use tokio::time::{Instant, sleep_until, timeout_at};
use tonic::Status;

use super::failover::{Call, Policy, Retry};
use super::transport::{Bidi, Transport};
use super::{Client, method, status};

/// The minimum timeout of one renewal.
const ATTEMPT_TIMEOUT_MIN: Duration = Duration::from_millis(400);

/// Why a lease is no longer kept alive.
#[derive(Debug, Error)]
pub(crate) enum LeaseLost {
    #[error("lease {0:016x} expired or was revoked")]
    NotFound(i64),
    #[error("lease {0:016x} expired: no member renewed it within its TTL")]
    TimedOut(i64),
    #[error("failed to renew lease {:016x}: {}", .0, status::text(.1))]
    Rejected(i64, Status),
}

/// A lease that is kept alive while [`KeepAlive::next`] is awaited.
pub(crate) struct KeepAlive {
    client: Client,
    renewal: Renewal,
    /// When the lease last started its TTL, at the earliest.
    renewed: Instant,
    ttl: Duration,
    /// When the next renewal is due.
    due: Instant,
}

impl KeepAlive {
    /// Starts renewing lease `id`, which is taken to live for `ttl` from `renewed`.
    pub(crate) fn new(client: Client, id: i64, renewed: Instant, ttl: Duration) -> Self {
        Self {
            client,
            renewal: Renewal { id, stream: None },
            renewed,
            ttl,
            due: renewed,
        }
    }

    /// Returns the next renewal. The lease counts as lost `margin` before its TTL ends.
    pub(crate) async fn next(
        &mut self,
        margin: Duration,
    ) -> Result<pb::LeaseKeepAliveResponse, LeaseLost> {
        sleep_until(self.due).await;
        let deadline = self.renewed + self.ttl.saturating_sub(margin);
        let timed_out = LeaseLost::TimedOut(self.renewal.id);
        let renewed = timeout_at(deadline, self.renew()).await;
        renewed.unwrap_or(Err(timed_out))
    }

    /// Renews the lease now, waiting for a member without limit.
    pub(crate) async fn renew(&mut self) -> Result<pb::LeaseKeepAliveResponse, LeaseLost> {
        let policy = Policy {
            retry: Retry::Forever,
            attempt_timeout: Some((self.ttl / 5).max(ATTEMPT_TIMEOUT_MIN)),
            ..Policy::of(&method::LEASE_KEEP_ALIVE, None)
        };
        let (id, mut unlogged) = (self.renewal.id, io::sink());
        let renewed = self.client.run(&mut self.renewal, policy, &mut unlogged);
        let (sent, reply) = renewed.await.map_err(|why| LeaseLost::Rejected(id, why))?;
        if reply.ttl <= 0 {
            return Err(LeaseLost::NotFound(id));
        }
        self.renewed = sent;
        self.ttl = Duration::from_secs(reply.ttl.unsigned_abs());
        self.due = sent + self.ttl / 3;
        Ok(reply)
    }
}

/// One renewal at a time, on a stream that stays open.
struct Renewal {
    id: i64,
    stream: Option<Bidi<pb::LeaseKeepAliveRequest, pb::LeaseKeepAliveResponse>>,
}

impl Call for Renewal {
    /// When the renewal was sent, and its response.
    type Output = (Instant, pb::LeaseKeepAliveResponse);

    async fn attempt(&mut self, transport: Transport) -> Result<Self::Output, Status> {
        let (sent, request) = (Instant::now(), pb::LeaseKeepAliveRequest { id: self.id });
        // An abandoned attempt drops the stream, so a late response is never taken for that of a later renewal.
        let mut stream = match self.stream.take() {
            Some(stream) => {
                stream.send(request);
                stream
            }
            None => transport.bidi(&method::LEASE_KEEP_ALIVE, request).await?,
        };
        let reply = stream.receive().await?;
        self.stream = Some(stream);
        Ok((sent, reply))
    }
}
