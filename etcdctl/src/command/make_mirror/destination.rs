//! Writes to the destination of a mirror, through any failover.
//!
//! A write that was abandoned at a hung or partitioned member may still be applied when that member returns, after newer
//! writes. Each transaction therefore requires that its keys were not modified since the last acknowledged one. A deleted
//! key has no revision to compare, so such a late put can still restore a key that the mirror has deleted since.

use std::io::Write;

use proto::etcdserverpb as pb;
use proto::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use proto::etcdserverpb::request_op::Request;
use tonic::{Code, Status};

use crate::client::{Client, method};

pub(super) struct Destination {
    client: Client,
    /// The revision of the last response.
    revision: i64,
    /// False for a user who may only write, because a comparison is a read.
    may_compare: bool,
}

impl Destination {
    pub(super) fn new(client: Client) -> Self {
        Self {
            client,
            revision: 0,
            may_compare: true,
        }
    }

    /// Applies puts and deletes in one transaction.
    pub(super) async fn write(
        &mut self,
        changes: Vec<Request>,
        stderr: &mut (dyn Write + Send),
    ) -> Result<(), Status> {
        let mut compares = self.may_compare;
        loop {
            let guarded = changes.iter().filter(|_| compares);
            let ops = changes.iter().cloned().map(Some);
            let request = pb::TxnRequest {
                compare: guarded.filter_map(|change| self.guard(change)).collect(),
                success: ops.map(|request| pb::RequestOp { request }).collect(),
                failure: Vec::new(),
            };
            let reply = self.client.unary_with_retry(&method::TXN, request, stderr);
            match reply.await {
                Ok(reply) => {
                    self.revision = reply.header.map_or(0, |header| header.revision);
                    if reply.succeeded {
                        return Ok(());
                    }
                }
                // The comparisons may be what exceeds a permission or the size limit.
                Err(why) if compares => {
                    compares = false;
                    self.may_compare = why.code() != Code::PermissionDenied;
                }
                Err(why) => return Err(why),
            }
        }
    }

    fn guard(&self, change: &Request) -> Option<pb::Compare> {
        let key = match change {
            Request::RequestPut(put) => &put.key,
            Request::RequestDeleteRange(delete) => &delete.key,
            _ => return None,
        };
        Some(pb::Compare {
            result: CompareResult::Less.into(),
            target: CompareTarget::Mod.into(),
            key: key.clone(),
            target_union: Some(TargetUnion::ModRevision(self.revision + 1)),
            ..Default::default()
        })
    }
}
