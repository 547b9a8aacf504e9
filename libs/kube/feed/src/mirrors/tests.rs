use std::convert::Infallible;
use std::sync::Arc;

use http::{Request, Response};
use kube::client::Body;
use reconcile::shared_watches;
use serde_json::Value;

use super::*;

/// The types of the events that a role sees when one batch replaces an object by another.
async fn events_of_replacement(kind: Kind, resource: &str) -> Vec<Value> {
    let silent = tower::service_fn(|_: Request<Body>| {
        std::future::pending::<Result<Response<Body>, Infallible>>()
    });
    let server = Client::new(silent, "default");
    let (mirrors, collections) = Mirrors::new(&server, &server);
    let client = shared_watches::client(&Arc::from(collections), server);
    let writer = &mirrors.writers[kind as usize];
    let old: Arc<str> = r#"{"metadata":{"name":"old"}}"#.into();
    let new: Arc<str> = r#"{"metadata":{"name":"new"}}"#.into();
    writer.replace([old]);
    let list = get(&client, kind, "limit=10").await;
    let version = list[0]["metadata"]["resourceVersion"].as_str().unwrap();

    let mut update = Update::default();
    update.changes.insert(format!("{resource}//old"), None);
    update.changes.insert(format!("{resource}//new"), Some(new));
    write(writer, kind, &update);
    let query = format!("watch=true&timeoutSeconds=1&resourceVersion={version}");
    let events = get(&client, kind, &query).await;
    events.iter().map(|event| event["type"].clone()).collect()
}

async fn get(client: &Client, kind: Kind, query: &str) -> Vec<Value> {
    let request = Request::get(format!("{}?{query}", kind.path())).body(Vec::new());
    let text = client.request_text(request.unwrap()).await.unwrap();
    text.lines().map(|line| line.parse().unwrap()).collect()
}

#[tokio::test(start_paused = true)]
async fn a_deleted_service_goes_before_its_successor_comes() {
    let events = events_of_replacement(Kind::Service, "services").await;
    assert_eq!(events, ["DELETED", "MODIFIED", "BOOKMARK"]);
}

#[tokio::test(start_paused = true)]
async fn a_deleted_slice_stays_until_its_successor_has_come() {
    let events = events_of_replacement(Kind::EndpointSlice, "endpointslices").await;
    assert_eq!(events, ["MODIFIED", "DELETED", "BOOKMARK"]);
}
