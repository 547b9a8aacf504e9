//! What a command may read and write, whichever branches it takes.

use std::ops::Range;

use bytes::Bytes;
use proto::etcdserverpb as pb;
use proto::etcdserverpb::request_op::Request;

use crate::command::Command;

/// The operations in all branches of a command.
#[derive(Default)]
pub(super) struct Operations<'a> {
    pub(super) compares: Vec<&'a pb::Compare>,
    pub(super) puts: Vec<&'a pb::PutRequest>,
    pub(super) deletes: Vec<&'a pb::DeleteRangeRequest>,
    /// Whether the outcome depends on other keys, on leases or on revisions.
    pub(super) is_conditional: bool,
}

impl<'a> Operations<'a> {
    pub(super) fn of(command: &'a Command) -> Self {
        let mut found = Self::default();
        match command {
            Command::Put(put) => found.add_put(put),
            Command::DeleteRange(delete) => found.deletes.push(delete),
            Command::Txn(txn) => found.add_txn(txn),
            _ => found.is_conditional = true,
        }
        found
    }

    fn add_put(&mut self, put: &'a pb::PutRequest) {
        self.is_conditional |= put.ignore_value || put.ignore_lease || put.lease != 0;
        self.puts.push(put);
    }

    fn add_txn(&mut self, txn: &'a pb::TxnRequest) {
        self.is_conditional |= !txn.compare.is_empty();
        self.compares.extend(&txn.compare);
        for operation in txn.success.iter().chain(&txn.failure) {
            match &operation.request {
                Some(Request::RequestPut(put)) => self.add_put(put),
                Some(Request::RequestDeleteRange(delete)) => self.deletes.push(delete),
                Some(Request::RequestTxn(txn)) => self.add_txn(txn),
                Some(Request::RequestRange(range)) => self.is_conditional |= range.revision != 0,
                None => {}
            }
        }
    }
}

/// If a command has lost only parts of values, returns it with `placeholder` at the start of each of them.
pub(super) fn patch(data: &Bytes, lost: &[Range<usize>], placeholder: &[u8]) -> Option<Bytes> {
    let (_, command) = Command::decode(data).ok()?;
    let puts = Operations::of(&command).puts;
    // Decoded values are slices of the entry.
    let span = |put: &&pb::PutRequest| {
        let start = put
            .value
            .as_ptr()
            .addr()
            .checked_sub(data.as_ptr().addr())?;
        Some(start..start + put.value.len())
    };
    let mut patched = data.to_vec();
    for lost in lost {
        let mut values = puts.iter().filter_map(span);
        let value = values.find(|value| value.start <= lost.start && lost.end <= value.end)?;
        patched
            .get_mut(value)?
            .get_mut(..placeholder.len())?
            .copy_from_slice(placeholder);
    }
    Some(patched.into())
}
