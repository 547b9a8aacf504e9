//! Calls to the source or the target.

use std::io::sink;
use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use prost::Message;
use proto::etcdserverpb as pb;
use tonic::Status;

use super::error::{AUTH_FAILED, COMPACTED, Error, Result, USER_NOT_FOUND, unless};
use crate::client::{Client, Method, method, status};
use crate::globals::Globals;
use crate::io::Clock;

/// The lowest key, and as the end of a range, all keys from its start.
pub(super) const ZERO: Bytes = Bytes::from_static(b"\0");
/// How long a call is retried before the migration stops.
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(60);
/// The most calls in flight at the source, which has clients to serve.
pub(super) const CONCURRENCY: usize = 128;
/// The same at the target, which may be far away. etcd refuses writes when 5,000 wait to be applied.
pub(super) const TARGET_CONCURRENCY: usize = 2048;

/// One side of a migration. Clones share a connection.
#[derive(Clone)]
pub(super) struct Cluster {
    pub(super) side: &'static str,
    pub(super) concurrency: usize,
    pub(super) client: Client,
}

impl Cluster {
    /// Logs in at the source, and confirms the root role.
    pub(super) async fn source(globals: Globals, clock: Clock) -> Result<Self> {
        let limit = globals.command_timeout;
        let mut source = Self {
            side: "source",
            concurrency: CONCURRENCY,
            client: Client::new(globals, clock),
        };
        let outcome = async {
            source.log_in().await?;
            source
                .call_once(&method::USER_LIST, pb::AuthUserListRequest {}, limit)
                .await
        };
        let Err(error) = outcome.await else {
            return Ok(source);
        };
        let refusals = [
            AUTH_FAILED,
            USER_NOT_FOUND,
            status::USER_EMPTY,
            "permission denied",
        ];
        match error.status() {
            Some(why) if refusals.iter().any(|text| error.says(text)) => {
                Err(Error::Rights(status::text(why)))
            }
            _ => Err(error),
        }
    }

    pub(super) async fn log_in(&mut self) -> Result<()> {
        let outcome = self.client.log_in(&mut sink()).await;
        outcome.map_err(|why| self.failed(&method::AUTHENTICATE, why))
    }

    /// Makes a call that may take effect more than once, through any failover.
    pub(super) async fn call<Q, R>(&mut self, method: &Method<Q, R>, request: Q) -> Result<R>
    where
        Q: Message + Clone + 'static,
        R: Message + Default + 'static,
    {
        let unlogged = &mut sink();
        let call = self.client.unary_with_retry(method, request, unlogged);
        let outcome = tokio::time::timeout(CALL_TIMEOUT, call).await;
        let outcome = outcome.unwrap_or_else(|_| Err(status::deadline()));
        outcome.map_err(|why| self.failed(method, why))
    }

    /// Makes a call that takes effect at most once.
    pub(super) async fn call_once<Q, R>(
        &mut self,
        method: &Method<Q, R>,
        request: Q,
        limit: Duration,
    ) -> Result<R>
    where
        Q: Message + Clone + 'static,
        R: Message + Default + 'static,
    {
        let outcome = self
            .client
            .unary(method, request, Some(limit), &mut sink())
            .await;
        outcome.map_err(|why| self.failed(method, why))
    }

    /// Runs `work` for all items concurrently, and returns the results in order.
    pub(super) async fn each<I, T>(
        &self,
        items: impl IntoIterator<Item = I>,
        work: impl AsyncFn(Self, I) -> Result<T>,
    ) -> Result<Vec<T>> {
        let calls = stream::iter(items).map(|item| work(self.clone(), item));
        calls.buffered(self.concurrency).try_collect().await
    }

    pub(super) fn failed<Q, R>(&self, method: &Method<Q, R>, why: Status) -> Error {
        Error::Call {
            side: self.side,
            method: method.path.rsplit('/').next().unwrap_or_default(),
            why: Box::new(why),
        }
    }

    /// The header of a linearizable read. The connected member has then applied all that was acknowledged before.
    pub(super) async fn header(&mut self) -> Result<pb::ResponseHeader> {
        self.read_at(0).await
    }

    /// As [`Cluster::header`], but fails unless the cluster has this ID.
    pub(super) async fn header_of(&mut self, wanted: u64) -> Result<pb::ResponseHeader> {
        let header = self.header().await?;
        if header.cluster_id != wanted {
            return Err(Error::OtherCluster {
                side: self.side,
                wanted,
                found: header.cluster_id,
            });
        }
        Ok(header)
    }

    /// The oldest revision that can be read, which is at least `known`. No cheap call reports it, so this bisects.
    pub(super) async fn oldest_revision(&mut self, known: i64) -> Result<i64> {
        let mut oldest = known;
        while !self.can_read(oldest).await? {
            let mut compacted = oldest;
            oldest = self.header().await?.revision;
            while oldest - compacted > 1 {
                let middle = compacted.midpoint(oldest);
                if self.can_read(middle).await? {
                    oldest = middle;
                } else {
                    compacted = middle;
                }
            }
        }
        Ok(oldest)
    }

    pub(super) async fn status(&mut self) -> Result<pb::StatusResponse> {
        self.call(&method::STATUS, pb::StatusRequest {}).await
    }

    /// Commits an entry that changes nothing: it clears an alarm that was never raised.
    pub(super) async fn append_nothing(&mut self) -> Result<()> {
        let request = pb::AlarmRequest {
            action: pb::alarm_request::AlarmAction::Deactivate.into(),
            member_id: u64::MAX,
            alarm: pb::AlarmType::Nospace.into(),
        };
        self.call(&method::ALARM, request).await.map(drop)
    }

    async fn can_read(&mut self, revision: i64) -> Result<bool> {
        Ok(unless(COMPACTED, self.read_at(revision).await)?.is_some())
    }

    async fn read_at(&mut self, revision: i64) -> Result<pb::ResponseHeader> {
        let request = pb::RangeRequest {
            key: ZERO,
            count_only: true,
            revision,
            ..Default::default()
        };
        Ok(self
            .call(&method::RANGE, request)
            .await?
            .header
            .unwrap_or_default())
    }
}

/// The key right after `key`.
pub(super) fn successor(key: &[u8]) -> Bytes {
    [key, b"\0"].concat().into()
}
