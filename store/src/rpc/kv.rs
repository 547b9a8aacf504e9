//! The KV gRPC service: Range, RangeStream, Put, DeleteRange, Txn and Compact.

use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use prost::Message as _;
use proto::etcdserverpb as pb;
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

use super::credentials::Credentials;
use super::memory_budget::MemoryPermit;
use super::range::{self, RangeRead};
use super::{Member, audited, check, long_response, mismatched, read_txn};
use crate::apply::{Reply, cost, execute_readonly, is_readonly, is_serializable, permit};
use crate::auth::Caller;
use crate::command::Command;
use crate::mvcc::RangeQuery;
use crate::threads::run_on;

/// Pairs in the first message of a range stream; later ones are adjusted to their size.
const STREAM_FIRST_PAIRS: i64 = 10;
/// Messages of a range stream that may wait for the client. One is being built meanwhile.
const STREAM_MESSAGES_MAX: usize = 1;
/// Bytes in a message of a range stream, when large values follow small ones.
const STREAM_BYTES_MAX: usize = 16 << 20;

pub(super) struct Service(pub(super) Arc<Member>);

#[tonic::async_trait]
impl pb::kv_server::Kv for Service {
    async fn range(
        &self,
        request: Request<pb::RangeRequest>,
    ) -> Result<Response<pb::RangeResponse>, Status> {
        let by = self.0.credentials(&request);
        let request = request.into_inner();
        if !request.serializable {
            self.0.reject_on_learner()?;
        }
        check::range(&request)?;
        let began = Instant::now();
        let query = RangeQuery::from(&request);
        let outcome = match query.is_short() {
            true => self.0.range(&by, &query, request.serializable).await,
            false => {
                let member = self.0.clone();
                let is_serializable = request.serializable;
                let read = async move { member.range(&by, &query, is_serializable).await };
                // Boxed, to keep the future of short reads small.
                spawn_scoped(Box::pin(read)).await
            }
        };
        let requests = &self.0.metrics.requests;
        requests.observe("Range", outcome.is_ok(), began);
        let (response, held) = outcome?;
        Ok(long_response::respond(response, held))
    }

    type RangeStreamStream = ReceiverStream<Result<pb::RangeStreamResponse, Status>>;

    async fn range_stream(
        &self,
        request: Request<pb::RangeRequest>,
    ) -> Result<Response<Self::RangeStreamStream>, Status> {
        let by = self.0.credentials(&request);
        let request = request.into_inner();
        self.0.reject_on_learner()?;
        check::range_stream(&request)?;
        if !request.serializable {
            self.0.linearizable().await?;
        }
        let caller = self.0.caller(&by).await?;
        let (sender, receiver) = mpsc::channel(STREAM_MESSAGES_MAX);
        let member = self.0.clone();
        tokio::spawn(async move {
            if let Err(error) = stream_range(&member, &caller, request, &sender).await {
                // The client may have disconnected.
                let _ = sender.send(Err(error)).await;
            }
        });
        Ok(Response::new(ReceiverStream::new(receiver)))
    }

    async fn put(
        &self,
        request: Request<pb::PutRequest>,
    ) -> Result<Response<pb::PutResponse>, Status> {
        let member = &self.0;
        let by = member.credentials(&request);
        let audit = member.audit.as_ref();
        let mut line = audit.map(|log| audited::begin_put(log, &request));
        let request = request.into_inner();
        if let Some(line) = &mut line {
            audited::add_user(line, member, &by).await;
        }
        // No early return: the audit log records a rejected put, too.
        let checked = member.reject_on_learner();
        let outcome = match checked.and_then(|()| check::put(&request)) {
            Ok(()) => member.propose(&by, Command::Put(request)).await,
            Err(status) => Err(status),
        };
        let outcome = outcome.and_then(|reply| match reply {
            Reply::Put(mut response) => {
                response.header = member.complete(response.header);
                Ok(response)
            }
            other => mismatched(&other),
        });
        if let Some(line) = line {
            audited::end_put(line, &outcome);
        }
        outcome.map(Response::new)
    }

    async fn delete_range(
        &self,
        request: Request<pb::DeleteRangeRequest>,
    ) -> Result<Response<pb::DeleteRangeResponse>, Status> {
        let by = self.0.credentials(&request);
        let request = request.into_inner();
        self.0.reject_on_learner()?;
        check::delete_range(&request)?;
        let command = Command::DeleteRange(request);
        let held = self.0.reserve_reply(&by, &command).await?;
        match self.0.propose(&by, command).await? {
            Reply::DeleteRange(mut response) => {
                response.header = self.0.complete(response.header);
                Ok(long_response::respond(response, held))
            }
            other => mismatched(&other),
        }
    }

    async fn txn(
        &self,
        request: Request<pb::TxnRequest>,
    ) -> Result<Response<pb::TxnResponse>, Status> {
        let by = self.0.credentials(&request);
        let (response, held) = self.0.txn(by, request.into_inner()).await?;
        Ok(long_response::respond(response, held))
    }

    async fn compact(
        &self,
        request: Request<pb::CompactionRequest>,
    ) -> Result<Response<pb::CompactionResponse>, Status> {
        let by = self.0.credentials(&request);
        let request = request.into_inner();
        self.0.reject_on_learner()?;
        self.0.require_root(&by).await?;
        let physical = request.physical;
        let reply = self.0.propose(&by, Command::Compact(request)).await?;
        if physical {
            self.0.compacted().await;
        }
        match reply {
            Reply::Compact(mut response) => {
                response.header = self.0.complete(response.header);
                Ok(Response::new(response))
            }
            other => mismatched(&other),
        }
    }
}

impl Member {
    async fn range(
        &self,
        by: &Credentials,
        query: &RangeQuery,
        is_serializable: bool,
    ) -> Result<(pb::RangeResponse, Option<MemoryPermit>), Status> {
        if !is_serializable {
            self.linearizable().await?;
        }
        let caller = self.caller(by).await?;
        let began = Instant::now();
        let read = range::read(&self.state, &caller, query, &self.room).await;
        self.metrics.requests.observe_range(read.is_ok(), began);
        let RangeRead {
            result,
            revision,
            held,
        } = read?;
        self.metrics.mvcc.range.inc();
        let response = pb::RangeResponse {
            header: self.header(revision),
            kvs: result.kvs,
            more: result.more,
            count: result.count,
        };
        Ok((response, held))
    }

    pub(super) async fn txn(
        self: &Arc<Self>,
        by: Credentials,
        request: pb::TxnRequest,
    ) -> Result<(pb::TxnResponse, Option<MemoryPermit>), Status> {
        self.reject_on_learner()?;
        check::txn(&request, self.limits.txn_ops_max)?;
        if is_readonly(&request) || self.is_large_nested_read(&request) {
            let began = Instant::now();
            let outcome = self.readonly_txn(&by, request).await;
            self.metrics
                .requests
                .observe("ReadonlyTxn", outcome.is_ok(), began);
            let (mut response, held) = outcome?;
            let ranges = read_txn::ranges(&mut response).len();
            self.metrics.mvcc.range.inc_by(ranges as u64);
            response.header = self.complete(response.header);
            return Ok((response, held));
        }
        let command = Command::Txn(request);
        let held = self.reserve_reply(&by, &command).await?;
        match self.propose(&by, command).await? {
            Reply::Txn(mut response) => {
                response.header = self.complete(response.header);
                Ok((response, held))
            }
            other => mismatched(&other),
        }
    }

    /// As in etcd, a nested transaction goes through the log. One that only reads, and would hold up the log, is served
    /// as a linearizable read, unless the log would reject it.
    fn is_large_nested_read(&self, request: &pb::TxnRequest) -> bool {
        if !read_txn::only_reads(request) || request.encoded_len() > self.limits.request_bytes_max {
            return false;
        }
        let state = self.state.read();
        !state.alarms.is_raised(pb::AlarmType::Corrupt)
            && !read_txn::is_brief(&state.store, request)
    }

    async fn readonly_txn(
        self: &Arc<Self>,
        by: &Credentials,
        request: pb::TxnRequest,
    ) -> Result<(pb::TxnResponse, Option<MemoryPermit>), Status> {
        if !is_serializable(&request) {
            self.linearizable().await?;
        }
        let caller = self.caller(by).await?;
        {
            let state = self.state.read();
            if is_readonly(&request) && read_txn::is_brief(&state.store, &request) {
                permit::txn(&state, &caller, &request)?;
                return Ok((execute_readonly(&state, &request)?, None));
            }
        }
        let member = self.clone();
        let read =
            async move { read_txn::read(&member.state, &caller, &request, &member.room).await };
        spawn_scoped(Box::pin(read)).await
    }

    /// Takes the budget for the pairs that a write will return. Once it is proposed, it can neither wait nor be rejected.
    async fn reserve_reply(
        &self,
        by: &Credentials,
        command: &Command,
    ) -> Result<Option<MemoryPermit>, Status> {
        let reads = cost::reply_reads(command);
        if reads.is_empty() {
            return Ok(None);
        }
        let own = cost::own_put_bytes(command, &reads);
        if self.state.read().store.are_brief(&reads) {
            return self.room.take(own).await;
        }
        // A caller must not learn the size of keys that it may not read. The log rejects its command.
        let caller = self.caller(by).await?;
        if permit::check(&self.state.read(), &caller, command).is_err() {
            return Ok(None);
        }
        let reads = cost::expected_reply_reads(&self.state.read(), command);
        Box::pin(range::reserve(&self.state, &reads, own, &self.room)).await
    }
}

/// Runs slow work in its own task, so that it does not block the connection's other requests. Aborted when this future
/// is dropped.
async fn spawn_scoped<T: Send + 'static>(
    work: impl Future<Output = Result<T, Status>> + Send + 'static,
) -> Result<T, Status> {
    run_on(&Handle::current(), work).await
}

/// Sends a range in pieces, all read at one revision. Only the last message has a header, the
/// count and `more`.
async fn stream_range(
    member: &Member,
    caller: &Caller,
    request: pb::RangeRequest,
    sender: &Pieces,
) -> Result<(), Status> {
    let mut query = RangeQuery::from(&request);
    let total = match request.limit {
        0 => i64::MAX,
        limit => limit,
    };
    query.limit = total.min(STREAM_FIRST_PAIRS);
    let streamed = range::read(&member.state, caller, &query, &member.room).await?;
    let (first, pinned) = (streamed.result, streamed.revision);
    if query.revision <= 0 {
        query.revision = pinned;
    }
    let count = first.count;
    let (mut kvs, mut more) = (first.kvs, first.more);
    let mut sent = 0;
    loop {
        sent += kvs.len() as i64;
        if request.count_only || !more || sent == total {
            let header = member.header(pinned);
            let last = pb::RangeResponse {
                header,
                kvs,
                more,
                count,
            };
            return send(sender, last).await;
        }
        query.key = after(&kvs);
        let piece = pb::RangeResponse {
            kvs,
            ..Default::default()
        };
        let size = piece.encoded_len();
        send(sender, piece).await?;
        query.limit = adjust(query.limit, size, member.limits.request_bytes_max).min(total - sent);
        let pairs = usize::try_from(query.limit).unwrap_or(usize::MAX);
        let state = member.state.read();
        state.auth.is_current(caller)?;
        let slice = state.store.range_slice(&query, pairs, STREAM_BYTES_MAX)?;
        (kvs, more) = (slice.kvs, slice.next.is_some());
    }
}

type Pieces = mpsc::Sender<Result<pb::RangeStreamResponse, Status>>;

async fn send(sender: &Pieces, piece: pb::RangeResponse) -> Result<(), Status> {
    let message = pb::RangeStreamResponse {
        range_response: Some(piece),
    };
    sender
        .send(Ok(message))
        .await
        .map_err(|_| Status::cancelled("client disconnected"))
}

/// Returns the smallest key after the last one.
fn after(kvs: &[proto::mvccpb::KeyValue]) -> Bytes {
    let mut key = kvs.last().map(|kv| kv.key.to_vec()).unwrap_or_default();
    key.push(0);
    key.into()
}

/// Keeps messages between half and twice the wanted size.
fn adjust(limit: i64, size: usize, wanted: usize) -> i64 {
    let limit = if size < wanted / 2 {
        limit.saturating_mul(2)
    } else if size > wanted * 2 {
        limit / 2
    } else {
        limit
    };
    limit.max(1)
}
