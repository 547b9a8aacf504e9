use std::pin::pin;
use std::task::Poll;
use std::time::Duration;

use proto::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use proto::etcdserverpb::range_request::{SortOrder, SortTarget};

use super::*;
use crate::apply::execute_readonly;
use crate::rpc::range::tests::{filled, new_budget, put};

/// Reads all keys in three orders, if none was written after `revision`.
fn scans(revision: i64) -> pb::TxnRequest {
    let scan = |target: SortTarget| pb::RequestOp {
        request: Some(Request::RequestRange(pb::RangeRequest {
            key: "k".into(),
            range_end: "l".into(),
            sort_order: SortOrder::Descend.into(),
            sort_target: target.into(),
            ..Default::default()
        })),
    };
    pb::TxnRequest {
        compare: vec![pb::Compare {
            key: "k".into(),
            range_end: "l".into(),
            target: CompareTarget::Mod.into(),
            result: CompareResult::Less.into(),
            target_union: Some(TargetUnion::ModRevision(revision + 1)),
        }],
        success: [SortTarget::Key, SortTarget::Value, SortTarget::Mod]
            .map(scan)
            .into(),
        failure: Vec::new(),
    }
}

/// Executes a transaction, and calls `between` with the number of each pause.
async fn interrupted(
    state: &Shared,
    txn: &pb::TxnRequest,
    mut between: impl FnMut(&mut Store, usize),
) -> pb::TxnResponse {
    let caller = Caller::default();
    let budget = new_budget();
    let mut reading = pin!(read(state, &caller, txn, &budget));
    let mut pauses = 0;
    loop {
        if let Poll::Ready(outcome) = futures::poll!(&mut reading) {
            return outcome.unwrap().0;
        }
        between(&mut state.try_write().unwrap().store, pauses);
        pauses += 1;
    }
}

#[tokio::test]
async fn writes_between_the_steps_are_not_seen() {
    let state = filled(4_000);
    let before = state.read().store.revision();
    let txn = scans(before);
    assert!(!is_brief(&state.read().store, &txn));
    let expected = execute_readonly(&state.read(), &txn).unwrap();
    let write = |store: &mut Store, pause| put(store, format!("k9{pause}"), String::new());
    let response = interrupted(&state, &txn, write).await;
    assert!(response.succeeded && response == expected);
    assert!(state.read().store.revision() > before + 12);
}

#[tokio::test]
async fn a_transaction_that_a_compaction_overtakes_begins_again() {
    let state = filled(4_000);
    let txn = scans(1 << 40);
    let compact = |store: &mut Store, pause| {
        if pause == 10 {
            put(store, "k9".to_owned(), String::new());
            store.compact(store.revision()).unwrap();
            while !store.compact_step(1_000) {}
        }
    };
    let response = interrupted(&state, &txn, compact).await;
    assert!(state.read().store.compact_revision() > 0);
    assert!(response == execute_readonly(&state.read(), &txn).unwrap());
}

#[tokio::test]
async fn the_ranges_of_a_transaction_are_charged_together() {
    let state = filled(4_000);
    let caller = Caller::default();
    let budget = MemoryBudget::new(4 << 20, Duration::ZERO);
    let txn = scans(1 << 40);
    let first = read(&state, &caller, &txn, &budget).await.unwrap();
    let second = read(&state, &caller, &txn, &budget).await;
    assert_eq!(
        second.err().unwrap().message(),
        "etcdserver: too many requests"
    );
    drop(first);
    assert!(read(&state, &caller, &txn, &budget).await.is_ok());
}
