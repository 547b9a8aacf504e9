//! State that expires under its clients.

use apiserver::storage::encoding;
use http::Method;
use serde_json::json;

use crate::events::{EVENTS, event};
use crate::support::{ApiServer, Environment, Watch, until};

#[tokio::test(flavor = "multi_thread")]
async fn an_event_expires_and_its_name_is_free_again() {
    let server = ApiServer::start(&["--event-ttl=8s"]).await;
    let client = &server.client;
    let all = "/api/v1/namespaces/kube-public/events";
    let one = format!("{all}/a");
    let event = json!({"metadata": {"name": "a"}, "involvedObject": {"namespace": "kube-public"}});
    let mut watch = Watch::after_list(client, all, "").await;
    client.post(all, &event).await.ok();
    assert_eq!(watch.next().await.unwrap(), "ADDED Event a");
    assert_eq!(watch.next().await.unwrap(), "DELETED Event a");
    assert_eq!(
        client.patch(&one, "merge", &json!({"count": 2})).await.code,
        404
    );
    client.post(all, &event).await.ok();
    assert_eq!(watch.next().await.unwrap(), "ADDED Event a");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_update_starts_the_ttl_of_an_event_again() {
    let environment = Environment::new();
    let store = environment.store();
    let key = b"/registry/events/kube-public/a";
    let first_lease = store.grant(3600).await.unwrap();
    let value = encoding::seal(&event("a", "Usual")).unwrap().into();
    store
        .create(key, value, first_lease)
        .await
        .unwrap()
        .unwrap();
    let server = environment.start(&[]).await.unwrap();
    let (path, patch) = (format!("{EVENTS}/a"), json!({"count": 2}));
    server.client.patch(&path, "merge", &patch).await.ok();
    let lease = store.get(key).await.unwrap().0.unwrap().lease;
    assert!(![0, first_lease].contains(&lease));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_that_a_compaction_cuts_short_fails() {
    let environment = Environment::new();
    let store = environment.store();
    for number in 0..=400 {
        let mut event = event(&format!("e{number}"), "Usual");
        event["message"] = "x".repeat(60_000).into();
        let key = format!("/registry/events/kube-public/e{number}");
        let value = encoding::seal(&event).unwrap().into();
        store
            .create(key.as_bytes(), value, 0)
            .await
            .unwrap()
            .unwrap();
    }
    let server = environment.start(&[]).await.unwrap();
    let list = server
        .client
        .request(Method::GET, EVENTS)
        .send()
        .await
        .unwrap();
    let later = store
        .create(b"/later", "x".into(), 0)
        .await
        .unwrap()
        .unwrap();
    store.compact(later).await.unwrap();
    // The server may have sent everything by now.
    if let Ok(body) = list.bytes().await {
        let list: serde_json::Value = serde_json::from_slice(&body).unwrap();
        assert_eq!(list["items"].as_array().unwrap().len(), 401);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_goes_on_after_its_revision_is_compacted() {
    let server = ApiServer::start(&["--etcd-compaction-interval=1s"]).await;
    let client = &server.client;
    let all = "/api/v1/namespaces/kube-public/secrets";
    for name in ["a", "b"] {
        client
            .post(all, &json!({"metadata": {"name": name}}))
            .await
            .ok();
    }
    let first = client.get(&format!("{all}?limit=1")).await.ok();
    let token = first["metadata"]["continue"].as_str().unwrap();
    let next = format!("{all}?limit=1&continue={token}");
    client
        .post(all, &json!({"metadata": {"name": "c"}}))
        .await
        .ok();
    until("the token expires", async || {
        client.get(&next).await.code == 410
    })
    .await;

    let expired: serde_json::Value = serde_json::from_str(&client.get(&next).await.text).unwrap();
    let token = expired["metadata"]["continue"].as_str().unwrap();
    let rest = client.get(&format!("{all}?continue={token}")).await.ok();
    let names = rest["items"]
        .as_array()
        .unwrap()
        .iter()
        .map(|it| &it["metadata"]["name"]);
    assert_eq!(Vec::from_iter(names), ["b", "c"]);
}
