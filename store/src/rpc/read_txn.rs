//! Executes large transactions that only read, concurrently with writes.
//!
//! All compares and ranges read one revision, in the steps of [`super::range`]. The compares come first, so that the
//! memory of just the chosen branches is reserved.

use futures::FutureExt as _;
use futures::future::BoxFuture;
use proto::etcdserverpb as pb;
use proto::etcdserverpb::request_op::Request;
use proto::etcdserverpb::response_op::Response;
use tokio::task::yield_now;
use tonic::Status;

use super::memory_budget::{MemoryBudget, MemoryPermit};
use super::range::{self, pinned};
use crate::apply::{Shared, compare_step, compared, permit, range_response};
use crate::auth::Caller;
use crate::mvcc::{RangeQuery, Store};

/// Whether no branch writes, at any depth.
pub(super) fn only_reads(txn: &pb::TxnRequest) -> bool {
    txn.success
        .iter()
        .chain(&txn.failure)
        .all(|op| match &op.request {
            Some(Request::RequestRange(_)) => true,
            Some(Request::RequestTxn(txn)) => only_reads(txn),
            _ => false,
        })
}

/// Whether a transaction that only reads is small enough for one hold of the state lock.
pub(super) fn is_brief(store: &Store, txn: &pb::TxnRequest) -> bool {
    let mut reads = Vec::new();
    add_reads(txn, &mut reads);
    store.are_brief(&reads)
}

fn add_reads(txn: &pb::TxnRequest, reads: &mut Vec<RangeQuery>) {
    reads.extend(txn.compare.iter().map(compared));
    for op in txn.success.iter().chain(&txn.failure) {
        match &op.request {
            Some(Request::RequestRange(range)) => reads.push(range.into()),
            Some(Request::RequestTxn(txn)) => add_reads(txn, reads),
            _ => {}
        }
    }
}

/// Executes a transaction that only reads. Its header has only the revision.
pub(super) async fn read(
    state: &Shared,
    caller: &Caller,
    txn: &pb::TxnRequest,
    budget: &MemoryBudget,
) -> Result<(pb::TxnResponse, Option<MemoryPermit>), Status> {
    let attempt = |revision| async move {
        permit::txn(&state.read(), caller, txn)?;
        let mut queries = Vec::new();
        let mut response = plan(state, txn, revision, &mut queries).await?;
        let held = range::reserve(state, &queries, 0, budget).await?;
        for (query, slot) in queries.iter().zip(ranges(&mut response)) {
            *slot = range_response(range::read_in_steps(state, query).await?, revision);
            yield_now().await;
        }
        response.header.get_or_insert_default().revision = revision;
        Ok((response, held))
    };
    range::at_one_revision(state, caller, attempt).await
}

/// Chooses the branches. Returns the response with empty ranges, and adds their queries in order.
fn plan<'a>(
    state: &'a Shared,
    txn: &'a pb::TxnRequest,
    revision: i64,
    queries: &'a mut Vec<RangeQuery>,
) -> BoxFuture<'a, Result<pb::TxnResponse, Status>> {
    async move {
        let succeeded = all_hold(state, &txn.compare, revision).await?;
        let branch = if succeeded {
            &txn.success
        } else {
            &txn.failure
        };
        let mut responses = Vec::with_capacity(branch.len());
        for op in branch {
            let response = match &op.request {
                Some(Request::RequestRange(range)) => {
                    state
                        .read()
                        .store
                        .check_revision(range.revision, revision)?;
                    queries.push(pinned(range.into(), revision));
                    Response::ResponseRange(pb::RangeResponse::default())
                }
                Some(Request::RequestTxn(txn)) => {
                    Response::ResponseTxn(plan(state, txn, revision, queries).await?)
                }
                _ => unreachable!("the transaction only reads"),
            };
            responses.push(pb::ResponseOp {
                response: Some(response),
            });
        }
        Ok(pb::TxnResponse {
            header: Some(pb::ResponseHeader::default()),
            succeeded,
            responses,
        })
    }
    .boxed()
}

async fn all_hold(state: &Shared, compares: &[pb::Compare], revision: i64) -> Result<bool, Status> {
    for compare in compares {
        let mut rest = pinned(compared(compare), revision);
        let mut holds = None;
        while holds.is_none() {
            holds = compare_step(&state.read().store, compare, &mut rest)?;
            yield_now().await;
        }
        if holds == Some(false) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// The range responses at any depth, in order.
pub(super) fn ranges(txn: &mut pb::TxnResponse) -> Vec<&mut pb::RangeResponse> {
    let mut found = Vec::new();
    for op in &mut txn.responses {
        match &mut op.response {
            Some(Response::ResponseRange(range)) => found.push(range),
            Some(Response::ResponseTxn(txn)) => found.extend(ranges(txn)),
            _ => {}
        }
    }
    found
}

#[cfg(test)]
mod tests;
