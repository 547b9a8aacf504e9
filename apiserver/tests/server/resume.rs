//! Resume tokens: a watch continues on any server with the same history, and on no other.

use http::Method;
use serde_json::{Value, json};

use crate::support::{Client, Environment};

const FLAGS: [&str; 1] = ["--authorization-mode=AlwaysAllow"];
/// Endpoints are packed, and need no spec.
const PATH: &str = "/api/v1/namespaces/default/endpoints";

/// The state that a client keeps between watches.
#[derive(Clone)]
struct Position {
    version: String,
    token: String,
}

impl Position {
    async fn listed(client: &Client) -> Self {
        Self {
            version: version(&client.get(PATH).await.ok()),
            token: "new".to_owned(),
        }
    }

    /// Disconnects at the token after `count` events, or reads to the timeout. The error is the HTTP status.
    async fn watch(&mut self, client: &Client, count: Option<usize>) -> Result<Vec<String>, u16> {
        let (from, seconds) = (&self.version, count.map_or(1, |_| 60));
        let path = format!(
            "{PATH}?watch=1&labelSelector=on=yes&resourceVersion={from}&timeoutSeconds={seconds}"
        );
        let request = client
            .request(Method::GET, &path)
            .header("pintle-resume", &self.token);
        let mut response = request.send().await.unwrap();
        if !response.status().is_success() {
            return Err(response.status().as_u16());
        }
        let (mut events, mut buffer) = (Vec::new(), Vec::new());
        while let Some(chunk) = response.chunk().await.unwrap() {
            buffer.extend(chunk);
            while let Some(end) = buffer.iter().position(|byte| *byte == b'\n') {
                let event: Value = serde_json::from_slice(buffer.drain(..=end).as_slice()).unwrap();
                let text = |pointer| event.pointer(pointer).unwrap().as_str().unwrap();
                if event["type"] != "RESUME" {
                    self.version = version(&event["object"]);
                    events.push(format!(
                        "{} {}",
                        text("/type"),
                        text("/object/metadata/name")
                    ));
                    continue;
                }
                self.token = text("/object/token").to_owned();
                if count.is_some_and(|count| events.len() >= count) {
                    return Ok(events);
                }
            }
        }
        Ok(events)
    }
}

fn version(object: &Value) -> String {
    object["metadata"]["resourceVersion"]
        .as_str()
        .unwrap()
        .to_owned()
}

async fn put(client: &Client, name: &str, on: &str, data: &str) {
    let object = json!({"metadata": {"name": name, "labels": {"on": on, "data": data}}});
    client.put(&format!("{PATH}/{name}"), &object).await.ok();
}

#[tokio::test]
async fn a_watch_resumes_after_a_restart_with_the_events_that_it_missed() {
    let environment = Environment::new();
    let first = environment.start_pintle(&FLAGS).await.unwrap();
    let client = &first.client;
    put(client, "a", "yes", "1").await;
    put(client, "b", "yes", "1").await;
    let mut position = Position::listed(client).await;
    put(client, "c", "yes", "1").await;
    assert_eq!(position.watch(client, Some(1)).await.unwrap(), ["ADDED c"]);
    assert_eq!(position.watch(client, None).await.unwrap(), [""; 0]);

    put(client, "a", "yes", "2").await;
    put(client, "b", "no", "1").await;
    put(client, "unselected", "no", "1").await;
    client.delete(&format!("{PATH}/c")).await.ok();
    let second = environment.start_pintle(&FLAGS).await.unwrap();
    put(client, "b", "yes", "2").await;

    for [one, other] in [[client, &second.client], [&second.client, client]] {
        let mut position = position.clone();
        let events = position.watch(one, Some(4)).await.unwrap();
        assert_eq!(events, ["MODIFIED a", "DELETED b", "DELETED c", "ADDED b"]);
        assert_eq!(position.watch(other, Some(0)).await.unwrap(), [""; 0]);
    }
}

#[tokio::test]
async fn a_token_of_another_history_is_rejected() {
    let start = async |data| {
        let server = Environment::new().start_pintle(&FLAGS).await.unwrap();
        put(&server.client, "a", "yes", data).await;
        let mut position = Position::listed(&server.client).await;
        position.watch(&server.client, None).await.unwrap();
        (server, position)
    };
    let ((server, own), (_, foreign)) = tokio::join!(start("1"), start("2"));
    for (version, token, status) in [
        (&*own.version, &*foreign.token, 410),
        ("1000000", &own.token, 410),
        (&own.version, "1-x", 400),
    ] {
        let mut position = Position {
            version: version.to_owned(),
            token: token.to_owned(),
        };
        assert_eq!(position.watch(&server.client, Some(0)).await, Err(status));
    }
}
