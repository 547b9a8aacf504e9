//! Tells commands of a fixed cost from those whose cost grows with the store.

use bytes::Bytes;
use proto::etcdserverpb as pb;
use proto::etcdserverpb::request_op::Request;

use super::{State, permit};
use crate::auth::Caller;
use crate::command::Command;
use crate::mvcc::RangeQuery;

/// The most compares and operations of a transaction that counts as bounded.
const BOUNDED_OPS_MAX: usize = 16;

/// Whether an encoded command touches only a few keys, whatever the store holds.
pub(super) fn is_bounded(data: &Bytes) -> bool {
    if matches!(Command::kind_name(data), "Put" | "LeaseGrant") {
        return true;
    }
    match Command::decode(data) {
        Ok((_, Command::DeleteRange(delete))) => delete.range_end.is_empty(),
        Ok((_, Command::Txn(txn))) => is_bounded_txn(&txn),
        _ => false,
    }
}

fn is_bounded_txn(txn: &pb::TxnRequest) -> bool {
    let has_one_key = |op: &pb::RequestOp| match &op.request {
        Some(Request::RequestRange(range)) => range.range_end.is_empty(),
        Some(Request::RequestDeleteRange(delete)) => delete.range_end.is_empty(),
        Some(Request::RequestPut(_)) | None => true,
        Some(Request::RequestTxn(_)) => false,
    };
    txn.compare.len() + txn.success.len() + txn.failure.len() <= BOUNDED_OPS_MAX
        && txn
            .compare
            .iter()
            .all(|compare| compare.range_end.is_empty())
        && txn.success.iter().chain(&txn.failure).all(has_one_key)
}

/// As [`reply_reads`], but only for the branch that a transaction would take now, if that is quickly known.
pub(crate) fn expected_reply_reads(state: &State, command: &Command) -> Vec<RangeQuery> {
    let Command::Txn(txn) = command else {
        return reply_reads(command);
    };
    if txn
        .compare
        .iter()
        .any(|compare| !compare.range_end.is_empty())
    {
        return reply_reads(command);
    }
    let holds = |compare| super::txn::holds(&state.store, compare).unwrap_or(false);
    let branch = if txn.compare.iter().all(holds) {
        &txn.success
    } else {
        &txn.failure
    };
    let mut reads = Vec::new();
    add_branch_reads(branch, &mut reads);
    reads
}

/// The reads for a command's reply, in all branches; none if they are few single keys.
pub(crate) fn reply_reads(command: &Command) -> Vec<RangeQuery> {
    let mut reads = Vec::new();
    match command {
        Command::DeleteRange(delete) if delete.prev_kv && !delete.range_end.is_empty() => {
            reads.push(query(&delete.key, &delete.range_end));
        }
        Command::Txn(txn) if !is_bounded_txn(txn) => add_reply_reads(txn, &mut reads),
        _ => {}
    }
    reads
}

fn add_reply_reads(txn: &pb::TxnRequest, reads: &mut Vec<RangeQuery>) {
    add_branch_reads(&txn.success, reads);
    add_branch_reads(&txn.failure, reads);
}

fn add_branch_reads(branch: &[pb::RequestOp], reads: &mut Vec<RangeQuery>) {
    for op in branch {
        match &op.request {
            Some(Request::RequestRange(range)) => reads.push(range.into()),
            Some(Request::RequestPut(put)) if put.prev_kv => {
                reads.push(query(&put.key, &Bytes::new()))
            }
            Some(Request::RequestDeleteRange(delete)) if delete.prev_kv => {
                reads.push(query(&delete.key, &delete.range_end));
            }
            Some(Request::RequestTxn(txn)) => add_reply_reads(txn, reads),
            _ => {}
        }
    }
}

/// The bytes that reads return of their own transaction's puts, which no measurement of the store shows.
pub(crate) fn own_put_bytes(command: &Command, reads: &[RangeQuery]) -> usize {
    match command {
        Command::Txn(txn) => own_put_bytes_of(txn, reads),
        _ => 0,
    }
}

fn own_put_bytes_of(txn: &pb::TxnRequest, reads: &[RangeQuery]) -> usize {
    let covers = |read: &RangeQuery, key: &Bytes| match read.range_end.as_ref() {
        [] => *key == read.key,
        end => *key >= read.key && (end == [0] || key.as_ref() < end),
    };
    let ops = txn.success.iter().chain(&txn.failure);
    let bytes = ops.map(|op| match &op.request {
        Some(Request::RequestPut(put)) => {
            let count = reads.iter().filter(|it| covers(it, &put.key)).count();
            count * (size_of::<proto::mvccpb::KeyValue>() + put.key.len() + put.value.len())
        }
        Some(Request::RequestTxn(txn)) => own_put_bytes_of(txn, reads),
        _ => 0,
    });
    bytes.sum()
}

fn query(key: &Bytes, range_end: &Bytes) -> RangeQuery {
    RangeQuery {
        key: key.clone(),
        range_end: range_end.clone(),
        ..RangeQuery::default()
    }
}

/// Removes the large reads from a command whose reply nobody waits for: at other members, and in a replay. It changes
/// the state, or fails, as it would have.
pub(super) fn without_reply(state: &State, caller: &Caller, mut command: Command) -> Command {
    // Previous pairs need the permission to read.
    if state.store.are_brief(&reply_reads(&command))
        || permit::check(state, caller, &command).is_err()
    {
        return command;
    }
    match &mut command {
        Command::DeleteRange(delete) => delete.prev_kv = false,
        Command::Txn(txn) => remove_reply_reads(txn),
        _ => {}
    }
    command
}

fn remove_reply_reads(txn: &mut pb::TxnRequest) {
    for op in txn.success.iter_mut().chain(&mut txn.failure) {
        match &mut op.request {
            // Its revision can still fail the transaction.
            Some(Request::RequestRange(range)) => range.count_only = true,
            Some(Request::RequestPut(put)) => put.prev_kv = false,
            Some(Request::RequestDeleteRange(delete)) => delete.prev_kv = false,
            Some(Request::RequestTxn(txn)) => remove_reply_reads(txn),
            None => {}
        }
    }
}

#[cfg(test)]
mod tests;
