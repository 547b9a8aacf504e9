//! Tells commands of a fixed cost from those whose cost grows with the store.

use bytes::Bytes;
use proto::etcdserverpb as pb;
use proto::etcdserverpb::request_op::Request;

use crate::command::Command;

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
