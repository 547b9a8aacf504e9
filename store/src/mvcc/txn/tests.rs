use std::sync::Arc;

use super::*;
use crate::backend::MemoryBackend;
use crate::mvcc::Options;

const KEYS: usize = LISTED_MAX + 1_000;

/// A store at revision 2, which packs records early.
fn filled() -> Store {
    let options = Options {
        inline_bytes_max: 4_096,
        ..Options::default()
    };
    let mut store = Store::open(Arc::new(MemoryBackend::new()), options).unwrap();
    let mut txn = store.begin();
    for number in 0..KEYS {
        txn.put(
            format!("k{number:05}").into(),
            "v".into(),
            0,
            PutOptions::default(),
        )
        .unwrap();
    }
    txn.commit();
    store
}

#[test]
fn the_history_has_the_events_that_a_large_deletion_omits() {
    let mut plain = filled();
    let mut txn = plain.begin();
    txn.delete_range(b"k", b"l", false).unwrap();
    let expected = txn.commit().events;
    assert_eq!(expected.len(), KEYS);

    let mut store = filled();
    let mut txn = store.begin().abridged();
    txn.delete_range(b"k", b"l", false).unwrap();
    let events = txn.commit().events;
    assert_eq!((events.len(), omitted(&events)), (LISTED_MAX + 1, 1_000));
    // From memory, and then from the checkpoint.
    for _ in 0..2 {
        let (step, next) = store
            .events_step(Revision::first_of(3), 3, b"k", b"l", 1)
            .unwrap();
        assert_eq!((next.main, next.sub), (3, step.len() as i64));
        assert!(store.events_since(3, 3, b"k", b"l", 1).unwrap().events == expected);
        let done = store.begin_checkpoint(Vec::new()).run().unwrap();
        store.finish_checkpoint(done);
    }
}

#[test]
fn a_large_deletion_is_rolled_back_although_its_records_are_packed() {
    let mut store = filled();
    let before = store.live_bytes();
    store
        .begin()
        .abridged()
        .delete_range(b"k", b"l", false)
        .unwrap();
    store.recents.check();
    assert_eq!(
        (store.revision(), store.key_count(), store.live_bytes()),
        (2, KEYS, before)
    );
    assert_eq!(
        store
            .events_since(2, 3, b"k", b"l", 1)
            .unwrap()
            .events
            .len(),
        KEYS
    );
}
