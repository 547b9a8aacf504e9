//! The proxy's KV service, which applies the namespace and the read cache.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use parking_lot::Mutex;
use proto::etcdserverpb as pb;
use store::metrics::Metrics;
use tonic::{Request, Response, Status};

use super::cache::Cache;
use super::caller::Caller;
use super::namespace::Namespace;
use super::upstream::{Repeat, Upstream};

/// Attempts per member for a read whose revision must not go backwards.
const ROUNDS: usize = 5;

/// The KV path to the members: namespace, read cache and revision ordering.
pub(super) struct Kv {
    pub(super) upstream: Arc<Upstream>,
    pub(super) namespace: Namespace,
    cache: Mutex<Cache>,
    /// `--experimental-serializable-ordering`: the newest revision that a client has seen.
    seen: Option<AtomicI64>,
    metrics: Arc<Metrics>,
}

impl Kv {
    pub(super) fn new(
        upstream: Arc<Upstream>,
        namespace: Namespace,
        is_ordered: bool,
        metrics: Arc<Metrics>,
    ) -> Self {
        Self {
            upstream,
            namespace,
            cache: Mutex::default(),
            seen: is_ordered.then(AtomicI64::default),
            metrics,
        }
    }

    /// Reads from a member, bypassing the cache.
    pub(super) async fn read(
        &self,
        caller: &Caller,
        mut request: pb::RangeRequest,
    ) -> Result<pb::RangeResponse, Status> {
        self.namespace.read(&mut request)?;
        let tries = ROUNDS * self.upstream.endpoints().len().max(1);
        let seen = self.seen.as_ref().map(|seen| seen.load(Ordering::Relaxed));
        for _ in 0..tries {
            let path = "/etcdserverpb.KV/Range";
            let call = self
                .upstream
                .unary(caller, path, request.clone(), Repeat::Safe);
            let mut reply: pb::RangeResponse = call.await?.into_inner();
            let revision = reply.header.as_ref().map_or(0, |header| header.revision);
            if request.revision == 0 && seen.is_some_and(|seen| revision < seen) {
                // The next member may have a newer revision.
                continue;
            }
            self.observe_revision(revision);
            self.namespace.read_reply(&mut reply);
            return Ok(reply);
        }
        Err(Status::unknown(
            "etcdclient: no cluster members have a revision higher than the previously received revision",
        ))
    }

    fn observe_revision(&self, revision: i64) {
        if let Some(seen) = &self.seen {
            seen.fetch_max(revision, Ordering::Relaxed);
        }
    }

    /// Changes the cache and updates its size metric.
    fn cache<T>(&self, change: impl FnOnce(&mut Cache) -> T) -> T {
        let mut cache = self.cache.lock();
        let outcome = change(&mut cache);
        let keys = i64::try_from(cache.len()).unwrap_or(i64::MAX);
        self.metrics.proxy.cache_keys.set(keys);
        outcome
    }
}

/// The KV service.
pub(super) struct Service(pub(super) Arc<Kv>);

#[tonic::async_trait]
impl pb::kv_server::Kv for Service {
    async fn range(
        &self,
        request: Request<pb::RangeRequest>,
    ) -> Result<Response<pb::RangeResponse>, Status> {
        let caller = Caller::of(&request);
        let request = request.into_inner();
        if !caller.is_anonymous() {
            return self.0.read(&caller, request).await.map(Response::new);
        }
        let metrics = &self.0.metrics.proxy;
        if request.serializable {
            match self.0.cache(|cache| cache.get(&request)) {
                Ok(None) => metrics.cache_misses.inc(),
                Ok(Some(reply)) => {
                    metrics.cache_hits.inc();
                    return Ok(Response::new(reply));
                }
                Err(why) => {
                    metrics.cache_hits.inc();
                    return Err(why);
                }
            }
        }
        let reply = self.0.read(&caller, request.clone()).await?;
        self.0.cache(|cache| cache.add(&request, &reply));
        Ok(Response::new(reply))
    }

    async fn put(
        &self,
        request: Request<pb::PutRequest>,
    ) -> Result<Response<pb::PutResponse>, Status> {
        let caller = Caller::of(&request);
        let mut request = request.into_inner();
        let key = request.key.clone();
        self.0.namespace.put(&mut request)?;
        let path = "/etcdserverpb.KV/Put";
        let call = self.0.upstream.unary(&caller, path, request, Repeat::Never);
        let outcome = call.await;
        // A failed request may still have taken effect.
        self.0.cache(|cache| cache.invalidate(&key, &[]));
        let mut reply: pb::PutResponse = outcome?.into_inner();
        self.0
            .observe_revision(reply.header.as_ref().map_or(0, |h| h.revision));
        self.0.namespace.put_reply(&mut reply);
        Ok(Response::new(reply))
    }

    async fn delete_range(
        &self,
        request: Request<pb::DeleteRangeRequest>,
    ) -> Result<Response<pb::DeleteRangeResponse>, Status> {
        let caller = Caller::of(&request);
        let mut request = request.into_inner();
        let (key, end) = (request.key.clone(), request.range_end.clone());
        self.0.namespace.delete(&mut request)?;
        let path = "/etcdserverpb.KV/DeleteRange";
        let call = self.0.upstream.unary(&caller, path, request, Repeat::Never);
        let outcome = call.await;
        self.0.cache(|cache| cache.invalidate(&key, &end));
        let mut reply: pb::DeleteRangeResponse = outcome?.into_inner();
        self.0
            .observe_revision(reply.header.as_ref().map_or(0, |h| h.revision));
        self.0.namespace.delete_reply(&mut reply);
        Ok(Response::new(reply))
    }

    async fn txn(
        &self,
        request: Request<pb::TxnRequest>,
    ) -> Result<Response<pb::TxnResponse>, Status> {
        let caller = Caller::of(&request);
        let original = request.into_inner();
        let mut request = original.clone();
        self.0.namespace.txn(&mut request)?;
        let path = "/etcdserverpb.KV/Txn";
        let repeat = match changes(&request) {
            true => Repeat::Never,
            false => Repeat::Safe,
        };
        let outcome = self.0.upstream.unary(&caller, path, request, repeat).await;
        let mut reply: pb::TxnResponse = match outcome {
            Ok(reply) => reply.into_inner(),
            Err(why) => {
                self.0.cache(|cache| {
                    for taken in [&original.success, &original.failure] {
                        let none: Vec<_> = taken.iter().map(|_| Default::default()).collect();
                        cache.record_txn(taken, &none, false);
                    }
                });
                return Err(why);
            }
        };
        self.0
            .observe_revision(reply.header.as_ref().map_or(0, |h| h.revision));
        self.0.namespace.txn_reply(&mut reply);
        self.0.cache(|cache| {
            // The cached responses for compared keys may be stale.
            for compare in &original.compare {
                cache.invalidate(&compare.key, &compare.range_end);
            }
            let taken = match reply.succeeded {
                true => &original.success,
                false => &original.failure,
            };
            cache.record_txn(taken, &reply.responses, caller.is_anonymous());
        });
        Ok(Response::new(reply))
    }

    async fn compact(
        &self,
        request: Request<pb::CompactionRequest>,
    ) -> Result<Response<pb::CompactionResponse>, Status> {
        let caller = Caller::of(&request);
        let request = request.into_inner();
        let revision = request.revision;
        let path = "/etcdserverpb.KV/Compact";
        let call = self.0.upstream.unary(&caller, path, request, Repeat::Never);
        let reply = call.await?;
        self.0.cache(|cache| cache.compact(revision));
        Ok(reply)
    }

    type RangeStreamStream = tokio_stream::Empty<Result<pb::RangeStreamResponse, Status>>;

    async fn range_stream(
        &self,
        _: Request<pb::RangeRequest>,
    ) -> Result<Response<Self::RangeStreamStream>, Status> {
        let text = "RangeStream is not supported by the gRPC proxy";
        Err(Status::unimplemented(text))
    }
}

/// Whether a transaction may change anything.
fn changes(request: &pb::TxnRequest) -> bool {
    use pb::request_op::Request;
    let mut all = request.success.iter().chain(&request.failure);
    all.any(|operation| match &operation.request {
        Some(Request::RequestRange(_)) | None => false,
        Some(Request::RequestTxn(inner)) => changes(inner),
        Some(Request::RequestPut(_) | Request::RequestDeleteRange(_)) => true,
    })
}
