//! Writes to the destination of a mirror, through any failover.
//!
//! A write that was abandoned at a hung or partitioned member may still be applied when that member returns, after newer
//! writes. Its own keys cannot guard it, since a deleted key looks like one that was never written. So each transaction
//! requires that a *witness*, some key that exists, still has its revision. After an attempt was abandoned, the witness is
//! written again with its own value, which fails that attempt for ever. A write without a witness is never repeated.

use std::collections::VecDeque;
use std::io::Write;

use bytes::Bytes;
use proto::etcdserverpb as pb;
use proto::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use proto::etcdserverpb::request_op::Request;
use tonic::{Code, Status};

use crate::client::{Client, Doubt, method};
use crate::command::get::span;

/// How many witnesses are kept, so that a deletion rarely leaves none.
const WITNESSES_MAX: usize = 64;

pub(super) struct Destination {
    client: Client,
    /// The prefix of the mirrored keys.
    prefix: Vec<u8>,
    /// Keys that were last known to exist, the newest last.
    witnesses: VecDeque<Witness>,
    /// False for a user who may only write, because a comparison is a read.
    may_read: bool,
}

#[derive(Clone)]
struct Witness {
    key: Bytes,
    revision: i64,
}

impl Destination {
    pub(super) fn new(client: Client, prefix: Vec<u8>) -> Self {
        Self {
            client,
            prefix,
            witnesses: VecDeque::new(),
            may_read: true,
        }
    }

    /// Applies puts and deletes in one transaction.
    pub(super) async fn write(
        &mut self,
        changes: Vec<Request>,
        stderr: &mut (dyn Write + Send),
    ) -> Result<(), Status> {
        while let Some(witness) = self.witness(stderr).await? {
            let request = transaction(Some(&witness), &changes);
            let mut doubt = Doubt::repeating();
            let sent = self.client.write(&method::TXN, request, &mut doubt, stderr);
            let reply = sent.await;
            if doubt.has_abandoned {
                self.fence(&witness, stderr).await?;
                self.witnesses.pop_back();
            }
            match reply {
                Ok(reply) if reply.succeeded => {
                    self.note(&changes, &reply);
                    return Ok(());
                }
                // An abandoned attempt, or another client, has changed the witness.
                Ok(_) => self.witnesses.retain(|known| known.key != witness.key),
                // The comparison may be what exceeds a permission or the size limit.
                Err(why) => {
                    self.may_read = why.code() != Code::PermissionDenied;
                    break;
                }
            }
        }
        let (request, mut doubt) = (transaction(None, &changes), Doubt::default());
        let sent = self.client.write(&method::TXN, request, &mut doubt, stderr);
        let reply = sent.await?;
        self.note(&changes, &reply);
        Ok(())
    }

    /// The newest witness. There is none while the destination has no key with the prefix.
    async fn witness(
        &mut self,
        stderr: &mut (dyn Write + Send),
    ) -> Result<Option<Witness>, Status> {
        if self.may_read && self.witnesses.is_empty() {
            let (key, range_end) = span(&self.prefix, None, true, false);
            let request = pb::RangeRequest {
                key,
                range_end,
                limit: WITNESSES_MAX as i64,
                keys_only: true,
                ..Default::default()
            };
            let reply = self
                .client
                .unary_with_retry(&method::RANGE, request, stderr);
            match reply.await {
                Ok(reply) => self
                    .witnesses
                    .extend(reply.kvs.into_iter().map(|kv| Witness {
                        key: kv.key,
                        revision: kv.mod_revision,
                    })),
                Err(why) if why.code() == Code::PermissionDenied => self.may_read = false,
                Err(why) => return Err(why),
            }
        }
        Ok(self.witnesses.back().filter(|_| self.may_read).cloned())
    }

    /// Changes the witness's revision, unless something else has. It takes effect at most once, however often it is sent.
    async fn fence(
        &mut self,
        witness: &Witness,
        stderr: &mut (dyn Write + Send),
    ) -> Result<(), Status> {
        let rewrite = Request::RequestPut(pb::PutRequest {
            key: witness.key.clone(),
            ignore_value: true,
            ignore_lease: true,
            ..Default::default()
        });
        let request = transaction(Some(witness), &[rewrite]);
        let reply = self.client.unary_with_retry(&method::TXN, request, stderr);
        reply.await.map(drop)
    }

    /// Updates the witnesses after a write.
    fn note(&mut self, changes: &[Request], reply: &pb::TxnResponse) {
        let revision = reply.header.map_or(0, |header| header.revision);
        for change in changes {
            match change {
                Request::RequestPut(put) => {
                    let key = put.key.clone();
                    self.witnesses.retain(|known| known.key != key);
                    self.witnesses.push_back(Witness { key, revision });
                }
                Request::RequestDeleteRange(delete) => {
                    self.witnesses.retain(|known| known.key != delete.key);
                }
                _ => {}
            }
            if self.witnesses.len() > WITNESSES_MAX {
                self.witnesses.pop_front();
            }
        }
    }
}

fn transaction(witness: Option<&Witness>, changes: &[Request]) -> pb::TxnRequest {
    let guard = witness.map(|witness| pb::Compare {
        result: CompareResult::Equal.into(),
        target: CompareTarget::Mod.into(),
        key: witness.key.clone(),
        target_union: Some(TargetUnion::ModRevision(witness.revision)),
        ..Default::default()
    });
    let ops = changes.iter().cloned().map(Some);
    pb::TxnRequest {
        compare: guard.into_iter().collect(),
        success: ops.map(|request| pb::RequestOp { request }).collect(),
        failure: Vec::new(),
    }
}
