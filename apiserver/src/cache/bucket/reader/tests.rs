use api::schema::Gvk;
use futures::FutureExt as _;
use serde_json::json;

use super::*;
use crate::cache::bucket::block::BLOCK_EVENTS;
use crate::cache::{Bucket, Entry, FieldValue, ObjectShape};

fn entry(key: &str, revision: i64) -> Entry {
    let object = json!({"metadata": {"name": "ca"}, "data": {"a": "b".repeat(8000)}});
    let shape = ObjectShape::of(&Gvk::new("", "v1", "ConfigMap"));
    Entry::new(key, revision, Ok(object), &shape)
}

/// A bucket whose first 200 events are compressed. Every hundredth is of `rare/ca`.
fn compressed() -> Arc<Bucket> {
    let bucket = Arc::new(Bucket::default());
    for revision in 1..=300 {
        let key = if revision % 100 == 0 {
            "rare/ca"
        } else {
            "busy/ca"
        };
        bucket.put(entry(key, revision));
    }
    bucket
}

#[test]
fn lagging_watchers_share_decompressed_events_until_they_have_caught_up() {
    let bucket = compressed();
    let mut slow = bucket.follow(0).unwrap();
    let mut fast = bucket.follow(0).unwrap();
    slow.take(BLOCK_EVENTS).unwrap();
    fast.take(BLOCK_EVENTS).unwrap();
    let passed = Arc::downgrade(&fast.take(BLOCK_EVENTS).unwrap()[0]);
    fast.take(BLOCK_EVENTS).unwrap();
    assert_eq!(Arc::as_ptr(&slow.take(1).unwrap()[0]), passed.as_ptr());
    for cursor in [&mut slow, &mut fast] {
        while !cursor.take(BLOCK_EVENTS).unwrap().is_empty() {}
    }
    assert!(passed.upgrade().is_none());
}

#[test]
fn the_watcher_of_a_key_ignores_its_name_in_other_namespaces() {
    let bucket = compressed();
    let mut cursor = bucket.follow(0).unwrap();
    cursor.narrow(FieldValue::key("rare/ca"));
    let revisions: Vec<i64> = cursor
        .take(9)
        .unwrap()
        .iter()
        .map(|it| it.revision)
        .collect();
    assert_eq!(revisions, [100, 200, 300]);
    bucket.put(entry("busy/ca", 301));
    assert!(cursor.more().now_or_never().is_none());
    bucket.remove("rare/ca", 302);
    assert!(cursor.more().now_or_never().is_some());
}
