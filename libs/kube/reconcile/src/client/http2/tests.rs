use std::convert::Infallible;

use bytes::Bytes;
use futures::future::try_join_all;
use futures::{AsyncReadExt as _, StreamExt as _, stream};
use http_body::Frame;
use http_body_util::StreamBody;
use hyper_util::server::conn::auto;
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_util::sync::CancellationToken;

use super::*;

/// A server on loopback. `/flood` sends without end, `/quiet` never sends, and other paths return `ok`.
struct Server {
    client: Client,
    /// One for each accepted connection. Cancelling it leaves the socket open and silent.
    connections: Arc<Mutex<Vec<CancellationToken>>>,
}

impl Server {
    async fn start(protocol: &str) -> Self {
        let pair = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        let key = pair.signing_key.serialize_der().try_into().unwrap();
        let tls = ServerConfig::builder().with_no_client_auth();
        let mut tls = tls
            .with_single_cert(vec![pair.cert.der().clone()], key)
            .unwrap();
        tls.alpn_protocols = vec![protocol.into()];
        let tls = TlsAcceptor::from(Arc::new(tls));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("https://{}", listener.local_addr().unwrap());
        let mut config = Config::new(url.parse().unwrap());
        config.root_cert = Some(vec![pair.cert.der().to_vec()]);
        let connections = Arc::new(Mutex::new(Vec::new()));
        let accepted = connections.clone();
        tokio::spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                let freeze = CancellationToken::new();
                accepted.lock().push(freeze.clone());
                tokio::spawn(serve(tls.clone(), socket, freeze));
            }
        });
        Self {
            client: client(config).unwrap(),
            connections,
        }
    }

    async fn assert_responds(&self) {
        assert_eq!(self.client.request_text(get("/")).await.unwrap(), "ok");
    }
}

async fn serve(tls: TlsAcceptor, socket: TcpStream, freeze: CancellationToken) {
    let Ok(socket) = tls.accept(socket).await else {
        return;
    };
    let service = hyper::service::service_fn(|request: Request<Incoming>| {
        let chunks = match request.uri().path() {
            "/flood" => stream::repeat(Bytes::from(vec![0; 16 << 10])).boxed(),
            "/quiet" => stream::pending().boxed(),
            _ => stream::iter([Bytes::from("ok")]).boxed(),
        };
        let frames = chunks.map(Frame::data).map(Ok::<_, Infallible>);
        std::future::ready(Ok::<_, Infallible>(Response::new(StreamBody::new(
            frames.boxed(),
        ))))
    });
    let mut builder = auto::Builder::new(TokioExecutor::new());
    builder.http2().max_concurrent_streams(120);
    let mut serving = builder
        .serve_connection(TokioIo::new(socket), service)
        .boxed();
    freeze.run_until_cancelled(&mut serving).await;
    std::future::pending::<()>().await;
}

fn get(path: &str) -> Request<Vec<u8>> {
    Request::get(path).body(Vec::new()).unwrap()
}

#[tokio::test]
async fn unread_watches_block_no_other_stream_of_their_connection() {
    let server = Server::start("h2").await;
    let watches = (0..8).map(|_| server.client.request_stream(get("/flood")));
    let mut watches = try_join_all(watches).await.unwrap();
    let mut buffer = vec![0; 3 * STREAM_WINDOW as usize];
    Box::pin(watches.remove(0))
        .read_exact(&mut buffer)
        .await
        .unwrap();
    server.assert_responds().await;
    assert_eq!(server.connections.lock().len(), 1);
}

#[tokio::test]
async fn a_second_connection_opens_only_at_the_stream_limit() {
    let server = Server::start("h2").await;
    let mut watches = Vec::new();
    for _ in 0..120 {
        watches.push(server.client.request_stream(get("/quiet")).await.unwrap());
    }
    assert_eq!(server.connections.lock().len(), 1);
    server.assert_responds().await;
    assert_eq!(server.connections.lock().len(), 2);
}

#[tokio::test]
async fn a_silent_connection_fails_its_watches() {
    let server = Server::start("h2").await;
    let watch = server.client.request_stream(get("/quiet")).await.unwrap();
    server.connections.lock()[0].cancel();
    tokio::time::pause();
    let (mut watch, mut buffer) = (Box::pin(watch), Vec::new());
    // The clock is simulated.
    let ended = tokio::time::timeout(Duration::from_secs(45), watch.read_to_end(&mut buffer)).await;
    assert!(ended.unwrap().is_err());
    tokio::time::resume();
    server.assert_responds().await;
}

#[tokio::test]
async fn a_server_without_http2_gets_http1() {
    Server::start("http/1.1").await.assert_responds().await;
}

#[tokio::test]
async fn only_http2_detects_a_dead_peer() {
    for (protocol, detects) in [("h2", true), ("http/1.1", false)] {
        let server = Server::start(protocol).await;
        let response = server.client.send(get("/").map(Body::from)).await.unwrap();
        assert_eq!(
            response.extensions().get::<DetectsDeadPeer>().is_some(),
            detects
        );
    }
}
