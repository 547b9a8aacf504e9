#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::sync::atomic::{AtomicUsize, Ordering};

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
        let serving = http(server, Peer::default(), Arc::new(Empty), stopped.clone());
        let served = tokio::time::timeout(2 * HEADER_READ_TIMEOUT, serving).await;
        assert!(served.is_ok(), "{sent:?}");
        assert_eq!(client.read(&mut [0]).await.unwrap(), 0);
    }
}

/// The status of a request with `count` headers of `length` bytes.
async fn status(version: Version, count: usize, length: usize) -> u16 {
    use hyper::client::conn::{http1, http2};

    let (client, server) = tokio::io::duplex(4 << 20);
    let client = TokioIo::new(client);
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

#[tokio::test]
async fn a_url_may_have_64_kib() {
    for (length, status) in [(65_534, "200"), (65_535, "414")] {
        let mut client = connect();
        let head = format!("GET /{} HTTP/1.1\r\n\r\n", "a".repeat(length - 1));
        client.write_all(head.as_bytes()).await.unwrap();
        assert_eq!(next_status(&mut client).await, status);
    }
}

fn connect() -> tokio::io::DuplexStream {
    let (client, server) = tokio::io::duplex(4 << 20);
    tokio::spawn(async {
        let (_stop, stopped) = watch::channel(false);
        http(server, Peer::default(), Arc::new(Empty), stopped).await
    });
    client
}

async fn next_status(client: &mut tokio::io::DuplexStream) -> String {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        head.push(client.read_u8().await.unwrap());
    }
    String::from_utf8_lossy(&head[9..12]).into_owned()
}

#[tokio::test(start_paused = true)]
async fn a_connection_may_rest_for_a_minute_between_requests() {
    let mut client = connect();
    for _ in 0..2 {
        client.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
        assert_eq!(next_status(&mut client).await, "200");
        tokio::time::sleep(Duration::from_secs(60)).await;
    }
}

const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
const SETTINGS: u8 = 4;
const GOAWAY: u8 = 7;
/// `GET https://k/`, from HPACK's static table.
const GET: &[u8] = b"\x82\x87\x84\x01\x01k";

fn frame(kind: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    // The headers are complete, and no body follows.
    let flags = if kind == HEADERS { 5 } else { 0 };
    let length = u8::try_from(payload.len()).unwrap();
    [
        &[0, 0, length, kind, flags],
        &stream.to_be_bytes()[..],
        payload,
    ]
    .concat()
}

/// Whether an HTTP/2 connection answers a request after these frames and a pause.
async fn serves_after(frames: impl Iterator<Item = Vec<u8>>, pause: Duration) -> bool {
    let mut client = connect();
    let mut start = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
    start.extend(frame(SETTINGS, 0, &[]));
    start.extend(frame(HEADERS, 1, GET));
    start.extend(frames.flatten());
    client.write_all(&start).await.unwrap();
    tokio::time::sleep(pause).await;
    let last = 99_999;
    let _ = client.write_all(&frame(HEADERS, last, GET)).await;
    let mut head = [0; 9];
    while client.read_exact(&mut head).await.is_ok() && head[3] != GOAWAY {
        if head[3] == HEADERS && head[5..] == last.to_be_bytes() {
            return true;
        }
        let length = usize::from(u16::from_be_bytes([head[1], head[2]]));
        client.read_exact(&mut vec![0; length]).await.unwrap();
    }
    false
}

/// A controller whose context ends cancels all its requests at once. Its watches share their connection.
#[tokio::test(start_paused = true)]
async fn cancelled_requests_do_not_end_their_connection() {
    let cancel = |id| {
        [
            frame(HEADERS, id, GET),
            frame(RST_STREAM, id, &[0, 0, 0, 8]),
        ]
    };
    let frames = (3..300).step_by(2).flat_map(cancel);
    assert!(serves_after(frames, Duration::from_secs(1)).await);
}

#[tokio::test(start_paused = true)]
async fn malformed_requests_do_not_add_up_to_the_end_of_their_connection() {
    let without_scheme = (3..4000)
        .step_by(2)
        .map(|id| frame(HEADERS, id, b"\x82\x84"));
    assert!(serves_after(without_scheme, Duration::from_secs(1)).await);
}

#[tokio::test(start_paused = true)]
async fn a_paused_client_keeps_its_connection() {
    assert!(serves_after(std::iter::empty(), Duration::from_secs(80)).await);
}

/// Responds with endless chunks of 64 KiB, and counts them.
#[derive(Default)]
struct Endless(AtomicUsize);

impl Handler for Endless {
    async fn answer(self: Arc<Self>, _: Request<Incoming>) -> Response<Body> {
        let chunks = futures::stream::repeat_with(move || {
            self.0.fetch_add(1, Ordering::Relaxed);
            Bytes::from(vec![0; 64 << 10])
        });
        Response::new(crate::chain::body::stream(chunks))
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_that_stops_reading_holds_two_chunks() {
    let (mut client, server) = tokio::io::duplex(1024);
    let (_stop, stopped) = watch::channel(false);
    let handler = Arc::new(Endless::default());
    tokio::spawn(http(server, Peer::default(), handler.clone(), stopped));
    client.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
    for (read, made) in [(0, 2), (10 * (64 << 10) + 5000, 12)] {
        client.read_exact(&mut vec![0; read]).await.unwrap();
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert_eq!(handler.0.load(Ordering::Relaxed), made);
    }
}
