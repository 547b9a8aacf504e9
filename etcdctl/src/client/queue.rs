//! The queue behind locks and elections: each contender has a key `<name>/<lease>`, and the oldest key holds.
//!
//! It is built from transactions and watches. The Lock and Election services use the same keys, but delete a waiter's
//! key when its call ends, which would cost the waiter its place at every failover.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use proto::etcdserverpb as pb;
use proto::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use proto::etcdserverpb::range_request::{SortOrder, SortTarget};
use proto::etcdserverpb::request_op::Request;
use proto::etcdserverpb::response_op::Response;
use proto::etcdserverpb::watch_create_request::FilterType;
use tokio::time::sleep;
use tonic::Status;

use super::watch::{Closed, Event, Watch};
use super::{Client, method};

/// The delay before a holder watches its key again after a rejection.
const REWATCH_DELAY: Duration = Duration::from_secs(1);

/// The range of the contenders' keys.
pub(crate) fn range(name: &[u8]) -> (Bytes, Bytes) {
    // '0' follows '/'.
    ([name, b"/"].concat().into(), [name, b"0"].concat().into())
}

/// One contender.
pub(crate) struct Contender {
    pub(crate) client: Client,
    pub(crate) key: Bytes,
    name: Bytes,
    lease: i64,
    /// The revision that created the key.
    created: i64,
    /// The revision at which the key was last seen.
    pub(crate) revision: i64,
}

/// A contender's place in the queue.
enum Position {
    First,
    Behind(Bytes),
    Deleted,
}

impl Contender {
    pub(crate) fn new(client: Client, name: Bytes, lease: i64) -> Self {
        Self {
            client,
            key: [&name, format!("/{lease:x}").as_bytes()].concat().into(),
            name,
            lease,
            created: 0,
            revision: 0,
        }
    }

    /// Joins the queue and waits to be first. Returns false if the key is deleted meanwhile.
    pub(crate) async fn acquire(&mut self, value: Bytes) -> Result<bool, Closed> {
        if self.enqueue(value).await? {
            return Ok(true);
        }
        loop {
            let ahead = match self.position().await? {
                Position::First => return Ok(true),
                Position::Deleted => return Ok(false),
                Position::Behind(key) => key,
            };
            tokio::select! {
                outcome = self.deletion(ahead) => outcome?,
                outcome = self.deletion(self.key.clone()) => outcome?,
            };
        }
    }

    /// Returns once the key is deleted. Errors do not end the wait, because they do not end the lease.
    pub(crate) async fn deleted(&mut self) {
        loop {
            match self.deletion(self.key.clone()).await {
                Ok(true) => return,
                Ok(false) => {}
                Err(_) => sleep(REWATCH_DELAY).await,
            }
            if let Ok(Position::Deleted) = self.position().await {
                return;
            }
        }
    }

    /// Creates the key unless an earlier attempt did. Returns whether it is the only one.
    async fn enqueue(&mut self, value: Bytes) -> Result<bool, Status> {
        let put = Request::RequestPut(pb::PutRequest {
            key: self.key.clone(),
            value,
            lease: self.lease,
            ..Default::default()
        });
        let own = Request::RequestRange(pb::RangeRequest {
            key: self.key.clone(),
            ..Default::default()
        });
        let (key, range_end) = range(&self.name);
        let count = Request::RequestRange(pb::RangeRequest {
            key,
            range_end,
            count_only: true,
            ..Default::default()
        });
        let (_, ranges) = self
            .if_unchanged([put, own.clone(), count.clone()], [own, count])
            .await?;
        let own = ranges.first().and_then(|own| own.kvs.first());
        self.created = own.map_or(self.revision, |kv| kv.create_revision);
        Ok(ranges.last().is_some_and(|all| all.count == 1))
    }

    async fn position(&mut self) -> Result<Position, Status> {
        let (key, range_end) = range(&self.name);
        let ahead = Request::RequestRange(pb::RangeRequest {
            key,
            range_end,
            limit: 1,
            sort_target: SortTarget::Create.into(),
            sort_order: SortOrder::Descend.into(),
            max_create_revision: self.created - 1,
            ..Default::default()
        });
        let (exists, mut ranges) = self.if_unchanged([ahead], []).await?;
        Ok(match ranges.pop().and_then(|mut ahead| ahead.kvs.pop()) {
            _ if !exists => Position::Deleted,
            Some(kv) => Position::Behind(kv.key),
            None => Position::First,
        })
    }

    /// Runs a transaction that compares the key's create revision. Returns its outcome and its range responses.
    async fn if_unchanged(
        &mut self,
        success: impl IntoIterator<Item = Request>,
        failure: impl IntoIterator<Item = Request>,
    ) -> Result<(bool, Vec<pb::RangeResponse>), Status> {
        let op = |request| pb::RequestOp {
            request: Some(request),
        };
        let request = pb::TxnRequest {
            compare: vec![pb::Compare {
                result: CompareResult::Equal.into(),
                target: CompareTarget::Create.into(),
                key: self.key.clone(),
                target_union: Some(TargetUnion::CreateRevision(self.created)),
                ..Default::default()
            }],
            success: success.into_iter().map(op).collect(),
            failure: failure.into_iter().map(op).collect(),
        };
        let (client, unlogged) = (&mut self.client, &mut io::sink());
        let reply = client
            .unary_with_retry(&method::TXN, request, unlogged)
            .await?;
        self.revision = reply.header.map_or(0, |header| header.revision);
        let ranges = reply
            .responses
            .into_iter()
            .filter_map(|op| match op.response {
                Some(Response::ResponseRange(range)) => Some(range),
                _ => None,
            });
        Ok((reply.succeeded, ranges.collect()))
    }

    /// Waits until `key` is deleted after the last read. Returns false if that history has been compacted.
    async fn deletion(&self, key: Bytes) -> Result<bool, Closed> {
        let create = pb::WatchCreateRequest {
            key,
            start_revision: self.revision + 1,
            filters: vec![FilterType::Noput.into()],
            ..Default::default()
        };
        let mut watch = Watch::new(self.client.clone(), create);
        loop {
            match watch.next().await {
                Event::Response(response) if !response.events.is_empty() => return Ok(true),
                Event::Response(response) if response.canceled => return Ok(false),
                Event::Response(_) => {}
                Event::Closed(why) => return Err(why),
            }
        }
    }
}
