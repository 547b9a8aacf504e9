//! Lists of many objects, whose clients share their encoding and their memory budget.

use api::wire::envelope;
use apiserver::authn::User;
use apiserver::local::Local;
use apiserver::serve::Body;
use apiserver::storage::encoding;
use futures::{StreamExt as _, stream};
use http::{Method, Request};
use serde_json::{Value, json};
use tower::ServiceExt as _;

use crate::support::{Client, Environment};

const SLICES: &str = "/apis/discovery.k8s.io/v1/namespaces/kube-public/endpointslices";

async fn store_slices(environment: &Environment, count: usize) {
    let store = environment.store();
    let create = async |number: usize| {
        let slice = json!({
            "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
            "metadata": {
                "name": format!("s{number:04}"), "namespace": "kube-public",
                "labels": {"third": (number % 3).to_string()},
            },
            "addressType": "IPv4",
            "endpoints": [{"addresses": ["10.0.0.1"]}],
        });
        let key = format!("/registry/endpointslices/kube-public/s{number:04}");
        let created = store.create(key.as_bytes(), encoding::seal(&slice).unwrap().into(), 0);
        created.await.unwrap().unwrap();
    };
    let all = stream::iter(0..count);
    all.for_each_concurrent(64, create).await;
}

/// Compares the initial events in protobuf with the list in JSON, and returns their number.
async fn check_stream(client: &Client, selector: &str) -> usize {
    let path = format!("{SLICES}?labelSelector={selector}");
    let list = client.get(&path).await.ok();
    let frame = |item: &Value| {
        let mut item = item.clone();
        item["apiVersion"] = "discovery.k8s.io/v1".into();
        item["kind"] = "EndpointSlice".into();
        envelope::watch_frame("ADDED", &encoding::seal(&item).unwrap())
    };
    let frames = Vec::from_iter(list["items"].as_array().unwrap().iter().map(frame));
    let expected = frames.concat();

    let request = client.request(Method::GET, &format!("{path}&watch=1&timeoutSeconds=1"));
    let request = request.header("accept", "application/vnd.kubernetes.protobuf");
    let streamed = request.send().await.unwrap().bytes().await.unwrap();
    assert!(streamed == expected, "selector {selector:?}");
    frames.len()
}

#[tokio::test(flavor = "multi_thread")]
async fn streams_that_share_frames_have_the_current_objects_of_their_selector() {
    let environment = Environment::new();
    store_slices(&environment, 600).await;
    let server = environment.start_pintle(&[]).await.unwrap();
    let client = &server.client;
    let counts = async || {
        let all = ["", "", "third=1"].map(|selector| check_stream(client, selector));
        futures::future::join_all(all).await
    };
    assert_eq!(counts().await, [600, 600, 200]);

    let changed = format!("{SLICES}/s0300");
    let mut slice = client.get(&changed).await.ok();
    slice["metadata"]["labels"]["third"] = "1".into();
    client.put(&changed, &slice).await.ok();
    client.delete(&format!("{SLICES}/s0002")).await.ok();
    assert_eq!(counts().await, [599, 599, 201]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_who_reads_no_response_gets_a_bounded_number_of_large_lists() {
    let environment = Environment::new();
    store_slices(&environment, 4200).await;
    environment
        .with_embedded(async |ready| {
            let get = async |name: &str, query: &str| {
                let user = User {
                    name: name.to_owned(),
                    groups: vec!["system:masters".to_owned()],
                    ..User::default()
                };
                let request = Request::get(format!("{SLICES}?{query}"));
                let request = request.body(Body::default()).unwrap();
                let client = Local::new(ready.server.clone(), user);
                client.oneshot(request).await.unwrap()
            };
            // 48 MiB hold this many lists of 4,200 pointers.
            let mut unread = Vec::new();
            for query in ["", "watch=1"].into_iter().cycle().take(748) {
                unread.push(get("paused", query).await);
            }
            assert!(unread.iter().all(|it| it.status() == 200));

            for query in ["", "watch=1"] {
                let refused = get("paused", query).await;
                assert_eq!(refused.status(), 429);
                assert!(refused.headers().contains_key("retry-after"));
            }
            assert_eq!(get("paused", "limit=500").await.status(), 200);
            assert_eq!(get("system:kube-scheduler", "").await.status(), 200);
            unread.pop();
            assert_eq!(get("paused", "").await.status(), 200);
        })
        .await;
}
