//! Each test runs an informer against scripted replies, on a paused clock.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::sync::Notify;

use super::*;
use crate::informer::{self, Change, Store};
use crate::mock::{self, Reply};

/// Long enough for any watch to count as ended on time.
const ON_TIME: Duration = Duration::from_secs(TIMEOUT as u64);
const TIMEOUT: u32 = 50;

fn pod(name: &str, version: u64) -> Value {
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": {
        "namespace": "n", "name": name, "uid": format!("uid-{name}"), "resourceVersion": version.to_string(),
    }})
}

fn undecodable(name: &str, version: u64) -> Value {
    let mut pod = pod(name, version);
    pod["spec"] = json!({"containers": "none"});
    pod
}

fn list(version: u64, items: &[Value]) -> Reply {
    let list = json!({"metadata": {"resourceVersion": version.to_string()}, "items": items});
    Reply::Body(200, list.to_string())
}

fn event(kind: &str, object: &Value) -> String {
    format!("{}\n", json!({"type": kind, "object": object}))
}

struct Outcome {
    /// As `list`, `watch VERSION` and `watch VERSION TOKEN`.
    requests: Vec<String>,
    /// As `+name version`, `-name` and `=`.
    changes: Vec<String>,
    warnings: Vec<String>,
    store: Store<String>,
}

/// Follows pods until the request after the last reply.
async fn follow(replies: impl IntoIterator<Item = Reply>) -> Outcome {
    mock::warnings();
    let mut replies: VecDeque<Reply> = replies.into_iter().collect();
    let (requests, done) = (Arc::new(Mutex::new(Vec::new())), Arc::new(Notify::new()));
    let (seen, finish) = (requests.clone(), done.clone());
    let client = mock::client(move |request| {
        let mut query = request.uri().query().unwrap_or_default().split('&');
        let version = query.find_map(|pair| pair.strip_prefix("resourceVersion="));
        let token = request.headers().get("pintle-resume");
        let request = match version.zip(token.map(|it| it.to_str().unwrap())) {
            None => "list".to_owned(),
            Some((version, "new")) => format!("watch {version}"),
            Some((version, token)) => format!("watch {version} {token}"),
        };
        seen.lock().push(request);
        replies.pop_front().unwrap_or_else(|| {
            finish.notify_one();
            Reply::Silence
        })
    });
    let (store, mut changes) = (Store::default(), Vec::new());
    let following = informer::follow(
        Api::<Pod>::all(client),
        informer::config().timeout(TIMEOUT),
        store.clone(),
        |pod| pod.metadata.resource_version.unwrap(),
        |change| {
            changes.push(match change {
                Change::Applied(key, version) => format!("+{} {version}", key.name),
                Change::Deleted(key, _) => format!("-{}", key.name),
                Change::Synced => "=".to_owned(),
            });
        },
    );
    tokio::select! {
        () = following => panic!("the informer has ended"),
        () = done.notified() => {}
        () = tokio::time::sleep(Duration::from_secs(86_400)) => panic!("stuck: {:?}", requests.lock()),
    }
    let requests = requests.lock().clone();
    Outcome {
        requests,
        changes,
        warnings: mock::warnings(),
        store,
    }
}

/// After the watch meets `failure`, the informer must list again and take over what changed meanwhile.
async fn recovers_from(failure: Reply) -> Vec<String> {
    let before = list(10, &[pod("a", 9), pod("b", 10)]);
    let outcome = follow([before, failure, list(20, &[pod("b", 15), pod("c", 20)])]).await;
    assert_eq!(outcome.requests, ["list", "watch 10", "list", "watch 20"]);
    let expected = ["+a 9", "+b 10", "=", "+b 15", "+c 20", "-a", "="];
    assert_eq!(outcome.changes, expected);
    outcome.warnings
}

#[tokio::test(start_paused = true)]
async fn a_watch_that_ends_on_time_is_resumed_without_a_list() {
    let bookmark = json!({"metadata": {"resourceVersion": "30"}});
    let outcome = follow([
        list(10, &[]),
        Reply::Lasting(event("ADDED", &pod("a", 11)), ON_TIME),
        Reply::Lasting(event("DELETED", &pod("a", 12)), ON_TIME),
        Reply::Lasting(event("BOOKMARK", &bookmark), ON_TIME),
    ])
    .await;
    let expected = ["list", "watch 10", "watch 11", "watch 12", "watch 30"];
    assert_eq!(outcome.requests, expected);
    assert_eq!(outcome.changes, ["=", "+a 11", "-a"]);
    assert_eq!(outcome.warnings, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_restart_of_the_server_is_survived() {
    for failure in [
        Reply::Lasting(String::new(), Duration::from_secs(7)),
        Reply::Reset(String::new()),
        Reply::Body(200, r#"{"type":"ADDED","obj"#.to_owned()),
        Reply::Refused,
        Reply::status(403),
        Reply::status(503),
    ] {
        assert_eq!(recovers_from(failure).await, [""; 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn an_expired_version_is_survived_as_status_and_as_event() {
    let in_stream = Reply::Stalled(event("ERROR", &mock::status(410)));
    for failure in [Reply::status(410), in_stream] {
        assert_eq!(recovers_from(failure).await, [""; 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_silent_connection_is_survived_and_logged() {
    for failure in [Reply::Silence, Reply::Stalled(String::new())] {
        let warnings = recovers_from(failure).await;
        assert_eq!(warnings.len(), 1, "{warnings:?}");
        assert!(warnings[0].contains("no response"), "{warnings:?}");
    }
    let stalled = Reply::Stalled(r#"{"items":["#.to_owned());
    let outcome = follow([Reply::Silence, stalled, list(10, &[pod("a", 9)])]).await;
    assert_eq!(outcome.changes, ["+a 9", "="]);
}

#[tokio::test(start_paused = true)]
async fn a_version_from_the_future_is_not_resumed() {
    let too_large = Reply::Stalled(event("ERROR", &mock::status(504)));
    for failure in [Reply::Reset(String::new()), Reply::status(504), too_large] {
        let before = list(900, &[pod("a", 800), pod("b", 900)]);
        let outcome = follow([before, failure, list(50, &[pod("a", 40)])]).await;
        assert_eq!(outcome.requests, ["list", "watch 900", "list", "watch 50"]);
        assert_eq!(outcome.changes[3..], ["+a 40", "-b", "="]);
    }
}

#[tokio::test(start_paused = true)]
async fn an_interrupted_list_deletes_nothing() {
    let page =
        json!({"metadata": {"resourceVersion": "20", "continue": "x"}, "items": [pod("a", 9)]});
    let page = || Reply::Body(200, page.to_string());
    let outcome = follow([
        list(10, &[pod("a", 9), pod("b", 10)]),
        Reply::Refused,
        page(),
        Reply::status(410),
        page(),
        list(20, &[pod("b", 10)]),
    ])
    .await;
    assert_eq!(outcome.changes[3..], ["+a 9", "+a 9", "+b 10", "="]);
}

#[tokio::test(start_paused = true)]
async fn a_lasting_failure_is_logged_with_a_rate_limit() {
    // At most 5 s apart, so less than two minutes in all.
    let outcome = follow((0..24).map(|_| Reply::Refused)).await;
    assert!(
        (1..=2).contains(&outcome.warnings.len()),
        "{:?}",
        outcome.warnings
    );
    for part in [
        "failed to list and watch",
        "/api/v1/pods",
        "connection refused",
    ] {
        assert!(outcome.warnings[0].contains(part), "{:?}", outcome.warnings);
    }
}

#[tokio::test(start_paused = true)]
async fn an_undecodable_object_is_skipped_but_not_deleted() {
    let changes = event("MODIFIED", &undecodable("a", 11)) + &event("ADDED", &pod("c", 12));
    let outcome = follow([
        list(10, &[pod("a", 8), undecodable("bad", 9), pod("b", 10)]),
        Reply::Reset(changes),
        list(
            20,
            &[
                undecodable("a", 11),
                undecodable("bad", 9),
                pod("b", 10),
                pod("c", 12),
            ],
        ),
    ])
    .await;
    let expected = ["+a 8", "+b 10", "=", "+c 12", "+b 10", "+c 12", "="];
    assert_eq!(outcome.changes, expected);
    assert_eq!(outcome.store.all().len(), 3);
    assert!(outcome.store.has_undecodable("uid-bad"));
    assert_eq!(outcome.warnings.len(), 2, "{:?}", outcome.warnings);
    for (warning, name) in outcome.warnings.iter().zip(["n/bad", "n/a"]) {
        assert!(
            warning.contains(name) && !warning.contains("uid-b"),
            "{warning}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn the_deletion_of_an_undecodable_object_is_reported() {
    let changes =
        event("DELETED", &undecodable("a", 11)) + &event("DELETED", &undecodable("bad", 12));
    let first = list(10, &[pod("a", 8), undecodable("bad", 9)]);
    let outcome = follow([first, Reply::Lasting(changes, ON_TIME)]).await;
    assert_eq!(outcome.changes, ["+a 8", "=", "-a"]);
    assert_eq!(outcome.requests.last().unwrap(), "watch 12");
    assert!(!outcome.store.has_undecodable("uid-bad"));
}

fn token(token: &str) -> String {
    event("RESUME", &json!({"token": token}))
}

#[tokio::test(start_paused = true)]
async fn an_interrupted_watch_is_resumed_with_its_token() {
    let bookmark = json!({"metadata": {"resourceVersion": "30"}});
    let outcome = follow([
        list(10, &[]),
        Reply::Reset(token("a") + &event("ADDED", &pod("a", 11)) + &token("b")),
        Reply::Refused,
        Reply::status(503),
        Reply::status(429),
        Reply::Silence,
        Reply::Reset(String::new()),
        Reply::Stalled(token("b")),
        Reply::Body(200, token("b") + &event("BOOKMARK", &bookmark)),
    ])
    .await;
    assert_eq!(outcome.requests[2..9], ["watch 11 b"; 7]);
    assert_eq!(outcome.requests[9..], ["watch 30 b"]);
    assert_eq!(outcome.changes, ["=", "+a 11"]);
}

#[tokio::test(start_paused = true)]
async fn a_rejected_or_ignored_token_causes_a_relist() {
    for reply in [
        Reply::status(410),
        Reply::status(400),
        Reply::Stalled(token("a") + &event("ERROR", &mock::status(410))),
        Reply::Stalled(String::new()),
        Reply::Body(200, String::new()),
        Reply::Stalled(event("ADDED", &pod("of-another-history", 11))),
    ] {
        let first = list(10, &[pod("a", 9)]);
        let outcome = follow([first, Reply::Reset(token("a")), reply, list(5, &[])]).await;
        assert_eq!(outcome.requests[2..], ["watch 10 a", "list", "watch 5"]);
        assert_eq!(outcome.changes, ["+a 9", "=", "-a", "="]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_token_does_not_cover_later_events() {
    let cut = Reply::Reset(token("a") + &event("ADDED", &pod("a", 11)));
    let outcome = follow([list(10, &[]), cut]).await;
    assert_eq!(outcome.requests, ["list", "watch 10", "list"]);
}

#[tokio::test(start_paused = true)]
async fn a_watch_lasts_minutes_only_where_a_dead_peer_is_detected() {
    for (is_in_process, expected) in [(false, 40..55), (true, 300..600)] {
        let (sender, mut timeouts) = tokio::sync::mpsc::channel::<u32>(1);
        let mut client = mock::client(move |request| {
            let mut query = request.uri().query().unwrap().split('&');
            let Some(seconds) = query.find_map(|pair| pair.strip_prefix("timeoutSeconds=")) else {
                return list(10, &[]);
            };
            sender.try_send(seconds.parse().unwrap()).unwrap();
            Reply::Silence
        });
        if is_in_process {
            client = crate::client::in_process(tower::service_fn(move |request| {
                let server = client.clone();
                async move { server.send(request).await }
            }));
        }
        tokio::select! {
            () = run(Api::<Pod>::all(client), informer::config(), drop) => panic!("the loop has ended"),
            seconds = timeouts.recv() => assert!(expected.contains(&seconds.unwrap()), "{seconds:?}"),
        }
    }
}
