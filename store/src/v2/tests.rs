use proptest::prelude::*;
use prost::Message;

use super::*;

const SECOND: i64 = 1_000_000_000;
/// A time after the minimum valid expiration.
const NOW: i64 = 1_700_000_000 * SECOND;

fn request(method: Method, path: &str, value: &str) -> Request {
    Request {
        value: value.to_owned(),
        ..Request::new(method, format!("{KEYS}{path}"), NOW)
    }
}

fn set(store: &mut Store, path: &str, value: &str) -> Event {
    let outcome = store.execute(&request(Method::Put, path, value));
    outcome.unwrap().unwrap()
}

fn names(store: &Store, path: &str) -> Vec<String> {
    let event = store.get(path, false, NOW).unwrap();
    event.node.nodes.into_iter().map(|node| node.key).collect()
}

#[test]
fn the_history_keeps_fewer_large_events() {
    let (mut store, value) = (Store::default(), "x".repeat(1 << 20));
    let indexes = [(); 40].map(|()| set(&mut store, "/a", &value).index());
    let since = |index| {
        store
            .watch(KEYS, true, false, index)
            .map(drop)
            .map_err(|it| it.code)
    };
    assert_eq!(since(indexes[1]), Err(Code::EventIndexCleared));
    assert_eq!(since(indexes[20]), Ok(()));
}

#[test]
fn paths_are_normalized() {
    for (given, clean) in [
        ("", "/"),
        ("a//b/", "/a/b"),
        ("/a/./../../b", "/b"),
        ("//", "/"),
    ] {
        assert_eq!(path::clean(given), clean, "{given}");
    }
    let steps: Vec<&str> = path::steps("/1/a/b").collect();
    assert_eq!(steps, ["/1", "/1/a", "/1/a/b"]);
    assert!(path::is_hidden_from("/1", "/1/a/_b") && !path::is_hidden_from("/1/_a", "/1/_a/b"));
}

#[test]
fn names_that_sort_around_the_slash_are_distinguished() {
    let mut store = Store::default();
    for path in [
        "/a/x",
        "/a-b",
        "/a0",
        "/a/\u{10ffff}z/y",
        "/a!",
        "/_h/k",
        "/b",
    ] {
        set(&mut store, path, "v");
    }
    assert_eq!(
        names(&store, "/1"),
        ["/1/a", "/1/a!", "/1/a-b", "/1/a0", "/1/b"]
    );
    assert_eq!(names(&store, "/1/a"), ["/1/a/x", "/1/a/\u{10ffff}z"]);
    let all = store.get("/1", true, NOW).unwrap();
    assert_eq!(
        all.node.nodes[0].nodes[1].nodes[0].key,
        "/1/a/\u{10ffff}z/y"
    );
}

#[test]
fn keys_expire_only_on_a_sync_request() {
    let mut store = Store::default();
    let short = Request {
        expires: NOW + 2 * SECOND,
        dir: true,
        ..request(Method::Put, "/d", "")
    };
    let made = store.execute(&short).unwrap().unwrap();
    assert_eq!(
        (made.node.ttl, made.node.expires),
        (2, Some(NOW + 2 * SECOND))
    );
    set(&mut store, "/d/k", "v");
    let sync = |time| Request::new(Method::Sync, "", time);
    assert_eq!(store.execute(&sync(NOW + SECOND)).unwrap(), None);
    assert_eq!(store.index(), 5);
    assert_eq!(store.next_due(), Some(NOW + 2 * SECOND));
    store.execute(&sync(NOW + 3 * SECOND)).unwrap();
    assert_eq!(store.index(), 6);
    assert_eq!(store.next_due(), None);
    let gone = store.get("/1/d/k", false, NOW).unwrap_err();
    assert_eq!(
        (gone.code, gone.cause.as_str()),
        (Code::KeyNotFound, "/1/d")
    );
    // JavaScript's zero time means no expiration.
    let never = Request {
        expires: 5,
        ..request(Method::Put, "/k", "v")
    };
    assert_eq!(store.execute(&never).unwrap().unwrap().node.expires, None);
}

#[tokio::test]
async fn slow_and_dropped_watchers_are_removed() {
    let mut store = Store::default();
    let mut stream = store.watch("/1", true, true, 0).unwrap();
    let once = store.watch("/1/k", false, false, 0).unwrap();
    assert_eq!(store.stats().watchers, 2);
    drop(once);
    assert_eq!(store.stats().watchers, 1);
    for number in 0..150 {
        set(&mut store, "/k", &number.to_string());
    }
    assert_eq!(store.stats().watchers, 0);
    let mut received = 0;
    while stream.next().await.is_some() {
        received += 1;
    }
    assert_eq!(received, 100);
}

#[tokio::test]
async fn large_events_drop_a_slow_watcher_sooner() {
    let (mut store, value) = (Store::default(), "x".repeat(1 << 20));
    let [_slow, mut quick] = [(); 2].map(|()| store.watch("/1", true, true, 0).unwrap());
    for _ in 0..70 {
        let index = set(&mut store, "/k", &value).index();
        assert_eq!(quick.next().await.unwrap().index(), index);
    }
    assert_eq!(store.stats().watchers, 1);
}

#[tokio::test]
async fn removing_a_directory_notifies_watchers_of_its_contents() {
    let mut store = Store::default();
    set(&mut store, "/d/e/k", "v");
    let mut within = store.watch("/1/d/e/k", false, false, 0).unwrap();
    let mut hidden = store.watch("/1", true, false, 0).unwrap();
    set(&mut store, "/_h", "v");
    let all = Request {
        recursive: true,
        ..request(Method::Delete, "/d", "")
    };
    store.execute(&all).unwrap();
    for watching in [&mut within, &mut hidden] {
        let event = watching.next().await.unwrap();
        assert_eq!(
            (event.action(), event.node.key.as_str()),
            (Action::Delete, "/1/d")
        );
    }
    // A later watch gets the event from the history.
    let mut late = store.watch("/1/d/e/k", false, false, 5).unwrap();
    assert_eq!(late.next().await.unwrap().node.key, "/1/d");
}

#[test]
fn the_history_holds_a_thousand_events() {
    let mut store = Store::default();
    for _ in 0..999 {
        set(&mut store, "/k", "v");
    }
    assert!(store.watch("/1/k", false, false, 1).is_ok());
    for _ in 0..2 {
        set(&mut store, "/k", "v");
    }
    let error = store.watch("/1/k", false, false, 4).err().unwrap();
    assert_eq!(error.cause, "the requested history has been cleared [5/4]");
    assert_eq!((error.code, error.index), (Code::EventIndexCleared, 1_004));
    assert!(store.watch("/1/k", false, false, 5).is_ok());
}

fn any_request() -> impl Strategy<Value = Request> {
    let path = prop::collection::vec(prop::sample::select(vec!["a", "b", "a-", "_h"]), 0..4);
    let flags = (
        any::<[bool; 3]>(),
        prop::option::of(any::<bool>()),
        0..4_i32,
    );
    let numbers = (0..3_u64, 0..30_u64, 0..5_i64);
    (path, flags, numbers).prop_map(
        |(path, ([dir, recursive, refresh], exist, method), numbers)| {
            let (value, prev_index, left) = numbers;
            let path = path::clean(&format!("{KEYS}/{}", path.join("/")));
            Request {
                method,
                value: if dir {
                    String::new()
                } else {
                    value.to_string()
                },
                dir,
                prev_index: prev_index.saturating_sub(15),
                prev_exist: exist,
                expires: if left < 2 { 0 } else { NOW + left * SECOND },
                recursive,
                refresh,
                ..Request::new(Method::Put, path, NOW + left * SECOND)
            }
        },
    )
}

proptest! {
    /// A checkpoint preserves the whole store, and each change has one index and one event.
    #[test]
    fn a_store_is_restored_from_its_checkpoint(requests in prop::collection::vec(any_request(), 1..60)) {
        let mut store = Store::default();
        for (at, request) in requests.iter().enumerate() {
            let before = store.index();
            let is_done = store.execute(request).is_ok();
            let steps = store.index() - before;
            let is_sync = request.method() == Method::Sync;
            prop_assert!(is_sync && is_done || steps == u64::from(is_done));
            prop_assert_eq!(store.history.iter().count() as u64 + 3, store.index());
            if at == requests.len() / 2 && let Some(kept) = Persisted::of(&store) {
                let bytes = kept.encode_to_vec();
                store = Persisted::decode(bytes.as_slice()).unwrap().restore();
                prop_assert_eq!(Persisted::of(&store), Some(kept));
            }
        }
        for (path, _) in store.tree.iter().filter(|(path, _)| *path != "/") {
            let (parent, _) = path::split(path);
            prop_assert!(store.tree.find(parent).is_some_and(tree::Node::is_dir), "{}", path);
        }
    }
}
