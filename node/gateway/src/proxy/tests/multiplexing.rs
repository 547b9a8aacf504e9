//! Connections to HTTP/2 endpoints.

use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use h2::server::SendResponse;
use http::StatusCode;

use super::super::body::Body;
use super::super::retry;
use super::*;
use crate::backend::Backend;

/// Longer than any step takes on a loaded machine.
const TIMEOUT: Duration = Duration::from_secs(60);

/// One worker's pool, and an endpoint that allows two streams on a connection.
struct Setup {
    pool: Arc<Pool>,
    backend: Arc<Backend>,
    connections: Arc<AtomicUsize>,
    requests: Arc<AtomicUsize>,
}

impl Setup {
    async fn new() -> Self {
        let (listener, address) = listen().await;
        let setup = Self {
            pool: Arc::default(),
            backend: backend_at(address),
            connections: Arc::default(),
            requests: Arc::default(),
        };
        let (connections, requests) = (setup.connections.clone(), setup.requests.clone());
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let is_first = connections.fetch_add(1, SeqCst) == 0;
                tokio::spawn(serve(stream, is_first, requests.clone()));
            }
        });
        setup
    }

    fn send(&self, method: &str, path: &str) -> impl Future<Output = Sent> + use<> {
        let request = Request::builder().method(method);
        let request = request.uri(format!("http://a{path}")).body(()).unwrap();
        let (pool, backend) = (self.pool.clone(), self.backend.clone());
        async move {
            retry::send(
                &pool,
                &backend,
                request.into_parts().0,
                Body::default(),
                &mut retry::Attempts::default(),
            )
            .await
        }
    }

    async fn status(&self, method: &str, path: &str) -> StatusCode {
        let sent = tokio::time::timeout(TIMEOUT, self.send(method, path)).await;
        sent.unwrap().map_or_else(|it| it, |it| it.status())
    }
}

/// An HTTP/2 backend with one endpoint.
fn backend_at(address: SocketAddr) -> Arc<Backend> {
    let mut objects = Objects::default();
    objects.gateway(json!([listener(80, "")]));
    objects.service("h2", "kubernetes.io/h2c", &[address]);
    objects.route("web", &[], json!([rule("/", "h2")]));
    let (table, request) = (objects.build().0, Request::new(()).into_parts().0);
    let listener = table.shared().ports[&80].listeners.best("a").unwrap();
    let (action, _) = table.shared().route(80, listener, "a", &request).unwrap();
    action.backends[0].clone().unwrap()
}

type Sent = Result<Response<Body>, StatusCode>;

/// The path selects the behaviour. Only the first connection refuses, closes or hangs.
async fn serve(stream: TcpStream, is_first: bool, requests: Arc<AtomicUsize>) {
    let mut builder = h2::server::Builder::new();
    let handshake = builder.max_concurrent_streams(2).handshake(stream);
    let (mut connection, mut watches) = (handshake.await.unwrap(), Vec::new());
    while let Some(Ok((request, respond))) = connection.accept().await {
        let mut respond: SendResponse<Bytes> = respond;
        requests.fetch_add(1, SeqCst);
        match request.uri().path() {
            "/watch" => watches.push(respond.send_response(Response::new(()), false).unwrap()),
            "/reset" => respond.send_reset(h2::Reason::INTERNAL_ERROR),
            "/refuse" if is_first => respond.send_reset(h2::Reason::REFUSED_STREAM),
            "/close" if is_first => return,
            "/hang" if is_first => std::future::pending().await,
            "/drain" => {
                watches.push(respond.send_response(Response::new(()), false).unwrap());
                connection.graceful_shutdown();
            }
            _ => drop(respond.send_response(Response::new(()), true).unwrap()),
        }
    }
}

#[tokio::test]
async fn long_streams_do_not_block_other_requests() {
    let setup = Setup::new().await;
    // All at once, before the endpoint's limit is known.
    let watches: JoinSet<_> = (0..6).map(|_| setup.send("GET", "/watch")).collect();
    let watches = tokio::time::timeout(TIMEOUT, watches.join_all()).await;
    assert!(watches.as_ref().unwrap().iter().all(Result::is_ok));
    assert_eq!(setup.connections.load(SeqCst), 3);
    for _ in 0..5 {
        assert_eq!(setup.status("GET", "/").await, 200);
    }
    assert_eq!(setup.connections.load(SeqCst), 4);
    assert_eq!(setup.requests.load(SeqCst), 11);
}

#[tokio::test]
async fn a_request_is_repeated_only_if_that_is_safe_and_never_on_a_failed_connection() {
    for (method, path, status, requests, connections) in [
        ("POST", "/refuse", 200, 2, 2),
        ("GET", "/close", 200, 2, 2),
        ("POST", "/close", 502, 1, 2),
        ("GET", "/reset", 502, 1, 1),
    ] {
        let setup = Setup::new().await;
        assert_eq!(setup.status("GET", "/").await, 200);
        assert_eq!(setup.status(method, path).await, status, "{method} {path}");
        assert_eq!(setup.requests.load(SeqCst), 1 + requests, "{method} {path}");
        assert_eq!(setup.status("POST", "/").await, 200);
        assert_eq!(
            setup.connections.load(SeqCst),
            connections,
            "{method} {path}"
        );
    }
}

#[tokio::test]
async fn draining_connections_cost_no_request() {
    let setup = Setup::new().await;
    let mut streams = Vec::new();
    for _ in 0..8 {
        streams.push(setup.send("POST", "/drain").await.unwrap());
    }
    assert_eq!(setup.status("POST", "/").await, 200);
}

#[tokio::test]
async fn pings_find_an_endpoint_that_hangs() {
    let setup = Setup::new().await;
    assert_eq!(setup.status("GET", "/").await, 200);
    tokio::time::pause();
    let hour = Duration::from_secs(3600);
    let sent = tokio::time::timeout(hour, setup.send("POST", "/hang")).await;
    assert_eq!(sent.unwrap().err(), Some(StatusCode::BAD_GATEWAY));
    tokio::time::resume();
    assert_eq!(setup.status("POST", "/").await, 200);
}
