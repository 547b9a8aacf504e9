//! The API server's etcd client: ranges, conditional writes, leases and compaction.

mod encrypted;

use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use proto::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use proto::etcdserverpb::kv_client::KvClient;
use proto::etcdserverpb::lease_client::LeaseClient;
use proto::etcdserverpb::maintenance_client::MaintenanceClient;
use proto::etcdserverpb::request_op::Request;
use proto::etcdserverpb::response_op::Response;
use proto::etcdserverpb::watch_client::WatchClient;
use proto::etcdserverpb::{
    CompactionRequest, Compare, DeleteRangeRequest, LeaseGrantRequest, LeaseKeepAliveRequest,
    LeaseRevokeRequest, PutRequest, RangeRequest, RangeResponse, RequestOp, StatusRequest,
    TxnRequest, TxnResponse,
};
use tonic::Code;
use tower::util::BoxCloneSyncService;

use super::batching::Batcher;
use super::route::LocalTxn;
use super::timings::{Operation, Timings};

/// A gRPC transport: a network connection, or the in-process store.
pub type Route =
    BoxCloneSyncService<http::Request<tonic::body::Body>, http::Response<tonic::body::Body>, Lost>;

/// A transport failure between the API server and the store.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Lost(pub String);

/// The maximum response size, enough for a page of large objects.
const RESPONSE_BYTES_MAX: usize = 512 * 1024 * 1024;

/// Larger values are written through gRPC, which has a size limit of its own.
const LOCAL_BYTES_MAX: usize = 256 * 1024;

/// An etcd client. Cheap to clone.
#[derive(Clone)]
pub struct Store {
    kv: KvClient<Route>,
    local_txn: Option<LocalTxn>,
    pub(crate) batcher: Arc<Batcher>,
    lease: LeaseClient<Route>,
    maintenance: MaintenanceClient<Route>,
    pub(super) watch: WatchClient<Route>,
    /// The metrics that record requests, if any.
    timings: Option<Arc<Timings>>,
    /// Writes check their condition and change nothing.
    is_dry_run: bool,
    encryption: Option<Arc<super::Encryption>>,
}

impl std::fmt::Debug for Store {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("Store").finish_non_exhaustive()
    }
}

/// An error from the store.
#[derive(Debug, Clone, thiserror::Error)]
pub enum StoreError {
    /// The requested revision has been compacted.
    #[error("etcdserver: mvcc: required revision has been compacted")]
    Compacted,
    /// The requested revision is in the future.
    #[error("etcdserver: mvcc: required revision is a future revision")]
    Future,
    /// The request is too large.
    #[error("etcdserver: request is too large")]
    TooLarge,
    /// The store is unreachable or timed out.
    #[error("{0}")]
    Unavailable(String),
    /// Any other error.
    #[error("{0}")]
    Other(String),
}

/// Whether an error message says that the store has reached its quota or filled its disk.
pub(crate) fn is_store_full(message: &str) -> bool {
    message.contains("database space exceeded")
}

impl From<tonic::Status> for StoreError {
    fn from(status: tonic::Status) -> Self {
        let text = status.message();
        match status.code() {
            Code::OutOfRange if text.contains("compacted") => Self::Compacted,
            Code::OutOfRange if text.contains("future") => Self::Future,
            Code::InvalidArgument if text.contains("too large") => Self::TooLarge,
            Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled => {
                Self::Unavailable(text.to_owned())
            }
            _ => Self::Other(text.to_owned()),
        }
    }
}

/// A stored key with its value and revision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stored {
    /// The full key, including the prefix.
    pub key: Bytes,
    /// The encoded object.
    pub value: Bytes,
    /// The key's `mod_revision`.
    pub revision: i64,
    /// The lease attached to the key; 0 for none.
    pub lease: i64,
}

/// One page of a range, in key order.
#[derive(Clone, Debug)]
pub struct Page {
    /// The key-value pairs of this page.
    pub items: Vec<Stored>,
    /// The revision that the range was read at.
    pub revision: i64,
    /// The number of keys in the whole range.
    pub total: i64,
}

/// The key's current state, returned when a conditional write fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Current {
    /// The key's value, if it exists.
    pub stored: Option<Stored>,
}

/// The result of a conditional write: its revision, or the key's current state.
pub(crate) type Outcome = Result<i64, Current>;

impl Store {
    /// Creates a client on this transport.
    #[must_use]
    pub fn new(route: Route) -> Self {
        Self {
            kv: KvClient::new(route.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX),
            local_txn: None,
            batcher: Arc::default(),
            lease: LeaseClient::new(route.clone()),
            maintenance: MaintenanceClient::new(route.clone()),
            watch: WatchClient::new(route).max_decoding_message_size(RESPONSE_BYTES_MAX),
            timings: None,
            is_dry_run: false,
            encryption: None,
        }
    }

    /// Returns a client that records metrics of its requests.
    #[must_use]
    pub(crate) fn measured(route: Route, timings: Arc<Timings>) -> Self {
        Self {
            timings: Some(timings),
            ..Self::new(route)
        }
    }

    /// Returns a client that writes through `local_txn`, if that is given.
    pub(crate) fn with_local_txn(self, local_txn: Option<LocalTxn>) -> Self {
        Self { local_txn, ..self }
    }

    /// A handle to the same store on which `create`, `update` and `delete` check their condition and change
    /// nothing. They succeed with the key's current revision, which is 0 if the key does not exist.
    #[must_use]
    pub fn dry_run(&self) -> Self {
        Self {
            timings: None,
            is_dry_run: true,
            ..self.clone()
        }
    }

    /// Awaits a request and records its latency.
    async fn timed<T>(
        &self,
        operation: Operation,
        key: &[u8],
        call: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        let Some(timings) = &self.timings else {
            return call.await;
        };
        let since = Instant::now();
        let outcome = call.await;
        timings.ended(operation, key, since, outcome.is_ok());
        outcome
    }

    /// Reads a key linearizably. Also returns the store's revision.
    ///
    /// # Errors
    /// The store cannot be read.
    pub async fn get(&self, key: &[u8]) -> Result<(Option<Stored>, i64), StoreError> {
        let page = self.range(RangeRequest {
            key: Bytes::copy_from_slice(key),
            ..RangeRequest::default()
        });
        let mut page = self.timed(Operation::Get, key, page).await?;
        Ok((page.items.pop(), page.revision))
    }

    /// Reads at most `limit` keys (0 for all) in `start..end`, at `revision` (0 for the latest).
    ///
    /// # Errors
    /// The revision is compacted or in the future, or the store cannot be read.
    pub async fn list(
        &self,
        start: &[u8],
        end: &[u8],
        limit: i64,
        revision: i64,
    ) -> Result<Page, StoreError> {
        let page = self.range(RangeRequest {
            key: Bytes::copy_from_slice(start),
            range_end: Bytes::copy_from_slice(end),
            limit,
            revision,
            ..RangeRequest::default()
        });
        self.timed(Operation::List, start, page).await
    }

    /// Like [`Store::list`], but without the values.
    pub(crate) async fn list_keys(
        &self,
        start: &[u8],
        end: &[u8],
        limit: i64,
        revision: i64,
    ) -> Result<Page, StoreError> {
        let page = self.range(RangeRequest {
            key: Bytes::copy_from_slice(start),
            range_end: Bytes::copy_from_slice(end),
            limit,
            revision,
            keys_only: true,
            ..RangeRequest::default()
        });
        self.timed(Operation::List, start, page).await
    }

    /// Reads the store's current revision linearizably.
    ///
    /// # Errors
    /// The store cannot be read.
    pub async fn revision(&self, key: &[u8]) -> Result<i64, StoreError> {
        let request = RangeRequest {
            key: Bytes::copy_from_slice(key),
            count_only: true,
            ..RangeRequest::default()
        };
        let Some(local) = &self.local_txn else {
            return Ok(self.range(request).await?.revision);
        };
        // Each consistent read asks this, and gRPC would take most of the time.
        let read = TxnRequest {
            success: vec![RequestOp {
                request: Some(Request::RequestRange(request)),
            }],
            ..TxnRequest::default()
        };
        let header = local.run(read).await?.header;
        Ok(header.map_or(0, |it| it.revision))
    }

    async fn range(&self, request: RangeRequest) -> Result<Page, StoreError> {
        let has_values = !request.keys_only;
        let mut page = page(self.kv.clone().range(request).await?.into_inner());
        if has_values {
            self.decrypt(&mut page.items).await;
        }
        Ok(page)
    }

    /// Creates a key that must not exist yet.
    ///
    /// # Errors
    /// The store cannot be written.
    pub async fn create(
        &self,
        key: &[u8],
        value: Bytes,
        lease: i64,
    ) -> Result<Outcome, StoreError> {
        let written = self.write(key, 0, Some((value, lease)));
        self.timed(Operation::Create, key, written).await
    }

    /// Writes a key if its `mod_revision` is `revision`.
    ///
    /// # Errors
    /// The store cannot be written.
    pub async fn update(
        &self,
        key: &[u8],
        revision: i64,
        value: Bytes,
        lease: i64,
    ) -> Result<Outcome, StoreError> {
        let written = self.write(key, revision, Some((value, lease)));
        self.timed(Operation::Update, key, written).await
    }

    /// Deletes a key if its `mod_revision` is `revision`.
    ///
    /// # Errors
    /// The store cannot be written.
    pub async fn delete(&self, key: &[u8], revision: i64) -> Result<Outcome, StoreError> {
        let written = self.write(key, revision, None);
        self.timed(Operation::Delete, key, written).await
    }

    /// Puts or deletes a key if its `mod_revision` is `revision`.
    async fn write(
        &self,
        key: &[u8],
        revision: i64,
        put: Option<(Bytes, i64)>,
    ) -> Result<Outcome, StoreError> {
        if self.is_dry_run {
            let (stored, _) = self.get(key).await?;
            let current = stored.as_ref().map_or(0, |stored| stored.revision);
            return Ok(if current == revision {
                Ok(current)
            } else {
                Err(Current { stored })
            });
        }
        let key = Bytes::copy_from_slice(key);
        let is_small = put
            .as_ref()
            .is_none_or(|(value, _)| value.len() <= LOCAL_BYTES_MAX);
        let request = match put {
            Some((value, lease)) => Request::RequestPut(PutRequest {
                key: key.clone(),
                value: self.encrypt(&key, value)?,
                lease,
                ..PutRequest::default()
            }),
            None => Request::RequestDeleteRange(DeleteRangeRequest {
                key: key.clone(),
                ..DeleteRangeRequest::default()
            }),
        };
        let read = Request::RequestRange(RangeRequest {
            key: key.clone(),
            ..RangeRequest::default()
        });
        let transaction = TxnRequest {
            compare: vec![Compare {
                result: CompareResult::Equal.into(),
                target: CompareTarget::Mod.into(),
                key,
                target_union: Some(TargetUnion::ModRevision(revision)),
                ..Compare::default()
            }],
            success: vec![RequestOp {
                request: Some(request),
            }],
            failure: vec![RequestOp {
                request: Some(read),
            }],
        };
        let mut outcome = outcome(match &self.local_txn {
            Some(local) if is_small => local.run(transaction).await?,
            _ => Box::pin(self.kv.clone().txn(transaction))
                .await?
                .into_inner(),
        });
        if let Err(current) = &mut outcome {
            self.decrypt(current.stored.as_mut_slice()).await;
        }
        Ok(outcome)
    }

    /// Grants a lease with a TTL in seconds.
    ///
    /// # Errors
    /// The store cannot be written.
    pub async fn grant(&self, seconds: i64) -> Result<i64, StoreError> {
        let request = LeaseGrantRequest {
            ttl: seconds,
            id: 0,
        };
        Ok(self
            .lease
            .clone()
            .lease_grant(request)
            .await?
            .into_inner()
            .id)
    }

    /// Renews a lease without changing the store's revision; returns whether it still exists.
    pub(crate) async fn keep_alive(&self, id: i64) -> Result<bool, StoreError> {
        let request = tokio_stream::once(LeaseKeepAliveRequest { id });
        let responses = self.lease.clone().lease_keep_alive(request).await?;
        match responses.into_inner().message().await? {
            Some(response) => Ok(response.ttl > 0),
            None => Err(StoreError::Unavailable(
                "the keep-alive stream ended without a response".to_owned(),
            )),
        }
    }

    /// Revokes a lease, which deletes its keys. One that has expired is no error.
    pub(crate) async fn revoke(&self, id: i64) -> Result<(), StoreError> {
        match self
            .lease
            .clone()
            .lease_revoke(LeaseRevokeRequest { id })
            .await
        {
            Err(status) if status.code() != Code::NotFound => Err(status.into()),
            _ => Ok(()),
        }
    }

    /// Compacts the history before `revision`.
    ///
    /// # Errors
    /// The store cannot be written, or the revision is already compacted.
    pub async fn compact(&self, revision: i64) -> Result<(), StoreError> {
        let request = CompactionRequest {
            revision,
            physical: false,
        };
        self.kv.clone().compact(request).await?;
        Ok(())
    }

    /// Returns the database size in bytes, for the metrics.
    ///
    /// # Errors
    /// The store is unreachable.
    pub async fn size(&self) -> Result<i64, StoreError> {
        Ok(self.status().await?.db_size)
    }

    /// Returns the status of one member, which includes its quota and how much of it is in use.
    pub(crate) async fn status(&self) -> Result<proto::etcdserverpb::StatusResponse, StoreError> {
        let status = self.maintenance.clone().status(StatusRequest {}).await?;
        Ok(status.into_inner())
    }
}

fn page(response: RangeResponse) -> Page {
    Page {
        revision: response.header.map_or(0, |header| header.revision),
        total: response.count,
        items: response.kvs.into_iter().map(stored).collect(),
    }
}

pub(super) fn stored(kv: proto::mvccpb::KeyValue) -> Stored {
    Stored {
        key: kv.key,
        value: kv.value,
        revision: kv.mod_revision,
        lease: kv.lease,
    }
}

fn outcome(response: TxnResponse) -> Outcome {
    if response.succeeded {
        return Ok(response.header.map_or(0, |header| header.revision));
    }
    let read = response
        .responses
        .into_iter()
        .next()
        .and_then(|op| op.response);
    let stored = match read {
        Some(Response::ResponseRange(range)) => range.kvs.into_iter().next().map(stored),
        _ => None,
    };
    Err(Current { stored })
}
