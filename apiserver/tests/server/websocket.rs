//! Watches and logs over WebSocket.

use futures::StreamExt as _;
use http::Method;
use serde_json::{Value, json};
use tokio::io::AsyncReadExt as _;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::Role;

use crate::support::{ApiServer, Client, Mock};

const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";
const ORIGIN: (&str, &str) = ("origin", "https://localhost");

type Socket = WebSocketStream<reqwest::Upgraded>;

/// Returns the socket and the negotiated subprotocol, or the status code.
async fn open(
    client: &Client,
    path: &str,
    headers: &[(&str, &str)],
) -> Result<(Socket, String), u16> {
    let handshake = [
        ("connection", "Upgrade"),
        ("upgrade", "websocket"),
        ("sec-websocket-version", "13"),
        ("sec-websocket-key", "MDEyMzQ1Njc4OWFiY2RlZg=="),
    ];
    let request = handshake.iter().chain(headers).fold(
        client.request(Method::GET, path),
        |request, (name, value)| request.header(*name, *value),
    );
    let response = request.send().await.unwrap();
    if response.status() != 101 {
        return Err(response.status().as_u16());
    }
    let protocol = response.headers().get("sec-websocket-protocol");
    let protocol = protocol.map_or("", |it| it.to_str().unwrap()).to_owned();
    let io = response.upgrade().await.unwrap();
    Ok((
        WebSocketStream::from_raw_socket(io, Role::Client, None).await,
        protocol,
    ))
}

async fn next(socket: &mut Socket) -> Message {
    socket.next().await.unwrap().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn watches_and_logs_are_sent_as_messages() {
    let server = ApiServer::start(&["--disable-admission-plugins=ServiceAccount"]).await;
    watch_events(&server.client).await;
    rejected_handshakes(&server.client).await;
    logs(&server.client).await;
}

async fn watch_events(client: &Client) {
    for name in ["a", "b"] {
        client
            .post(CONFIG_MAPS, &json!({"metadata": {"name": name}}))
            .await
            .ok();
    }
    let path = format!("{CONFIG_MAPS}?watch=true");
    let (mut socket, protocol) = open(client, &path, &[ORIGIN, ("sec-websocket-protocol", "mine")])
        .await
        .unwrap();
    assert_eq!(protocol, "mine");
    let mut events = Vec::new();
    for at in 0..3 {
        if at == 2 {
            client.delete(&format!("{CONFIG_MAPS}/a")).await.ok();
        }
        let message = next(&mut socket).await;
        assert!(message.is_text());
        let event: Value = serde_json::from_slice(&message.into_data()).unwrap();
        events.push(json!([event["type"], event["object"]["metadata"]["name"]]));
    }
    assert_eq!(
        json!(events),
        json!([["ADDED", "a"], ["ADDED", "b"], ["DELETED", "a"]])
    );

    let protobuf = ("accept", "application/vnd.kubernetes.protobuf");
    let (mut socket, _) = open(
        client,
        &format!("{path}&timeoutSeconds=2"),
        &[ORIGIN, protobuf],
    )
    .await
    .unwrap();
    let message = next(&mut socket).await;
    assert!(message.is_binary());
    assert!(message.into_data().starts_with(b"\n\x05ADDED"));
    assert!(next(&mut socket).await.is_close());
}

async fn rejected_handshakes(client: &Client) {
    let path = format!("{CONFIG_MAPS}?watch=true");
    let code = async |client: &Client, headers| open(client, &path, headers).await.err();
    assert_eq!(code(client, &[]).await, Some(403));
    assert_eq!(
        code(client, &[ORIGIN, ("sec-websocket-protocol", "a, b")]).await,
        Some(400)
    );
    assert_eq!(
        code(&client.with_token("alice"), &[ORIGIN]).await,
        Some(403)
    );
}

async fn logs(client: &Client) {
    let respond = |_| std::future::ready(apiserver::response::bytes(200, "text/plain", "hello\n"));
    let kubelet = Mock::start(&[], respond).await;
    let status = json!({
        "addresses": [{"type": "InternalIP", "address": "127.0.0.1"}],
        "daemonEndpoints": {"kubeletEndpoint": {"Port": kubelet.port}},
    });
    client
        .post(
            "/api/v1/nodes",
            &json!({"metadata": {"name": "n"}, "status": status}),
        )
        .await
        .ok();
    let pods = "/api/v1/namespaces/default/pods";
    let spec = json!({"nodeName": "n", "containers": [{"name": "c", "image": "i"}]});
    client
        .post(pods, &json!({"metadata": {"name": "p"}, "spec": spec}))
        .await
        .ok();
    let path = format!("{pods}/p/log");
    for (protocol, empty, line) in [
        (
            "binary.k8s.io",
            Message::binary(""),
            Message::binary("hello\n"),
        ),
        (
            "base64.binary.k8s.io",
            Message::text(""),
            Message::text("aGVsbG8K"),
        ),
    ] {
        let (mut socket, chosen) = open(client, &path, &[("sec-websocket-protocol", protocol)])
            .await
            .unwrap();
        assert_eq!(chosen, protocol);
        assert_eq!(next(&mut socket).await, empty);
        assert_eq!(next(&mut socket).await, line);
        assert!(next(&mut socket).await.is_close());
        // The server ends its side although the client has not answered.
        assert_eq!(socket.get_mut().read(&mut [0]).await.unwrap(), 0);
    }
    assert_eq!(
        open(client, &path, &[("sec-websocket-protocol", "other")])
            .await
            .err(),
        Some(403)
    );
}
