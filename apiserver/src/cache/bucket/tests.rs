use api::schema::Gvk;
use serde_json::json;

use super::*;
use crate::storage::encoding::Unreadable;

fn entry(key: &str, revision: i64) -> Entry {
    let (namespace, name) = key.split_once('/').unwrap_or(("", key));
    let object = json!({"metadata": {"name": name, "namespace": namespace}});
    Entry::new(
        key,
        revision,
        Ok(object),
        &ObjectShape::of(&Gvk::new("", "v1", "ConfigMap")),
    )
}

fn object(key: &str, revision: i64) -> Object {
    entry(key, revision).into()
}

fn filled() -> Arc<Bucket> {
    let bucket = Arc::new(Bucket::default());
    bucket.reset(
        vec![object("a/x", 3), object("a/y", 5), object("b/x", 4)],
        10,
    );
    bucket
}

fn keys<'a>(entries: impl Iterator<Item = &'a Arc<Entry>>) -> Vec<&'a str> {
    entries.map(|entry| &*entry.key).collect()
}

#[test]
fn interleaved_lists_each_get_their_own_remaining_count() {
    let mut snapshot = filled().snapshot(10);
    for (prefix, start, remaining) in [
        ("", "", 2),
        ("a/", "a/", 1),
        ("a/", "a/x\0", 0),
        ("", "a/x\0", 1),
        ("", "a/x\0", 1),
        ("", "a/y\0", 0),
    ] {
        let page: Vec<Object> = snapshot.range(prefix, start).take(1).cloned().collect();
        assert_eq!(snapshot.count_after(prefix, start, &page), remaining);
    }
}

#[test]
fn a_snapshot_is_immutable() {
    let bucket = filled();
    let before = bucket.snapshot(10);
    bucket.put(entry("a/z", 11));
    bucket.remove("b/x", 12);
    assert_eq!(keys(before.from("", "")), ["a/x", "a/y", "b/x"]);
    assert_eq!(before.revision, 10);
    let after = bucket.snapshot(10);
    assert_eq!(keys(after.from("", "")), ["a/x", "a/y", "a/z"]);
    assert_eq!(after.revision, 12);
    assert_eq!(keys(after.from("a/", "a/y")), ["a/y", "a/z"]);
    assert_eq!(keys(after.from("b/", "")), [""; 0]);
}

#[test]
fn a_snapshot_serves_a_past_revision_only_if_nothing_has_changed() {
    let bucket = filled();
    let at = |cache_revision: i64, revision| bucket.snapshot(cache_revision).backdated(revision);
    // The state before the first list is unknown.
    assert!(at(20, 9).is_none());
    assert_eq!(at(20, 10).unwrap().revision, 10);
    assert!(at(20, 20).is_some());
    // The cache has not reached this revision.
    assert!(at(20, 21).is_none());
    bucket.remove("b/x", 25);
    assert!(at(30, 24).is_none());
    assert_eq!(keys(at(30, 25).unwrap().from("", "")), ["a/x", "a/y"]);
}

#[test]
fn a_cursor_reads_every_event_once() {
    let bucket = filled();
    let snapshot = bucket.snapshot(10);
    let mut cursor = bucket.follow_on(&snapshot);
    let mut later = bucket.follow(10).unwrap();
    assert!(cursor.take(9).unwrap().is_empty());
    bucket.put(entry("a/x", 11));
    bucket.put(entry("c/x", 12));
    bucket.remove("c/x", 13);
    for cursor in [&mut cursor, &mut later] {
        let mut seen = cursor.take(2).unwrap();
        seen.extend(cursor.take(2).unwrap());
        let seen: Vec<_> = seen
            .iter()
            .map(|event| (event.kind, event.revision))
            .collect();
        let expected = [
            (EventKind::Modified, 11),
            (EventKind::Added, 12),
            (EventKind::Deleted, 13),
        ];
        assert_eq!(seen, expected);
        assert!(cursor.take(2).unwrap().is_empty());
    }
    let mut resumed = bucket.follow(12).unwrap();
    let gone = resumed.take(9).unwrap();
    assert_eq!(gone.len(), 1);
    let object = gone[0].object.tree().unwrap();
    assert_eq!(object["metadata"]["resourceVersion"], "13");
}

#[test]
fn large_objects_are_not_kept_for_long() {
    let bucket = filled();
    let mut slow = bucket.follow(10).unwrap();
    let bytes = bytes::Bytes::from(vec![b' '; KEPT_BYTES / 4]);
    let large = |revision| Entry {
        bare: Ok(bytes.clone()),
        ..entry("a/x", revision)
    };
    for revision in 11..=20 {
        bucket.put(large(revision));
    }
    // Not `unwrap_err`, which would print megabytes on failure.
    assert!(slow.take(1).is_err());
    assert!(bucket.follow(15).is_err());
    let all = |from| {
        let mut cursor = bucket.follow(from).unwrap();
        let mut count = 0;
        loop {
            // Each event fills a batch.
            let taken = cursor.take(9).unwrap();
            if taken.is_empty() {
                return count;
            }
            count += taken.len();
        }
    };
    assert_eq!(all(16), 4);
    bucket.remove("a/x", 21);
    bucket.put(entry("a/x", 22));
    assert_eq!(all(18), 4);
}

#[test]
fn a_watch_cannot_start_before_a_relist() {
    let bucket = filled();
    bucket.put(entry("a/x", 12));
    bucket.reset(vec![object("a/x", 12)], 20);
    let too_old = |asked| Expired { asked, oldest: 20 };
    assert_eq!(bucket.follow(15).unwrap_err(), too_old(15));
    assert_eq!(bucket.follow(12).unwrap_err(), too_old(12));
    bucket.follow(20).unwrap();
    // The same holds for a resource that was empty in the list.
    let empty = Arc::new(Bucket::since(20));
    assert_eq!(empty.follow(19).unwrap_err(), too_old(19));
    empty.follow(20).unwrap();
}

/// A client from a server that is further ahead gets no event twice.
#[test]
fn a_cursor_from_a_future_revision_skips_older_events() {
    let bucket = filled();
    let mut cursor = bucket.follow(14).unwrap();
    for revision in 11..=14 {
        bucket.put(entry("a/x", revision));
        assert!(cursor.take(1).unwrap().is_empty());
    }
    bucket.put(entry("a/y", 15));
    bucket.put(entry("a/x", 16));
    let seen = cursor.take(9).unwrap();
    let seen: Vec<_> = seen.iter().map(|event| event.revision).collect();
    assert_eq!(seen, [15, 16]);
    let mut late = bucket.follow(18).unwrap();
    for revision in 17..=19 {
        bucket.put(entry("a/x", revision));
    }
    let seen = late.take(2).unwrap();
    assert_eq!((seen.len(), seen[0].revision), (1, 19));
    assert_eq!(late.reached(0), 19);
}

#[test]
fn another_history_expires_all_cursors() {
    let bucket = filled();
    bucket.put(entry("a/x", 11));
    let mut cursor = bucket.follow(11).unwrap();
    assert!(bucket.holds(&[object("a/x", 11), object("a/y", 5), object("b/x", 4)]));
    assert!(!bucket.holds(&[object("a/x", 3), object("a/y", 5), object("b/x", 4)]));
    assert!(!bucket.holds(&[object("a/x", 11)]));
    bucket.reset(vec![object("a/x", 4)], 5);
    assert!(cursor.take(9).is_err());
    assert_eq!((bucket.len(), bucket.snapshot(5).revision), (1, 5));
    let mut cursor = bucket.follow(5).unwrap();
    bucket.put(entry("a/x", 6));
    assert_eq!(cursor.take(9).unwrap()[0].revision, 6);
}

fn pod(name: &str, node: Option<&str>, revision: i64) -> Entry {
    let object = node.map(|node| json!({"metadata": {"name": name}, "spec": {"nodeName": node}}));
    let shape = ObjectShape::of(&Gvk::new("", "v1", "Pod"));
    let object = object.ok_or_else(|| Unreadable::undecodable("damaged"));
    Entry::new(name, revision, object, &shape)
}

fn on(node: &str) -> FieldValue {
    let shape = ObjectShape::of(&Gvk::new("", "v1", "Pod"));
    FieldValue {
        position: shape.selectable.find("spec.nodeName").unwrap(),
        value: node.into(),
    }
}

#[test]
fn the_index_and_a_narrowed_cursor_agree_with_a_scan() {
    use rand::seq::IndexedRandom as _;
    use rand::{Rng as _, SeedableRng as _};

    let mut random = rand::rngs::StdRng::seed_from_u64(1);
    let (bucket, field) = (filled(), on("n1"));
    let mut narrowed = Vec::new();
    for revision in 11..400 {
        let name = format!("p{}", random.random_range(0..8));
        let node = [Some(""), Some("n1"), Some("n2"), None].choose(&mut random);
        match random.random_ratio(1, 4) {
            true => bucket.remove(&name, revision),
            false => bucket.put(pod(&name, *node.unwrap(), revision)),
        }
        let all = bucket.snapshot(revision);
        let may_match = |it: &&Arc<Entry>| {
            let node = it.fields.get(field.position);
            node.is_none_or(|node| *node == field.value)
        };
        assert_eq!(
            keys(bucket.snapshot_where(revision, &field).from("", "")),
            keys(all.from("", "").filter(may_match))
        );
        // From the past, the present and the future.
        let since = revision + random.random_range(-1..3);
        let mut cursor = bucket.follow(since).unwrap();
        cursor.narrow(field.clone());
        narrowed.push((since, cursor));
    }
    for (since, mut cursor) in narrowed {
        let mut wanted = bucket.follow(since).unwrap().take(1000).unwrap();
        wanted.retain(|event| field.concerns(event));
        if !wanted.is_empty() {
            assert_eq!(cursor.reached(500), since);
        }
        let revisions = |events: &[Arc<Event>]| Vec::from_iter(events.iter().map(|it| it.revision));
        assert_eq!(revisions(&cursor.take(1000).unwrap()), revisions(&wanted));
        assert_eq!(cursor.reached(500), 500);
    }
}

#[test]
fn a_narrowed_cursor_wakes_and_expires_only_for_its_own_events() {
    use futures::FutureExt as _;

    let bucket = filled();
    let narrowed = |node| {
        let mut cursor = bucket.follow(10).unwrap();
        cursor.narrow(on(node));
        cursor
    };
    let (mut idle, mut slow) = (narrowed("n1"), narrowed("n2"));
    bucket.put(pod("p", Some("n2"), 11));
    assert!(slow.more().now_or_never().is_some());
    let mut large = pod("q", Some("n3"), 12);
    large.bare = Ok(vec![b' '; KEPT_BYTES].into());
    bucket.put(large);
    assert!(slow.take(10).is_err());
    assert!(idle.more().now_or_never().is_none());
    assert!(idle.take(10).unwrap().is_empty());
    bucket.reset(Vec::new(), 5);
    assert!(idle.more().now_or_never().is_some());
    assert!(idle.take(10).is_err());
}

#[test]
fn a_paged_snapshot_outlasts_changes_but_not_another_history() {
    let bucket = filled();
    bucket.keep_for_paging(bucket.snapshot(10));
    bucket.remove("b/x", 11);
    assert_eq!(bucket.kept_for_paging(10).unwrap().len(), 3);
    assert!(bucket.kept_for_paging(11).is_none());
    bucket.reset(Vec::new(), 10);
    assert!(bucket.kept_for_paging(10).is_none());
}

#[test]
fn a_deletion_changes_only_the_resource_version_of_the_metadata() {
    let decoy = json!({"metadata": {"resourceVersion": "7"}, "resourceVersion": "7"});
    let mut object = json!({"a": decoy, "metadata": {"annotations": decoy}, "z": decoy});
    let shape = ObjectShape::of(&Gvk::new("", "v1", "ConfigMap"));
    let deleted = Entry::new("a", 7, Ok(object.clone()), &shape).as_of(1000);
    object["metadata"]["resourceVersion"] = "1000".into();
    assert_eq!(deleted.tree().unwrap(), object);
    assert_eq!(
        deleted.metadata_json().unwrap(),
        object["metadata"].to_string()
    );
}

/// Everything of an event that a watcher can see.
fn describe(event: &Arc<Event>) -> String {
    format!("{event:?}")
}

fn drain(mut cursor: Cursor) -> Vec<String> {
    let batches = std::iter::repeat_with(|| cursor.take(50).unwrap());
    let events = batches.take_while(|batch| !batch.is_empty()).flatten();
    events.map(|event| describe(&event)).collect()
}

#[test]
fn a_burst_is_compressed_only_once_its_watchers_have_had_time_to_read_it() {
    let shape = ObjectShape::of(&Gvk::new("", "v1", "ConfigMap"));
    let object = json!({"metadata": {}, "data": {"a": "b".repeat(8000)}});
    let entry = Arc::new(Entry::new("n/a", 1, Ok(object), &shape));
    let (mut ring, start) = (ring::Ring::default(), std::time::Instant::now());
    ring.readers = 1;
    let mut push = |at| {
        let event = Event::put(entry.clone(), Some(entry.clone()));
        ring.push(Arc::new(Event { at, ..event }), |_| false);
        ring.compressed_bytes()
    };
    assert!((0..200).all(|_| push(start) == 0));
    assert!(push(start + std::time::Duration::from_secs(1)) > 0);
}

#[test]
fn narrowed_cursors_behind_a_burst_decompress_only_what_exceeds_the_limit() {
    let shape = ObjectShape::of(&Gvk::new("", "v1", "Pod"));
    let bucket = filled();
    let mut cursor = bucket.follow(10).unwrap();
    cursor.narrow(on("n1"));
    let mut put = Vec::new();
    for revision in 11..1500 {
        let object =
            json!({"metadata": {"generateName": "a".repeat(8000)}, "spec": {"nodeName": "n1"}});
        let entry = Entry::new("p", revision, Ok(object), &shape);
        put.push(entry.bare.clone().unwrap());
        bucket.put(entry);
    }
    assert!(bucket.history_memory() < 20 << 20);
    let batches = std::iter::repeat_with(|| cursor.take(50).unwrap());
    let taken = batches.take_while(|batch| !batch.is_empty()).flatten();
    let taken = Vec::from_iter(taken.map(|event| event.object.bare.clone().unwrap()));
    assert!(taken == put);
    let is_copy = |at: usize| taken[at].as_ptr() != put[at].as_ptr();
    assert!(is_copy(1) && !(700..put.len()).any(is_copy));

    bucket.put(pod("q", Some("n2"), 1500));
    assert!(bucket.history_memory() < 4 << 20);
}

#[test]
fn old_events_are_compressed_and_read_back_unchanged() {
    use rand::{Rng as _, SeedableRng as _};

    let mut random = rand::rngs::StdRng::seed_from_u64(1);
    let shape = ObjectShape::of(&Gvk::new("", "v1", "Pod"));
    let bucket = filled();
    let mut seen = Vec::new();
    for revision in 11..700 {
        let name = format!("p{}", random.random_range(0..40));
        let object = json!({
            "metadata": {"name": name, "labels": {"a": "ü", "b": ""}, "annotations": {"c": "d".repeat(4000)}},
            "spec": {"nodeName": format!("n{}", revision / 100)},
        });
        match revision {
            200 => bucket.put(pod(&name, None, revision)),
            _ if random.random_ratio(1, 5) => bucket.remove(&name, revision),
            _ => bucket.put(Entry::new(&name, revision, Ok(object), &shape)),
        }
        // A lasting cursor would delay the compression.
        seen.extend(bucket.follow(revision - 1).unwrap().take(1).unwrap());
    }
    let state = bucket.state.lock();
    assert!((1..state.ring.bytes() / 10).contains(&state.ring.compressed_bytes()));
    drop(state);

    // Part of a block is dropped, then whole blocks, then part of the tail.
    let mut first = 0;
    for dropped in [0, 5, 27, 300, seen.len() - 335] {
        (0..dropped).for_each(|_| bucket.state.lock().ring.pop());
        first += dropped;
        let (kept, since) = (&seen[first..], seen[first].revision - 1);
        let all: Vec<_> = kept.iter().map(describe).collect();
        assert!(drain(bucket.follow(since).unwrap()) == all, "from {first}");
        for field in ["n1", "n4", "n6", "none"].map(on) {
            let wanted = kept.iter().filter(|event| field.concerns(event));
            let wanted: Vec<_> = wanted.map(describe).collect();
            let mut cursor = bucket.follow(since).unwrap();
            cursor.narrow(field);
            assert!(drain(cursor) == wanted, "from {first}");
        }
    }
}

mod long {
    use super::*;

    #[test]
    fn a_cursor_before_the_ring_is_expired() {
        let bucket = filled();
        assert_eq!(
            bucket.follow(9).unwrap_err(),
            Expired {
                asked: 9,
                oldest: 10
            }
        );
        let mut slow = bucket.follow(10).unwrap();
        let started = Instant::now();
        for revision in 0..=KEPT_MAX as i64 {
            bucket.put(entry("a/x", 11 + revision));
        }
        let expired = slow.take(1).unwrap_err();
        assert_eq!(expired.asked, 10);
        // On a slow machine, further events have expired by age.
        assert!(
            expired.oldest == 11 || started.elapsed() > KEPT_FOR,
            "{expired:?}"
        );
    }
}
