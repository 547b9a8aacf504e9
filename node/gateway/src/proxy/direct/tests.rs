use tokio::io::duplex;

use super::*;

/// The status, body and trailers of a response that arrives in pieces of this size, and whether the connection can be
/// reused. The endpoint closes the connection after it.
async fn receive(method: &str, response: &str, piece: usize) -> Result<(String, bool), BoxError> {
    let (ours, mut theirs) = duplex(piece);
    let endpoint = async {
        let mut request = Vec::new();
        while !request.ends_with(b"\r\n\r\n") {
            request.push(theirs.read_u8().await.unwrap());
        }
        _ = theirs.write_all(response.as_bytes()).await;
        _ = theirs.shutdown().await;
    };
    let proxy = async {
        let mut direct = Direct::new(ours);
        let head = direct
            .send(&Request::builder().method(method).body(())?)
            .await?;
        let mut text = format!("{} ", head.status().as_u16());
        while let Some(frame) = std::future::poll_fn(|cx| direct.poll_frame(cx)).await {
            match frame?.into_data() {
                Ok(data) => text += str::from_utf8(&data)?,
                Err(frame) => text += &format!("{:?}", frame.into_trailers().unwrap()),
            }
        }
        Ok((text, direct.is_reusable()))
    };
    tokio::join!(endpoint, proxy).1
}

const CHUNKED: &str = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nContent-Length: 1\r\n\r\n";

#[tokio::test]
async fn bodies_are_delimited_wherever_the_reads_end() {
    let chunks = format!("{CHUNKED}2;a=b\r\nhi\r\nA\r\n0123456789\r\n0\r\n");
    #[rustfmt::skip]
    let cases = [
        ("GET", "HTTP/1.1 200 OK\r\nContent-Length: 2\r\nEmpty:\r\n\r\nhi", "200 hi", true),
        ("GET", "HTTP/1.1 200 OK\r\nContent-Length: 2, 2\r\nConnection: a, Close\r\n\r\nhi", "200 hi", false),
        ("GET", "HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n", "200 ", false),
        ("GET", "HTTP/1.1 200 OK\r\n\r\nhi", "200 hi", false),
        ("GET", "HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 204 No Content\r\n\r\n", "204 ", true),
        ("GET", "HTTP/1.1 304 Not Modified\r\nContent-Length: 9\r\n\r\n", "304 ", true),
        ("HEAD", CHUNKED, "200 ", true),
        ("GET", &format!("{chunks}\r\n"), "200 hi0123456789", true),
        ("GET", &format!("{chunks}Sum: 1\r\n\r\n"), "200 hi0123456789{\"sum\": \"1\"}", true),
    ];
    for (method, response, text, is_reusable) in cases {
        for piece in [1, 2, 7, 1000] {
            let received = receive(method, response, piece).await.unwrap();
            assert_eq!(received, (text.to_owned(), is_reusable), "{response:?}");
        }
    }
    let excess = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nhiHTTP/1.1 200";
    let received = receive("GET", excess, 1000).await.unwrap();
    assert_eq!(received, ("200 hi".to_owned(), false));
}

#[tokio::test]
async fn malformed_and_truncated_responses_are_errors() {
    for response in [
        "",
        "SSH-2.0\r\n\r\n",
        "HTTP/1.1 101 Switching Protocols\r\n\r\n",
        "HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nhi",
        "HTTP/1.1 200 OK\r\nContent-Length: +2\r\n\r\nhi",
        "HTTP/1.1 200 OK\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\nhi",
        &format!("HTTP/1.1 200 OK\r\nA: {}\r\n\r\n", "a".repeat(200_000)),
        &format!("{CHUNKED}1\r\nhi\r\n0\r\n\r\n"),
        &format!("{CHUNKED}\r\n\r\n"),
        &format!("{CHUNKED}2\r\nhi\r\n"),
    ] {
        let received = receive("GET", response, 1000).await;
        assert!(received.is_err(), "{response:.80?}");
    }
}

#[test]
fn a_request_never_announces_a_body() {
    let request = Request::put("/a?b").header("content-length", "5");
    let request = request.header("transfer-encoding", "chunked").body(());
    let mut out = Vec::new();
    encode(&request.unwrap(), &mut out);
    assert_eq!(out, b"PUT /a?b HTTP/1.1\r\ncontent-length: 0\r\n\r\n");
}
