//! The HTTP/2 transport: all requests and watches of a client share one connection.
//!
//! kube's own client speaks only HTTP/1. hyper-util's pool queues the requests beyond the server's limit of streams,
//! where a Lease renewal would wait for a watch to end; this one opens a further connection, until that is idle.

#[cfg(test)]
mod tests;

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::FutureExt as _;
use http::{Request, Response};
use http_body_util::{BodyExt as _, Either};
use hyper::body::Incoming;
use hyper::client::conn::http2::{Builder, SendRequest};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use kube::client::{Body, ConfigExt as _};
use kube::{Client, Config};
use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tower::BoxError;

use super::watch::DetectsDeadPeer;
use crate::error::timed_out;

/// Includes the TLS handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// A connection that has been silent for this long is pinged. A node's Lease renewals come just more often.
const PING_INTERVAL: Duration = Duration::from_secs(11);
/// With the interval, this is how long watches stay on a connection that a NAT has dropped.
const PING_TIMEOUT: Duration = Duration::from_secs(8);
/// A connection without streams is closed after one to two times this.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// The limit of streams until the server has sent its own (RFC 9113, 6.5.2).
const INITIAL_STREAMS: usize = 100;
const MAX_STREAMS: usize = 1000;
const STREAM_WINDOW: u32 = 1 << 20;
/// More than the windows of all streams together, so that a watch that is not read blocks no other.
const CONNECTION_WINDOW: u32 = 1 << 30;

/// Falls back to kube's client for a proxy, plain HTTP, credentials in headers, and a server without HTTP/2.
pub(super) fn client(config: Config) -> Result<Client, kube::Error> {
    if config.proxy_url.is_some()
        || config.cluster_url.scheme_str() != Some("https")
        || config.auth_info.impersonate.is_some()
        || config.auth_info.exec.is_some()
        || config.auth_layer()?.is_some()
    {
        return Client::try_from(config);
    }
    let mut tls = config.rustls_client_config()?;
    tls.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    let transport = Arc::new(Transport {
        config,
        tls: Arc::new(tls).into(),
        connections: Arc::default(),
        http1: tokio::sync::Mutex::default(),
    });
    let service = tower::service_fn(move |request| {
        let transport = transport.clone();
        async move {
            let (response, stream) = transport.send(request).await?;
            // The body owns the handle, so that the stream counts until it is dropped.
            let hold = move |error| {
                let _ = &stream;
                error
            };
            Ok::<_, BoxError>(response.map(|body| body.map_err(hold)))
        }
    });
    Ok(Client::new(service, "default"))
}

struct Transport {
    config: Config,
    tls: TlsConnector,
    connections: Arc<Connections>,
    /// Set if the server has refused HTTP/2. The lock also makes concurrent requests wait for one handshake.
    http1: tokio::sync::Mutex<Option<Client>>,
}

/// Oldest first. Each open stream holds one more reference to its connection.
type Connections = Mutex<Vec<Arc<Connection>>>;

struct Connection {
    sender: SendRequest<Body>,
    max_streams: Arc<AtomicUsize>,
    /// Since the last check for idleness.
    was_used: AtomicBool,
}

enum Route {
    Http1(Client),
    Http2(Arc<Connection>),
}

impl Transport {
    async fn send(
        &self,
        request: Request<Body>,
    ) -> Result<(Response<Either<Body, Incoming>>, Option<Arc<Connection>>), BoxError> {
        let (mut request, mut may_retry) = (request, true);
        let path = request.uri().clone();
        loop {
            let connection = match self.route().await? {
                Route::Http1(client) => {
                    return Ok((client.send(request).await?.map(Either::Left), None));
                }
                Route::Http2(connection) => connection,
            };
            let base = self.config.cluster_url.to_string();
            *request.uri_mut() = format!("{}{path}", base.trim_end_matches('/')).parse()?;
            for (name, value) in &self.config.headers {
                request
                    .headers_mut()
                    .entry(name)
                    .or_insert_with(|| value.clone());
            }
            let mut sender = connection.sender.clone();
            let mut error = match sender.try_send_request(request).await {
                Ok(response) => {
                    let response = DetectsDeadPeer::mark(response);
                    return Ok((response.map(Either::Right), Some(connection)));
                }
                Err(error) => error,
            };
            // hyper returns the request if the connection had closed before it was sent.
            match error.take_message() {
                Some(unsent) if may_retry => (request, may_retry) = (unsent, false),
                _ => return Err(error.into_error().into()),
            }
        }
    }

    async fn route(&self) -> Result<Route, BoxError> {
        if let Some(route) = self.reuse() {
            return Ok(route);
        }
        let mut http1 = self.http1.lock().await;
        if let Some(route) = http1.clone().map(Route::Http1).or_else(|| self.reuse()) {
            return Ok(route);
        }
        let socket = tokio::time::timeout(CONNECT_TIMEOUT, self.dial().boxed()).await;
        let socket = socket.map_err(|_| timed_out(CONNECT_TIMEOUT))??;
        if socket.get_ref().1.alpn_protocol() != Some(b"h2") {
            let client = Client::try_from(self.config.clone())?;
            return Ok(Route::Http1(http1.insert(client).clone()));
        }
        let connection = Arc::new(Connection::open(socket).boxed().await?);
        self.connections.lock().push(connection.clone());
        tokio::spawn(close_when_idle(
            Arc::downgrade(&self.connections),
            Arc::downgrade(&connection),
        ));
        Ok(Route::Http2(connection))
    }

    fn reuse(&self) -> Option<Route> {
        let mut connections = self.connections.lock();
        connections.retain(|it| !it.sender.is_closed());
        let connection = connections
            .iter()
            .find(|it| it.streams() < it.max_streams.load(Ordering::Relaxed))?;
        connection.was_used.store(true, Ordering::Relaxed);
        Some(Route::Http2(connection.clone()))
    }

    async fn dial(&self) -> Result<Box<TlsStream<TcpStream>>, BoxError> {
        let url = &self.config.cluster_url;
        let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
        let socket = TcpStream::connect((host, url.port_u16().unwrap_or(443))).await?;
        socket.set_nodelay(true)?;
        let name = self.config.tls_server_name.as_deref().unwrap_or(host);
        Ok(Box::new(
            self.tls
                .connect(name.to_owned().try_into()?, socket)
                .await?,
        ))
    }
}

impl Connection {
    async fn open(socket: Box<TlsStream<TcpStream>>) -> hyper::Result<Self> {
        let (sender, mut driver) = Builder::new(TokioExecutor::new())
            .timer(TokioTimer::new())
            .keep_alive_interval(PING_INTERVAL)
            .keep_alive_timeout(PING_TIMEOUT)
            .initial_max_send_streams(INITIAL_STREAMS)
            .initial_stream_window_size(STREAM_WINDOW)
            .initial_connection_window_size(CONNECTION_WINDOW)
            .handshake(TokioIo::new(socket))
            .await?;
        let max_streams = Arc::new(AtomicUsize::new(INITIAL_STREAMS));
        let limit = max_streams.clone();
        // The driver is polled for each request. Its errors reach the streams too.
        tokio::spawn(std::future::poll_fn(move |context| {
            limit.store(
                driver.current_max_send_streams().min(MAX_STREAMS),
                Ordering::Relaxed,
            );
            driver.poll_unpin(context)
        }));
        Ok(Self {
            sender,
            max_streams,
            was_used: AtomicBool::new(true),
        })
    }

    fn streams(self: &Arc<Self>) -> usize {
        Arc::strong_count(self) - 1
    }
}

async fn close_when_idle(connections: Weak<Connections>, connection: Weak<Connection>) {
    while connection.strong_count() > 0 {
        tokio::time::sleep(IDLE_TIMEOUT).await;
        let Some(connections) = connections.upgrade() else {
            return;
        };
        connections.lock().retain(|it| {
            Arc::as_ptr(it) != connection.as_ptr()
                || it.was_used.swap(false, Ordering::Relaxed)
                || it.streams() > 0
        });
    }
}
