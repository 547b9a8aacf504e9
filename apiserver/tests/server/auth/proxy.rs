//! A webhook behind an HTTP proxy.

use bytes::Bytes;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;

use super::{kubeconfig, whoami};
use crate::support::{Environment, Mock};

/// Reports the head of one CONNECT request, and tunnels it to a port on loopback.
async fn tunnel(listener: TcpListener, port: u16, heads: mpsc::Sender<String>) {
    let mut client = BufReader::new(listener.accept().await.unwrap().0);
    let mut head = String::new();
    while client.read_line(&mut head).await.unwrap() > "\r\n".len() {}
    heads.try_send(head).unwrap();
    let mut server = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
    client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.unwrap();
    // Either side may reset the connection at the end of the test.
    let _ = tokio::io::copy_bidirectional(&mut client, &mut server).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_webhook_is_called_through_its_proxy_url() {
    let mock = Mock::start(&[], |request| {
        let mut review: Value = serde_json::from_slice(request.body()).unwrap();
        review["status"] = json!({"authenticated": true, "user": {"username": "carol"}});
        let body = Bytes::from(review.to_string());
        std::future::ready(apiserver::response::bytes(200, "application/json", body))
    })
    .await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://user:secret@{}", listener.local_addr().unwrap());
    let (sender, mut heads) = mpsc::channel(1);
    tokio::spawn(tunnel(listener, mock.port, sender));

    let environment = Environment::new();
    let direct = std::fs::read(kubeconfig(&environment, &mock)).unwrap();
    let mut config: Value = serde_json::from_slice(&direct).unwrap();
    config["clusters"][0]["cluster"]["proxy-url"] = url.into();
    let path = environment.write("proxied.kubeconfig", config.to_string());
    let flag = format!("--authentication-token-webhook-config-file={path}");
    let server = environment.start(&[&flag]).await.unwrap();

    let user = whoami(&server.client, "good").await.ok();
    assert_eq!(user["status"]["userInfo"]["username"], "carol");
    let head = heads.try_recv().expect("the proxy was used");
    let (line, fields) = head.split_once("\r\n").unwrap();
    assert!(line.starts_with("CONNECT "), "{head}");
    assert!(line.contains(&format!(":{} ", mock.port)), "{head}");
    assert!(fields.contains("Basic dXNlcjpzZWNyZXQ="), "{head}");
}
