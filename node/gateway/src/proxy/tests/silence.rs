//! Endpoints on a machine that has lost its power, and so sends neither acknowledgements nor resets.

use std::time::Duration;

use parking_lot::Mutex;
use socket2::{SockFilter, SockRef, Socket};

use super::*;
use crate::proxy::pool::Target;

/// `BPF_RET | BPF_K` with a length of 0.
const DROP_ALL: SockFilter = SockFilter::new(0x06, 0, 0, 0);
const BODY: &str = "from the mortal endpoint";

/// An endpoint that responds with [`BODY`].
struct Mortal {
    address: SocketAddr,
    /// The listener and its connections.
    sockets: Arc<Mutex<Vec<Socket>>>,
}

impl Mortal {
    async fn start() -> Self {
        let (listener, address) = listen().await;
        let first = SockRef::from(&listener).try_clone().unwrap();
        let sockets = Arc::new(Mutex::new(vec![first]));
        let accepted = sockets.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                accepted
                    .lock()
                    .push(SockRef::from(&stream).try_clone().unwrap());
                let service = service_fn(|_| {
                    std::future::ready(Ok::<_, Infallible>(Response::new(BODY.to_owned())))
                });
                let builder = hyper::server::conn::http1::Builder::new();
                tokio::spawn(builder.serve_connection(TokioIo::new(stream), service));
            }
        });
        Self { address, sockets }
    }

    fn die(&self) {
        for socket in &*self.sockets.lock() {
            socket.attach_filter(&[DROP_ALL]).unwrap();
        }
    }

    /// Ignores new connections, as with a full backlog.
    fn overload(&self) {
        self.sockets.lock()[0].attach_filter(&[DROP_ALL]).unwrap();
    }

    fn revive(&self) {
        for socket in &*self.sockets.lock() {
            socket.detach_filter().unwrap();
        }
    }
}

/// The response to a request that must succeed.
async fn served(proxy: SocketAddr, line: &str) -> String {
    let response = exchange(proxy, line, "", "").await;
    assert!(response.starts_with("HTTP/1.1 200"), "{line}: {response}");
    response
}

async fn wait_until_suspected(proxy: &Proxy, endpoint: SocketAddr) {
    while !proxy.workers[0].pool.suspects.contains(endpoint) {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test]
async fn a_dead_endpoint_with_open_connections_is_avoided_until_it_returns() {
    let mortal = Mortal::start().await;
    let endpoints = [mortal.address, echo_server().await];
    let (proxy, address) = plain(json!([rule("/", "web")]), &endpoints).await;
    while !served(address, "GET /").await.contains(BODY) {}
    mortal.die();
    for line in ["GET /", "GET /", "POST /", "POST /"] {
        assert!(!served(address, line).await.contains(BODY));
    }
    assert!(proxy.workers[0].pool.suspects.contains(mortal.address));
    mortal.revive();
    while !served(address, "GET /").await.contains(BODY) {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test]
async fn dead_endpoints_do_not_use_up_the_attempts() {
    let mut endpoints = vec![echo_server().await];
    for _ in 0..4 {
        let mortal = Mortal::start().await;
        mortal.die();
        endpoints.push(mortal.address);
    }
    let (_proxy, address) = plain(json!([rule("/", "web")]), &endpoints).await;
    for _ in &endpoints {
        assert!(!served(address, "POST /").await.contains(BODY));
    }
}

#[tokio::test]
async fn a_request_waits_for_its_only_endpoint() {
    let mortal = Mortal::start().await;
    let (proxy, address) = plain(json!([rule("/", "web")]), &[mortal.address]).await;
    served(address, "GET /").await;
    mortal.die();
    let waiting = tokio::spawn(served(address, "POST /"));
    wait_until_suspected(&proxy, mortal.address).await;
    mortal.revive();
    assert!(waiting.await.unwrap().contains(BODY));
}

#[tokio::test]
async fn an_overloaded_endpoint_is_served_by_its_open_connections() {
    let mortal = Mortal::start().await;
    let (proxy, address) = plain(json!([rule("/", "web")]), &[mortal.address]).await;
    served(address, "GET /").await;
    mortal.overload();
    let pool = &proxy.workers[0].pool;
    let target = Target {
        address: mortal.address,
        has_fallback: true,
    };
    assert!(pool.dial(target).await.is_err());
    assert!(pool.suspects.contains(mortal.address));
    assert!(served(address, "GET /").await.contains(BODY));
}
