use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::Duration;

use futures::FutureExt as _;
use http::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, copy_bidirectional, duplex};
use tokio::net::TcpListener;
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};

use super::*;

const NODE: &str = "edge";
const MINUTE: Duration = Duration::from_secs(60);

#[derive(Default)]
struct Server {
    registry: Arc<Registry>,
    is_direct: AtomicBool,
    /// The generation of the node's certificate, and the oldest that is valid.
    certificate: AtomicUsize,
    oldest_valid: AtomicUsize,
    upgrades: AtomicUsize,
    /// Silences the open connections.
    nat_reset: Notify,
}

impl Server {
    fn connect(self: Arc<Self>) -> DuplexStream {
        let ((node, mut inside), (mut outside, io)) = (duplex(1 << 16), duplex(1 << 16));
        let server = self.clone();
        tokio::spawn(async move {
            tokio::select! {
                _ = copy_bidirectional(&mut inside, &mut outside) => {}
                () = server.nat_reset.notified() => std::future::pending::<()>().await,
            }
        });
        let service = service_fn(move |request| self.clone().respond(request));
        tokio::spawn(
            http1::Builder::new()
                .serve_connection(TokioIo::new(io), service)
                .with_upgrades(),
        );
        node
    }

    async fn respond(
        self: Arc<Self>,
        request: Request<Incoming>,
    ) -> Result<http::Response<String>, Infallible> {
        let (server, certificate) = (self.clone(), self.certificate.load(SeqCst));
        let is_valid: IsValid = Box::new(move || certificate >= server.oldest_valid.load(SeqCst));
        let probe = std::future::ready(self.is_direct.load(SeqCst));
        let (parts, _) = request.into_parts();
        let response = self.registry.respond(NODE, parts, is_valid, probe).await;
        self.upgrades
            .fetch_add(usize::from(response.status().is_informational()), SeqCst);
        Ok(response.map(|()| String::new()))
    }

    /// Whether a stream reaches a node that has no kubelet.
    async fn reaches_node(&self) -> bool {
        self.registry.has(NODE) && matches!(self.registry.open(NODE).await, Err(Error::Kubelet))
    }
}

/// Starts a node that reaches its servers only through `urls`, each of which leads to all in turn.
fn start<const N: usize>(urls: &[&str], kubelet: Vec<SocketAddr>) -> [Arc<Server>; N] {
    let servers: [Arc<Server>; N] = std::array::from_fn(|_| Arc::default());
    let advertised: Vec<String> = (0..N).map(|it| format!("private-{it}")).collect();
    let urls = urls
        .iter()
        .map(|it| (*it).to_owned())
        .chain(advertised.clone())
        .collect();
    let (_, known) = watch::channel(Servers { urls, advertised });
    let (backends, next) = (servers.clone(), AtomicUsize::new(0));
    tokio::spawn(run(known, kubelet, move |url: String| {
        if url.starts_with("private") {
            return std::future::pending::<io::Result<DuplexStream>>().boxed();
        }
        let backend = backends[next.fetch_add(1, SeqCst) % N].clone();
        std::future::ready(Ok(backend.connect())).boxed()
    }));
    servers
}

#[tokio::test]
async fn streams_are_independent_and_end_with_the_credentials() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let [server] = start::<1>(&["a"], vec![listener.local_addr().unwrap()]);
    let mut unread = server.registry.open(NODE).await.unwrap();
    let (mut flood, _) = listener.accept().await.unwrap();
    let (data, mut sent) = (vec![7_u8; 1 << 20], 0);
    while timeout(Duration::from_millis(200), flood.write_all(&data))
        .await
        .is_ok()
    {
        sent += 1;
        assert!(sent < 100, "no backpressure");
    }

    let mut stream = server.registry.open(NODE).await.unwrap();
    let (mut kubelet, _) = listener.accept().await.unwrap();
    stream.write_all(b"logs").await.unwrap();
    kubelet.read_exact(&mut [0; 4]).await.unwrap();
    tokio::spawn(async move { kubelet.write_all(&data).await });
    assert_eq!(stream.read_to_end(&mut Vec::new()).await.unwrap(), 1 << 20);

    server.oldest_valid.store(1, SeqCst);
    assert!(
        timeout(MINUTE, unread.read_to_end(&mut Vec::new()))
            .await
            .is_ok()
    );
}

#[tokio::test(start_paused = true)]
async fn a_tunnel_exists_only_while_the_port_is_blocked() {
    let [server] = start::<1>(&["a"], Vec::new());
    for is_direct in [true, false, true] {
        server.is_direct.store(is_direct, SeqCst);
        sleep(MINUTE).await;
        assert_eq!(server.reaches_node().await, !is_direct);
    }
    assert_eq!(server.upgrades.load(SeqCst), 1);
}

#[tokio::test(start_paused = true)]
async fn every_server_behind_a_load_balancer_gets_a_tunnel() {
    let servers = start::<3>(&["balancer"], Vec::new());
    sleep(MINUTE / 10).await;
    for server in servers {
        assert!(server.reaches_node().await);
        assert!(!server.registry.has("other"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_tunnel_outlasts_a_second_url_and_a_renewal() {
    let [server] = start::<1>(&["a", "b"], Vec::new());
    sleep(MINUTE / 10).await;
    let upgrades = server.upgrades.load(SeqCst);
    for generation in [&server.certificate, &server.oldest_valid] {
        generation.store(1, SeqCst);
        sleep(MINUTE).await;
    }
    assert!(server.reaches_node().await);
    assert_eq!(server.upgrades.load(SeqCst), upgrades);
}

#[tokio::test(start_paused = true)]
async fn a_request_waits_for_a_silent_tunnel_to_be_replaced() {
    let [server] = start::<1>(&["a"], Vec::new());
    sleep(MINUTE / 10).await;
    server.nat_reset.notify_waiters();
    sleep(Duration::from_secs(1)).await;
    assert!(server.reaches_node().await);
    assert_eq!(server.upgrades.load(SeqCst), 2);
}
