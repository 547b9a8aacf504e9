//! The JSON gateway over WebSockets: the same sessions with both servers.

#![allow(clippy::unwrap_used, reason = "helpers fail a test by panicking")]

use std::net::TcpStream;
use std::time::Duration;

use harness::Server;
use serde_json::Value;
use tokio_tungstenite::tungstenite::client::IntoClientRequest as _;
use tokio_tungstenite::tungstenite::{self, WebSocket};

use crate::gateway::{mask, round_trip};
use crate::pair::Servers;

fn open(
    server: &Server,
    path: &str,
    header: Option<(&'static str, String)>,
) -> WebSocket<TcpStream> {
    let url = format!("ws://{}{path}", server.endpoint());
    let mut request = url.into_client_request().unwrap();
    if let Some((name, value)) = header {
        request.headers_mut().insert(name, value.parse().unwrap());
    }
    let stream = TcpStream::connect(server.endpoint()).unwrap();
    stream
        .set_read_timeout(Some(Duration::from_secs(30)))
        .unwrap();
    tungstenite::client(request, stream).unwrap().0
}

fn receive(socket: &mut WebSocket<TcpStream>) -> Value {
    let message = socket.read().unwrap();
    assert!(message.is_text(), "{message:?}");
    let mut value = serde_json::from_slice(&message.into_data()).unwrap();
    mask(&mut value);
    value
}

fn exchange(socket: &mut WebSocket<TcpStream>, request: &str) -> Value {
    socket.send(request.into()).unwrap();
    receive(socket)
}

fn sessions(server: &Server) -> Vec<Value> {
    let post = |line: &str| round_trip(&server.endpoint(), &format!("POST /v3/{line}"));
    let create = r#"{"create_request":{"key":"YQ=="}}"#;
    let mut watch = open(server, "/v3/watch", None);
    let mut seen = vec![exchange(&mut watch, create)];
    post(r#"kv/put {"key":"YQ==","value":"MQ=="}"#);
    seen.push(receive(&mut watch));
    seen.push(exchange(&mut watch, r#"{"cancel_request":{}}"#));

    post(r#"lease/grant {"ID":7,"TTL":100}"#);
    let mut lease = open(server, "/v3beta/lease/keepalive", None);
    seen.extend([r#"{"ID":7}"#, r#"{"ID":8}"#].map(|request| exchange(&mut lease, request)));
    seen.push(receive(&mut open(server, "/v3/nothing", None)));

    post(r#"auth/user/add {"name":"root","password":"pw"}"#);
    post(r#"auth/user/grant {"user":"root","role":"root"}"#);
    post("auth/enable {}");
    let (_, _, login) = post(r#"auth/authenticate {"name":"root","password":"pw"}"#);
    let token = login[0]["token"].as_str().unwrap();
    for header in [
        None,
        Some(("sec-websocket-protocol", format!("Bearer, {token}"))),
        Some(("cookie", format!("a=b; token={token}"))),
        Some(("cookie", "token=wrong".to_owned())),
    ] {
        seen.push(exchange(&mut open(server, "/v3/watch", header), create));
    }
    seen
}

#[test]
fn streams_over_a_websocket_get_the_same_messages() {
    let servers = Servers::find().unwrap();
    let [ours, theirs] =
        [servers.a, servers.b].map(|binary| Server::start(binary, &["--bcrypt-cost=4"]).unwrap());
    let (found, expected) = (sessions(&ours), sessions(&theirs));
    for (found, expected) in found.iter().zip(&expected) {
        assert_eq!(found, expected);
    }
    assert_eq!(found[1]["result"]["events"][0]["kv"]["value"], "MQ==");
}

#[test]
fn a_unary_call_ends_its_websocket_and_a_stop_ends_the_others() {
    let mut server = Server::start(Servers::find().unwrap().a, &[]).unwrap();
    let mut put = open(&server, "/v3/kv/put", None);
    assert_eq!(
        exchange(&mut put, r#"{"key":"YQ=="}"#)["header"]["revision"],
        "2"
    );
    assert!(put.read().unwrap().is_close());

    let mut watch = open(&server, "/v3/watch", None);
    exchange(&mut watch, r#"{"create_request":{"key":"YQ=="}}"#);
    server.stop().unwrap();
    assert!(!watch.read().is_ok_and(|message| message.is_text()));
}

#[test]
fn a_large_range_is_one_object_over_http_and_a_websocket() {
    let servers = Servers::find().unwrap();
    let range = r#"{"key":"YQ==","range_end":"Yg=="}"#;
    let [ours, theirs] = [servers.a, servers.b].map(|binary| {
        let server = Server::start(binary, &[]).unwrap();
        let post = |line: String| round_trip(&server.endpoint(), &format!("POST /v3/kv/{line}"));
        for key in ["YTE=", "YTI=", "YTM="] {
            post(format!(
                r#"put {{"key":"{key}","value":"{}"}}"#,
                "QUFB".repeat(200_000)
            ));
        }
        let kvs = post(format!("range {range}")).2[0]["kvs"].clone();
        (server, kvs)
    });
    assert!(ours.1 == theirs.1);
    // etcd sends nothing over a WebSocket if the response is this large.
    let whole = exchange(&mut open(&ours.0, "/v3/kv/range", None), range);
    assert_eq!(whole["count"], "3");
    assert!(whole["kvs"] == theirs.1);
}
