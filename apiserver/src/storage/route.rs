//! The gRPC transport to etcd: a channel to `--etcd-servers`, or direct calls into the in-process store.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use dial::{Stream, Target};
use futures::future::BoxFuture;
use http_body::Frame;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use proto::etcdserverpb::{TxnRequest, TxnResponse};
use tonic::transport::{Channel, Endpoint};
use tower::ServiceExt as _;
use tower::util::BoxCloneSyncService;

use super::{Lost, Route};

/// The interval of HTTP/2 keepalive pings, which detect a store that vanished without closing the connection.
const PING_INTERVAL: Duration = Duration::from_secs(30);
const PING_TIMEOUT: Duration = Duration::from_secs(10);
/// The time limit for connecting to one server, including the TLS handshake.
const DIAL_TIMEOUT: Duration = Duration::from_secs(10);
/// The HTTP/2 flow-control window of a stream from the store.
const STREAM_WINDOW: u32 = 4 * 1024 * 1024;
const CONNECTION_WINDOW: u32 = 16 * 1024 * 1024;
const WATCH_PATH: &str = "/etcdserverpb.Watch/Watch";
/// The windows of the watches [`ForClient`]. Thousands can stall before they hold up the others.
const CLIENT_STREAM_WINDOW: u32 = 64 * 1024;
const CLIENTS_CONNECTION_WINDOW: u32 = 1 << 30;

/// The extension of a watch that is read at the pace of a client of the API. There may be many, so they share a connection.
#[derive(Clone, Copy)]
pub(super) struct ForClient;

/// The connection of the watches [`ForClient`].
struct ClientsChannel {
    /// The number of the target that the other requests had when it was opened.
    target: usize,
    channel: Channel,
}

/// Returns a transport to the first reachable server, which fails over to the next when its connection is lost.
/// Each watch of the cache has a connection of its own, so that no response queues behind its events. It goes to the server of the
/// other requests, and ends when that loses its leader.
///
/// # Errors
/// A URL is invalid.
pub fn to_servers(servers: &[String], tls: Option<tls::Client>) -> Result<Route, Lost> {
    let targets: Vec<Target> = servers.iter().map(|server| Target::parse(server)).collect();
    let first = servers
        .first()
        .ok_or_else(|| Lost("--etcd-servers must be specified".to_owned()))?;
    let scheme = if tls.is_some() { "https" } else { "http" };
    let host = first
        .split_once("://")
        .map_or(first.as_str(), |(_, host)| host);
    let host = host.split('/').next().unwrap_or_default();
    let uri = match Target::parse(first) {
        Target::Unix(_) => format!("{scheme}://localhost"),
        Target::Tcp(_) => format!("{scheme}://{host}"),
    };
    let endpoint = Endpoint::from_shared(uri).map_err(|error| Lost(error.to_string()))?;
    let endpoint = endpoint
        .http2_keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(PING_TIMEOUT)
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW);
    // The service is cloned for each request.
    let endpoint = Arc::new(endpoint);
    let next = Arc::new(AtomicUsize::new(0));
    let targets = Arc::new(targets);
    let shared = channel(&endpoint, targets.clone(), tls.clone(), next.clone());
    let for_clients = Arc::new(Mutex::new(None::<ClientsChannel>));
    let service = tower::service_fn(move |mut request: http::Request<tonic::body::Body>| {
        if request.uri().path() != WATCH_PATH {
            return shared.clone().oneshot(request);
        }
        let required = http::HeaderValue::from_static("true");
        request.headers_mut().insert("hasleader", required);
        let current = next.load(Ordering::Relaxed).saturating_sub(1);
        let open = |endpoint: &Endpoint| {
            channel(
                endpoint,
                targets.clone(),
                tls.clone(),
                Arc::new(current.into()),
            )
        };
        if request.extensions().get::<ForClient>().is_none() {
            return open(&endpoint).oneshot(request);
        }
        let mut slot = for_clients.lock();
        slot.take_if(|it| it.target != current);
        let opened = slot.get_or_insert_with(|| {
            let endpoint = Endpoint::clone(&endpoint)
                .initial_stream_window_size(CLIENT_STREAM_WINDOW)
                .initial_connection_window_size(CLIENTS_CONNECTION_WINDOW);
            ClientsChannel {
                target: current,
                channel: open(&endpoint),
            }
        });
        opened.channel.clone().oneshot(request)
    });
    let service = service.map_err(|error| Lost(error_chain(&error)));
    Ok(BoxCloneSyncService::new(service))
}

/// A channel that dials the targets in turn, beginning with the `next`.
fn channel(
    endpoint: &Endpoint,
    targets: Arc<Vec<Target>>,
    tls: Option<tls::Client>,
    next: Arc<AtomicUsize>,
) -> Channel {
    let connector = tower::service_fn(move |_: http::Uri| {
        let (next, targets, tls) = (next.clone(), targets.clone(), tls.clone());
        async move {
            let mut last = io::Error::other("no etcd servers configured");
            for _ in 0..targets.len() {
                // Also after a success: a server that hangs still accepts connections.
                let target = &targets[next.fetch_add(1, Ordering::Relaxed) % targets.len()];
                match tokio::time::timeout(DIAL_TIMEOUT, connect(target, tls.as_ref())).await {
                    Ok(Ok(stream)) => return Ok(TokioIo::new(stream)),
                    Ok(Err(why)) => last = why,
                    Err(elapsed) => last = elapsed.into(),
                }
            }
            Err(last)
        }
    });
    endpoint.connect_with_connector_lazy(connector)
}

/// Opens a connection for gRPC. etcd selects the protocol by ALPN, so TLS must offer HTTP/2.
async fn connect(target: &Target, tls: Option<&tls::Client>) -> io::Result<Stream> {
    // Only the text is kept, which already ends with that of its cause.
    let stream = target.stream(None).await;
    let stream = stream.map_err(|error| io::Error::other(error.to_string()))?;
    let Some(tls) = tls else {
        return Ok(stream);
    };
    // As in etcd's client, a socket's file name stands for its address.
    let (Target::Tcp(address) | Target::Unix(address)) = target;
    let address = address.rsplit('/').next().unwrap_or(address);
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    match tls.connect(host, stream).await {
        Ok(stream) => Ok(Box::pin(stream)),
        Err(why) => Err(io::Error::other(format!(
            "authentication handshake failed: {why}"
        ))),
    }
}

/// Formats an error with its chain of causes.
fn error_chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(error) = source {
        text = format!("{text}: {error}");
        source = error.source();
    }
    text
}

/// A route to the store of this process. The store's code runs in the caller's task, where its panic must not be caught.
#[must_use]
pub fn to_own(routes: tonic::service::Routes) -> Route {
    let routes = routes.prepare().into_axum_router();
    let service = routes
        .map_request(|request: http::Request<tonic::body::Body>| request.map(axum::body::Body::new))
        .map_response(|response: http::Response<axum::body::Body>| {
            response.map(|body| tonic::body::Body::new(StoreBody(body)))
        })
        // The router's future calls the handler when it is first polled.
        .map_future(faults::fatal_async);
    BoxCloneSyncService::new(service.map_err(|error| match error {}))
}

/// A response of the store of this process, which computes a stream when it is polled.
struct StoreBody(axum::body::Body);

impl http_body::Body for StoreBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        faults::fatal(|| Pin::new(&mut self.0).poll_frame(context))
    }

    fn is_end_stream(&self) -> bool {
        self.0.is_end_stream()
    }
}

type Txn = dyn Fn(TxnRequest) -> BoxFuture<'static, tonic::Result<TxnResponse>> + Send + Sync;

/// Runs transactions on the store of this process without gRPC, which costs as much as the write itself.
#[derive(Clone)]
pub struct LocalTxn(Arc<Txn>);

impl LocalTxn {
    /// `call` must reach the same store as the [`Route`] that this is used with.
    pub fn new(
        call: impl Fn(TxnRequest) -> BoxFuture<'static, tonic::Result<TxnResponse>>
        + Send
        + Sync
        + 'static,
    ) -> Self {
        Self(Arc::new(call))
    }

    pub(super) async fn run(&self, request: TxnRequest) -> tonic::Result<TxnResponse> {
        faults::fatal_async(faults::fatal(|| (self.0)(request))).await
    }
}

impl std::fmt::Debug for LocalTxn {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("LocalTxn").finish_non_exhaustive()
    }
}
