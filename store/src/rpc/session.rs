//! Shared logic of the Lock and Election services: lease-bound keys under a prefix, and waiting until all older keys
//! are deleted.
//!
//! etcd implements these services with its own client, which loses gRPC status codes: every error reaches the caller as
//! `Unknown` with its text. Pintle does the same.

use std::sync::Arc;

use bytes::Bytes;
use proto::etcdserverpb as pb;
use proto::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use proto::etcdserverpb::range_request::{SortOrder, SortTarget};
use proto::etcdserverpb::request_op::Request;
use proto::mvccpb::KeyValue;
use proto::mvccpb::event::EventType;
use tonic::{Code, Status};

use super::credentials::Credentials;
use super::{Member, mismatched};
use crate::apply::Reply;
use crate::command::Command;
use crate::mvcc::RangeQuery;
use crate::watch::{Spec, Stream, Update};

/// The TTL of the lease that is granted if the caller supplies none.
const LEASE_TTL: i64 = 60;

/// Replaces the status code with `Unknown`, as etcd's Lock and Election services do.
pub(super) fn without_code(status: Status) -> Status {
    Status::new(Code::Unknown, status.message())
}

/// The prefix of all keys under a name.
pub(super) fn prefix(name: &[u8]) -> Bytes {
    [name, b"/"].concat().into()
}

/// Returns the key for a lease. A negative ID keeps its sign, as Go formats it.
pub(super) fn key(prefix: &[u8], lease: i64) -> Bytes {
    let sign = if lease < 0 { "-" } else { "" };
    let digits = format!("{sign}{:x}", lease.unsigned_abs());
    [prefix, digits.as_bytes()].concat().into()
}

/// Guard that deletes a waiter's key if the caller disconnects or the wait fails, so that it cannot acquire what it no
/// longer wants.
pub(super) struct Waiting {
    given_up: Option<(Arc<Member>, Credentials, pb::TxnRequest)>,
}

impl Waiting {
    /// `revision` created the key.
    pub(super) fn new(member: &Arc<Member>, by: &Credentials, key: Bytes, revision: i64) -> Self {
        let delete = pb::DeleteRangeRequest {
            key: key.clone(),
            ..Default::default()
        };
        let request = pb::TxnRequest {
            compare: vec![created_at(key, revision)],
            success: vec![op(Request::RequestDeleteRange(delete))],
            failure: Vec::new(),
        };
        Self {
            given_up: Some((member.clone(), by.clone(), request)),
        }
    }

    /// Ends a successful wait, keeping the key.
    pub(super) fn end(mut self) {
        self.given_up = None;
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        if let Some((member, by, request)) = self.given_up.take() {
            tokio::spawn(async move {
                if let Err(error) = member.write(&by, request).await {
                    tracing::debug!(%error, "failed to delete the key of a canceled waiter");
                }
            });
        }
    }
}

/// The end of the range of all keys with this prefix.
pub(super) fn prefix_end(prefix: &[u8]) -> Bytes {
    let mut end = prefix.to_vec();
    while let Some(last) = end.pop() {
        if last < u8::MAX {
            end.push(last + 1);
            return end.into();
        }
    }
    Bytes::from_static(b"\0")
}

/// Compares a key's create revision; 0 matches a missing key.
pub(super) fn created_at(key: Bytes, revision: i64) -> pb::Compare {
    pb::Compare {
        result: CompareResult::Equal as i32,
        target: CompareTarget::Create as i32,
        key,
        target_union: Some(TargetUnion::CreateRevision(revision)),
        range_end: Bytes::new(),
    }
}

/// An operation of a transaction.
pub(super) fn op(request: Request) -> pb::RequestOp {
    pb::RequestOp {
        request: Some(request),
    }
}

/// Returns the pair in a transaction's n-th response, if that is a range that found one.
pub(super) fn found(response: &pb::TxnResponse, n: usize) -> Option<&KeyValue> {
    match response.responses.get(n)?.response.as_ref()? {
        pb::response_op::Response::ResponseRange(range) => range.kvs.first(),
        _ => None,
    }
}

impl Member {
    /// Returns the caller's lease, renewed as a new session would, or grants one.
    pub(super) async fn session(&self, by: &Credentials, lease: i64) -> Result<i64, Status> {
        if lease == 0 {
            let request = pb::LeaseGrantRequest {
                ttl: LEASE_TTL,
                id: 0,
            };
            return Ok(self.grant(by, request).await?.id);
        }
        // An unknown lease fails later, when the key is attached.
        let mut ids = vec![lease];
        if self.retain_renewable(by, &mut ids).await.is_ok() {
            let _ = self.renew(&ids).await;
        }
        Ok(lease)
    }

    /// Proposes a write transaction, and completes its response header.
    pub(super) async fn write(
        &self,
        by: &Credentials,
        request: pb::TxnRequest,
    ) -> Result<pb::TxnResponse, Status> {
        match self.propose(by, Command::Txn(request)).await? {
            Reply::Txn(mut response) => {
                response.header = self.complete(response.header);
                Ok(response)
            }
            other => mismatched(&other),
        }
    }

    /// The pair with this prefix that was created first, and the store's revision.
    pub(super) async fn oldest(
        &self,
        by: &Credentials,
        prefix: &Bytes,
    ) -> Result<(Option<KeyValue>, i64), Status> {
        let query = RangeQuery {
            key: prefix.clone(),
            range_end: prefix_end(prefix),
            limit: 1,
            sort_target: SortTarget::Create,
            sort_order: SortOrder::Ascend,
            ..Default::default()
        };
        self.first_of(by, query).await
    }

    /// The first pair of a linearizable range, and the store's revision.
    pub(super) async fn first_of(
        &self,
        by: &Credentials,
        query: RangeQuery,
    ) -> Result<(Option<KeyValue>, i64), Status> {
        self.linearizable().await?;
        let caller = self.caller(by).await?;
        let mut read = super::range::read(&self.state, &caller, &query, &self.room).await?;
        Ok((read.result.kvs.pop(), read.revision))
    }

    /// Waits until all keys with this prefix that were created up to `revision` are gone.
    pub(super) async fn wait_for_older_deletions(
        self: &Arc<Self>,
        by: &Credentials,
        prefix: &Bytes,
        revision: i64,
    ) -> Result<(), Status> {
        loop {
            let query = RangeQuery {
                key: prefix.clone(),
                range_end: prefix_end(prefix),
                limit: 1,
                sort_target: SortTarget::Create,
                sort_order: SortOrder::Descend,
                max_create_revision: revision,
                ..Default::default()
            };
            match self.first_of(by, query).await? {
                (None, _) => return Ok(()),
                (Some(kv), read_at) => self.wait_for_deletion(kv.key, read_at).await?,
            }
        }
    }

    /// Waits until the key is deleted at or after `revision`.
    async fn wait_for_deletion(self: &Arc<Self>, key: Bytes, revision: i64) -> Result<(), Status> {
        let spec = Spec {
            key,
            start_revision: revision,
            no_put: true,
            ..Default::default()
        };
        let mut stream = Stream::new(self.hub.clone());
        stream
            .create(0, spec)
            .map_err(|error| Status::internal(error.to_string()))?;
        loop {
            match stream.next().await? {
                Update::Events { events, .. } => {
                    if events
                        .iter()
                        .any(|event| event.decode().r#type() == EventType::Delete)
                    {
                        return Ok(());
                    }
                }
                Update::Compacted { .. } => return Err(super::status::compacted()),
            }
        }
    }
}
