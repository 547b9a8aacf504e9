//! Tests of message forwarding and retries between clients and HTTP/1 endpoints.

use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;

use super::*;

#[derive(Default)]
struct Counts {
    connections: AtomicUsize,
    requests: AtomicUsize,
}

/// An endpoint that gives the requests of each connection these responses, and closes it at the next request.
async fn scripted(responses: &[&str]) -> (SocketAddr, Arc<Counts>) {
    let ((listener, address), counts) = (listen().await, Arc::<Counts>::default());
    let responses: Vec<String> = responses.iter().map(|it| (*it).to_owned()).collect();
    let shared = counts.clone();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            shared.connections.fetch_add(1, SeqCst);
            let (counts, mut responses) = (shared.clone(), responses.clone().into_iter());
            tokio::spawn(async move {
                loop {
                    let mut head = Vec::new();
                    while !head.ends_with(b"\r\n\r\n") {
                        head.push(stream.read_u8().await.ok()?);
                    }
                    counts.requests.fetch_add(1, SeqCst);
                    let written = stream.write_all(responses.next()?.as_bytes()).await;
                    if written.is_err() {
                        return None::<()>;
                    }
                }
            });
        }
    });
    (address, counts)
}

const OK: &str = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nhi";
const CHUNKS: &str = "5\r\nhello\r\n0\r\n\r\n";

fn fields(count: usize) -> String {
    (0..count).map(|it| format!("field-{it}: a\r\n")).collect()
}

#[tokio::test]
async fn a_request_keeps_its_body_and_fields_whatever_its_method() {
    let rules = json!([rule("/", "web"), rule("/h2", "h2")]);
    let (_proxy, address) = plain(rules, &[echo_server().await]).await;
    let chunked = format!("Transfer-Encoding: chunked\r\n{}", fields(120));
    for line in ["GET /", "DELETE /", "POST /", "GET /h2"] {
        // The echo server takes 100 fields over HTTP/1.
        let headers = match line {
            "GET /h2" => &chunked,
            _ => "Transfer-Encoding: chunked\r\n",
        };
        let response = exchange(address, line, headers, CHUNKS).await;
        assert!(response.ends_with(r#"b"hello""#), "{line}: {response}");
    }
    let compressed = "Transfer-Encoding: gzip, chunked\r\n";
    let response = exchange(address, "POST /", compressed, CHUNKS).await;
    assert!(response.starts_with("HTTP/1.1 501"), "{response}");
}

#[tokio::test]
async fn a_response_arrives_whole_whatever_the_method() {
    let both = "HTTP/1.1 200 OK\r\nContent-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\n";
    let many = format!(
        "HTTP/1.1 200 OK\r\n{}Content-Length: 0\r\n\r\n",
        fields(120)
    );
    for (sent, expected) in [
        (format!("{both}{CHUNKS}"), CHUNKS),
        (many, "field-119: a\r\n"),
        (OK.replace("200 OK", "200 Fine"), "HTTP/1.1 200 Fine\r\n"),
        (OK.replace(": 2", ": 2, 2"), "content-length: 2\r\n"),
        (
            format!("HTTP/1.1 103 Early Hints\r\n\r\n{OK}"),
            "\r\n\r\nhi",
        ),
    ] {
        let (endpoint, _) = scripted(&[&sent, &sent]).await;
        let (_proxy, address) = plain(json!([rule("/", "web")]), &[endpoint]).await;
        for line in ["GET /", "POST /"] {
            let response = exchange(address, line, "", "").await;
            assert!(response.contains(expected), "{line}: {response}");
        }
    }
}

#[tokio::test]
async fn http2_clients_send_and_get_one_content_length() {
    let (endpoint, counts) = scripted(&[&OK.replace(": 2", ": 2\r\nContent-Length: 2")]).await;
    let (_proxy, address) = plain(json!([rule("/", "web")]), &[endpoint]).await;
    let stream = TcpStream::connect(address).await.unwrap();
    let (mut sender, connection) = h2::client::handshake(stream).await.unwrap();
    tokio::spawn(connection);
    let mut get = async |lengths: &[&str]| {
        let request = Request::get("http://a/");
        let request = (lengths.iter()).fold(request, |all, it| all.header("content-length", *it));
        let sent = sender.send_request(request.body(()).unwrap(), true);
        sent.unwrap().0.await
    };
    let response = get(&[]).await.unwrap();
    assert_eq!(
        response.headers().get_all("content-length").iter().count(),
        1
    );
    // An endpoint that believed the second would take the next request for this one's body.
    let response = get(&["0", "5"]).await;
    assert!(response.map_or_else(|error| error.is_reset(), |it| it.status() == 400));
    assert_eq!(counts.requests.load(SeqCst), 1);
}

#[tokio::test]
async fn an_invalid_response_is_not_requested_again() {
    for sent in [
        "SSH-2.0\r\n\r\n",
        &OK.replace(": 2", ": 2\r\nContent-Length: 1"),
        &format!("HTTP/1.1 200 OK\r\n{}\r\n", fields(MAX_HEADERS + 1)),
        &format!("HTTP/1.1 200 OK\r\nA: {}\r\n\r\n", "a".repeat(200_000)),
        &format!("HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip, chunked\r\n\r\n{CHUNKS}"),
    ] {
        let (first, second) = (scripted(&[sent]).await, scripted(&[sent]).await);
        let (_proxy, address) = plain(json!([rule("/", "web")]), &[first.0, second.0]).await;
        let response = exchange(address, "GET /", "", "").await;
        assert!(
            response.starts_with("HTTP/1.1 502"),
            "{sent:.80}: {response}"
        );
        let requests = first.1.requests.load(SeqCst) + second.1.requests.load(SeqCst);
        assert_eq!(requests, 1, "{sent:.80}");
    }
}

#[tokio::test]
async fn an_endpoint_that_drops_a_request_gets_it_once() {
    let (endpoint, counts) = scripted(&[]).await;
    let (_proxy, address) = plain(json!([rule("/", "web")]), &[endpoint]).await;
    let response = exchange(address, "GET /", "", "").await;
    assert!(response.starts_with("HTTP/1.1 502"), "{response}");
    assert_eq!(counts.requests.load(SeqCst), 1);
}

#[tokio::test]
async fn connections_are_reused_and_only_safe_requests_outlive_a_stale_one() {
    let trailers = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nSum: 1\r\n\r\n";
    for (method, status, connections) in [("GET", 200, 2), ("DELETE", 502, 1), ("POST", 502, 1)] {
        let (endpoint, counts) = scripted(&[OK, trailers]).await;
        let (_proxy, address) = plain(json!([rule("/", "web")]), &[endpoint]).await;
        // One client connection, so that one worker's pool serves all requests.
        let mut stream = TcpStream::connect(address).await.unwrap();
        let get = "GET / HTTP/1.1\r\nHost: a\r\n\r\n";
        let last = format!("{method} / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
        let requests = format!("{get}{get}{last}");
        stream.write_all(requests.as_bytes()).await.unwrap();
        let mut responses = String::new();
        stream.read_to_string(&mut responses).await.unwrap();
        let (_, last) = responses.rsplit_once("HTTP/1.1 ").unwrap();
        assert!(last.starts_with(&status.to_string()), "{responses}");
        assert_eq!(counts.connections.load(SeqCst), connections, "{method}");
    }
}
