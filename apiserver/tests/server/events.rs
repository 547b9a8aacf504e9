//! Events are read from the store, and behave like the objects of the watch cache.

use api::schema::builtin;
use api::wire::envelope;
use apiserver::storage::{Store, encoding};
use http::Method;
use serde_json::{Value, json};

use crate::support::{ApiServer, Client, Environment, Watch, is_real, until};

const FLAGS: [&str; 1] = ["--authorization-mode=AlwaysAllow"];
pub(crate) const EVENTS: &str = "/api/v1/namespaces/kube-public/events";
const GROUPED: &str = "/apis/events.k8s.io/v1/namespaces/kube-public/events";

pub(crate) fn event(name: &str, reason: &str) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Event", "reason": reason,
        "metadata": {"name": name, "namespace": "kube-public", "uid": name},
        "involvedObject": {"namespace": "kube-public", "name": format!("pod-{name}")},
    })
}

fn names(list: &Value) -> Vec<&str> {
    let items = list["items"].as_array().unwrap().iter();
    items
        .map(|it| it["metadata"]["name"].as_str().unwrap())
        .collect()
}

/// Writes an Event directly to the store.
async fn put(store: &Store, name: &str, value: Vec<u8>) {
    let key = format!("/registry/events/kube-public/{name}");
    let created = store.create(key.as_bytes(), value.into(), 0).await;
    created.unwrap().unwrap();
}

/// Stores `e000` to `e519`, which exceed a batch of keys and what a list holds unpacked. Every hundredth is `Rare`.
async fn store_many(environment: &Environment) {
    let store = environment.store();
    let create = async |number: usize| {
        let name = format!("e{number:03}");
        let mut event = event(&name, if number % 100 == 10 { "Rare" } else { "Usual" });
        event["message"] = format!("{number:2000}").into();
        let value = if number == 110 {
            // JSON need not contain a field's value literally.
            event.to_string().replace("Rare", r"R\u0061re").into_bytes()
        } else {
            encoding::seal(&event).unwrap()
        };
        put(&store, &name, value).await;
    };
    futures::future::join_all((0..520).map(create)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lists_select_and_paginate() {
    let environment = Environment::new();
    store_many(&environment).await;
    let server = environment.start(&FLAGS).await.unwrap();
    let client = &server.client;
    let list = async |query: &str| client.get(&format!("{EVENTS}?{query}")).await.ok();

    let all = list("resourceVersion=0").await;
    assert_eq!(names(&all).len(), 520);
    let last = client
        .get(&format!("{GROUPED}?fieldSelector=regarding.name=pod-e519"))
        .await
        .ok();
    assert_eq!(names(&last), ["e519"]);
    assert_eq!(last["items"][0]["note"], all["items"][519]["message"]);
    assert_eq!(list("limit=3").await["metadata"]["remainingItemCount"], 517);
    assert!(names(&list("fieldSelector=reason=Rar").await).is_empty());

    let first = list("fieldSelector=reason=Rare,type!=Odd&limit=4").await;
    assert_eq!(names(&first), ["e010", "e110", "e210", "e310"]);
    client
        .delete(&format!("{EVENTS}?fieldSelector=reason=Rare"))
        .await
        .ok();
    assert_eq!(client.get(&format!("{EVENTS}/e510")).await.code, 404);
    let token = first["metadata"]["continue"].as_str().unwrap();
    let rest = list(&format!("fieldSelector=reason=Rare&continue={token}")).await;
    assert_eq!(names(&rest), ["e410", "e510"]);

    // Kubernetes counts once a minute.
    if !is_real() {
        until("the Events are counted", async || {
            let metrics = client.get("/metrics").await.text;
            metrics.contains("apiserver_storage_objects{resource=\"events\"} 514\n")
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_goes_back_as_far_as_the_store_does() {
    let environment = Environment::new();
    let store = environment.store();
    let key = b"/registry/events/kube-public/a";
    let value = |reason| encoding::seal(&event("a", reason)).unwrap().into();
    let created = store.create(key, value("Usual"), 0).await.unwrap().unwrap();
    store
        .update(key, created, value("Rare"), 0)
        .await
        .unwrap()
        .unwrap();
    let server = environment.start(&FLAGS).await.unwrap();
    let client = &server.client;
    let current = format!("{EVENTS}?watch=true&fieldSelector=reason=Rare");
    let past = format!("{current}&resourceVersion={created}");
    let mut watches = [
        Watch::open(client, &current).await,
        Watch::open(client, &past).await,
    ];
    for watch in &mut watches {
        assert_eq!(watch.next().await.unwrap(), "ADDED Event a");
    }

    let path = format!("{EVENTS}/a");
    client.post(EVENTS, &event("b", "Rarer")).await.ok();
    for patch in [
        json!({"count": 2}),
        json!({"reason": "Usual"}),
        json!({"reason": "Rare"}),
    ] {
        client.patch(&path, "merge", &patch).await.ok();
    }
    client.delete(&path).await.ok();
    for watch in &mut watches {
        for kind in ["MODIFIED", "DELETED", "ADDED", "DELETED"] {
            assert_eq!(watch.next().await.unwrap(), format!("{kind} Event a"));
        }
    }

    store
        .compact(store.revision(key).await.unwrap())
        .await
        .unwrap();
    let error = Watch::open(client, &past).await.next_line().await.unwrap();
    assert!(
        error.contains("The resourceVersion for the provided watch is too old."),
        "{error}"
    );
}

/// Denies updates that give an Event the reason of the Event `banned`.
async fn create_policy(client: &Client) {
    const GROUP: &str = "/apis/admissionregistration.k8s.io/v1";
    let rule = json!({"apiGroups": [""], "apiVersions": ["v1"], "resources": ["events"], "operations": ["UPDATE"]});
    let policy = json!({"metadata": {"name": "p"}, "spec": {
        "paramKind": {"apiVersion": "v1", "kind": "Event"},
        "matchConstraints": {"resourceRules": [rule]},
        "validations": [{"expression": "object.reason != params.reason", "message": "banned reason"}],
    }});
    let binding = json!({"metadata": {"name": "p"}, "spec": {
        "policyName": "p", "validationActions": ["Deny"],
        "paramRef": {"name": "banned", "parameterNotFoundAction": "Allow"},
    }});
    client
        .post(&format!("{GROUP}/validatingadmissionpolicies"), &policy)
        .await
        .ok();
    client
        .post(
            &format!("{GROUP}/validatingadmissionpolicybindings"),
            &binding,
        )
        .await
        .ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_policy_sees_events_as_objects_and_as_parameters() {
    let server = ApiServer::start(&FLAGS).await;
    let client = &server.client;
    for (name, reason) in [("a", "Usual"), ("banned", "Bad"), ("banned-not", "Good")] {
        client.post(EVENTS, &event(name, reason)).await.ok();
    }
    create_policy(client).await;
    let path = format!("{EVENTS}/a");
    let set = async |reason: &str| {
        client
            .patch(&path, "merge", &json!({"reason": reason}))
            .await
    };
    until("the policy denies", async || {
        set("Bad").await.message().contains("banned reason")
    })
    .await;
    assert_eq!(set("Good").await.ok()["reason"], "Good");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_embedded_server_caches_events() {
    let environment = Environment::new();
    let store = environment.store();
    let value = encoding::seal(&event("a", "Usual")).unwrap();
    put(&store, "a", value).await;
    environment
        .with_embedded(async |ready| {
            let bucket = ready.server.cache.bucket("events");
            assert!(bucket.get("kube-public/a").is_some());
        })
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unpaged_list_joins_its_pages() {
    let environment = Environment::new();
    let store = environment.store();
    // The last one is alone on the third page.
    let all: Vec<String> = (0..=750).map(|it| format!("e{it:03}")).collect();
    let puts = all
        .iter()
        .map(|name| put(&store, name, encoding::seal(&event(name, "Usual")).unwrap()));
    futures::future::join_all(puts).await;
    let server = environment.start_pintle(&FLAGS).await.unwrap();
    let client = &server.client;

    let joined = client.get(EVENTS).await.ok();
    assert_eq!(names(&joined), all);
    assert!(joined["metadata"]["continue"].is_null());

    let path = format!("{EVENTS}?fieldSelector=metadata.name!=e750");
    let selected = client.get(&path).await.ok();
    assert_eq!(names(&selected), all[..750]);
    assert!(selected["metadata"]["continue"].is_null());

    let request = client
        .request(Method::GET, EVENTS)
        .header("accept", "application/vnd.kubernetes.protobuf");
    let body = request.send().await.unwrap().bytes().await.unwrap();
    let list = envelope::read(builtin(), &body).unwrap();
    assert_eq!(names(&list), all);
    assert!(list["metadata"]["remainingItemCount"].is_null());

    let query = "sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true";
    let mut watch = Watch::open(client, &format!("{EVENTS}?watch=true&{query}")).await;
    for name in &all {
        assert_eq!(watch.next().await.unwrap(), format!("ADDED Event {name}"));
    }
    assert!(
        watch
            .next_line()
            .await
            .unwrap()
            .contains("initial-events-end")
    );

    put(&store, "e300-damaged", b"damaged".to_vec()).await;
    assert_eq!(client.get(EVENTS).await.code, 500);
}
