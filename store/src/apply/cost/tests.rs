use std::sync::Arc;

use super::*;
use crate::apply::Meta;
use crate::backend::MemoryBackend;
use crate::mvcc::{Options, PutOptions, Store};

fn delete(range_end: &'static str, prev_kv: bool) -> pb::DeleteRangeRequest {
    pb::DeleteRangeRequest {
        key: "k".into(),
        range_end: range_end.into(),
        prev_kv,
    }
}

fn txn(delete: pb::DeleteRangeRequest) -> Command {
    let request = Some(Request::RequestDeleteRange(delete));
    Command::Txn(pb::TxnRequest {
        failure: vec![pb::RequestOp { request }],
        ..Default::default()
    })
}

#[test]
fn only_commands_of_single_keys_are_bounded() {
    for (command, expected) in [
        (Command::Put(Default::default()), true),
        (Command::DeleteRange(delete("", true)), true),
        (txn(delete("", true)), true),
        (Command::DeleteRange(delete("l", false)), false),
        (txn(delete("l", false)), false),
        (Command::LeaseRevoke(Default::default()), false),
    ] {
        assert_eq!(is_bounded(&command.encode(1)), expected, "{command:?}");
    }
}

#[test]
fn large_previous_pairs_are_not_read_for_nobody() {
    let mut store = Store::open(Arc::new(MemoryBackend::new()), Options::default()).unwrap();
    let mut write = store.begin();
    write
        .put(
            "k2".into(),
            vec![0; 2 << 20].into(),
            0,
            PutOptions::default(),
        )
        .unwrap();
    write.commit();
    let state = Meta::default().restore(store).unwrap();
    for command in [Command::DeleteRange, txn] {
        let trimmed = |end| without_reply(&state, &Caller::default(), command(delete(end, true)));
        assert_eq!(trimmed("l"), command(delete("l", false)));
        assert_eq!(trimmed("k1"), command(delete("k1", true)));
    }
}

#[test]
fn a_branch_that_is_not_taken_needs_no_memory() {
    let store = Store::open(Arc::new(MemoryBackend::new()), Options::default()).unwrap();
    let state = Meta::default().restore(store).unwrap();
    let command = txn(delete("l", true));
    assert_eq!(reply_reads(&command).len(), 1);
    assert!(expected_reply_reads(&state, &command).is_empty());
}

#[test]
fn a_put_counts_for_each_read_of_its_key() {
    let op = |request| pb::RequestOp {
        request: Some(request),
    };
    let read = |key: &'static str, end: &'static str| {
        op(Request::RequestRange(pb::RangeRequest {
            key: key.into(),
            range_end: end.into(),
            ..Default::default()
        }))
    };
    let put = op(Request::RequestPut(pb::PutRequest {
        key: "b".into(),
        value: vec![0; 1 << 20].into(),
        ..Default::default()
    }));
    let reads = [("b", ""), ("a", "c"), ("a", "\0"), ("a", "b"), ("c", "")];
    let mut success = vec![put];
    success.extend(reads.map(|(key, end)| read(key, end)));
    let command = Command::Txn(pb::TxnRequest {
        success,
        ..Default::default()
    });
    assert_eq!(own_put_bytes(&command, &reply_reads(&command)) >> 20, 3);
}
