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
