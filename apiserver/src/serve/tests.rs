#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::*;

struct Empty;

impl Handler for Empty {
    async fn answer(self: Arc<Self>, _: Request<Incoming>) -> Response<Body> {
        Response::default()
    }
}

#[tokio::test(start_paused = true)]
async fn a_connection_without_a_request_is_closed() {
    let (_stop, stopped) = watch::channel(false);
    // Nothing, and the beginning of HTTP/2's preface.
    for sent in ["", "PRI * HTTP/2.0\r\n"] {
        let (mut client, server) = tokio::io::duplex(1024);
        client.write_all(sent.as_bytes()).await.unwrap();
        let serving = http(
            TokioIo::new(server),
            Peer::default(),
            Arc::new(Empty),
            stopped.clone(),
        );
        let served = tokio::time::timeout(2 * HEADER_READ_TIMEOUT, serving).await;
        assert!(served.is_ok(), "{sent:?}");
        assert_eq!(client.read(&mut [0]).await.unwrap(), 0);
    }
}

/// The status of a request with `count` headers of `length` bytes.
async fn status(version: Version, count: usize, length: usize) -> u16 {
    use hyper::client::conn::{http1, http2};

    let (client, server) = tokio::io::duplex(4 << 20);
    let (client, server) = (TokioIo::new(client), TokioIo::new(server));
    let (_stop, stopped) = watch::channel(false);
    tokio::spawn(http(server, Peer::default(), Arc::new(Empty), stopped));
    let mut request = Request::get("https://kubernetes/version");
    for group in 0..count {
        request = request.header(
            "impersonate-group",
            format!("{group:x<16}").repeat(length / 16),
        );
    }
    let request = request.body(Body::default()).unwrap();
    let response = if version == Version::HTTP_2 {
        let executor = hyper_util::rt::TokioExecutor::new();
        let (mut sender, connection) = http2::handshake(executor, client).await.unwrap();
        tokio::spawn(connection);
        sender.send_request(request).await
    } else {
        let (mut sender, connection) = http1::handshake(client).await.unwrap();
        tokio::spawn(connection);
        sender.send_request(request).await
    };
    response.unwrap().status().as_u16()
}

#[tokio::test]
async fn a_user_may_be_in_thousands_of_groups() {
    for version in [Version::HTTP_11, Version::HTTP_2] {
        assert_eq!(status(version, 4000, 32).await, 200, "{version:?}");
        assert_eq!(status(version, 1, 900_000).await, 200, "{version:?}");
    }
    assert_eq!(status(Version::HTTP_11, 5000, 32).await, 431);
}
