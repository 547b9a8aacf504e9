//! A small HTTP server for requests without a body: its port, its accept loop and its responses.

use std::convert::Infallible;
use std::io;
use std::net::{Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::header::{CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS};
use http::request::Parts;
use http::{HeaderValue, Method, Request, StatusCode, Version};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use rustls::pki_types::CertificateDer;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::task::JoinSet;

/// How long a client may take to send its first request's headers.
pub const HEADER_READ_TIMEOUT: Duration = Duration::from_secs(32);
/// How long an HTTP/1 connection may rest between requests, as in Kubernetes.
const IDLE_TIMEOUT: Duration = Duration::from_secs(90);
/// The concurrent requests of an HTTP/2 connection, as in Go.
const STREAMS_MAX: u32 = 250;
/// Requests that a client may cancel before the server has accepted them. h2's default of 20 is what one controller
/// cancels when its context ends, and beyond it the connection is closed. A far higher limit would never stop a flood.
const CANCELLED_MAX: usize = 200;
/// The size of a request's headers, as in Go. Identity providers put a user's groups into the token.
const HEADER_BYTES_MAX: u32 = 1 << 20;
/// Their number in HTTP/1, for which hyper reserves room beforehand. Access proxies send one for each group.
const HEADERS_MAX: usize = 4096;
/// The interval between attempts to bind an optional port.
const BIND_RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// A response with its whole body.
pub type Response = http::Response<Full<Bytes>>;
/// The certificates that a client presented, leaf first.
pub type Chain = Arc<[CertificateDer<'static>]>;

/// A TCP port that is bound, or is to be bound once it is free.
#[derive(Debug)]
pub struct Port(Result<TcpListener, SocketAddr>);

impl From<TcpListener> for Port {
    fn from(listener: TcpListener) -> Self {
        Self(Ok(listener))
    }
}

impl Port {
    /// Binds the address that `setting` configures. If that fails and the port is not required, logs a warning, and
    /// [`Self::serve`] keeps trying.
    ///
    /// # Errors
    /// A required port cannot be bound.
    pub async fn bind(address: SocketAddr, setting: &str, is_required: bool) -> io::Result<Self> {
        match listen(address).await {
            Ok(listener) => Ok(listener.into()),
            Err(error) if is_required => Err(io::Error::new(
                error.kind(),
                format!("failed to listen on {address} ({setting}): {error}"),
            )),
            Err(error) => {
                tracing::warn!(%address, setting, %error, "failed to listen for health checks or metrics, retrying");
                Ok(Self(Err(address)))
            }
        }
    }

    /// Passes each request to `handle`, over TLS if there is an acceptor, for as long as it is polled.
    pub async fn serve<H, F>(self, tls: Option<tls::Server>, handle: H) -> Infallible
    where
        H: Fn(Parts, Chain) -> F + Clone + Send + Sync + 'static,
        F: Future<Output = Response> + Send + 'static,
    {
        let listener = self.listener().await;
        let mut connections = JoinSet::new();
        loop {
            let accept = || listener.accept();
            let (socket, _) = osutil::open_files::accept("health and metrics", accept).await;
            while connections.try_join_next().is_some() {}
            // Only an optimization.
            let _ = socket.set_nodelay(true);
            let (tls, handle) = (tls.clone(), handle.clone());
            connections.spawn(async move {
                let Some(tls) = tls else {
                    return connection(socket, Vec::new().into(), handle).await;
                };
                match tls.accept(socket).await {
                    Ok(stream) => {
                        let chain = tls::Server::peer_chain(&stream).into();
                        connection(stream, chain, handle).await;
                    }
                    Err(rejected) => tracing::debug!(%rejected, "TLS handshake error"),
                }
            });
        }
    }

    async fn listener(self) -> TcpListener {
        let address = match self.0 {
            Ok(listener) => return listener,
            Err(address) => address,
        };
        loop {
            tokio::time::sleep(BIND_RETRY_INTERVAL).await;
            if let Ok(listener) = listen(address).await {
                tracing::info!(%address, "listening for health checks or metrics");
                return listener;
            }
        }
    }
}

/// Builds a response.
#[must_use]
pub fn respond(code: StatusCode, media: &'static str, body: impl Into<Bytes>) -> Response {
    let mut response = Response::new(Full::new(body.into()));
    *response.status_mut() = code;
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(media));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

/// Builds a plain text response.
#[must_use]
pub fn text(code: StatusCode, body: impl Into<Bytes>) -> Response {
    respond(code, "text/plain; charset=utf-8", body)
}

/// The response to an unknown path.
#[must_use]
pub fn not_found() -> Response {
    text(StatusCode::NOT_FOUND, "404 page not found\n")
}

/// As in Go, `0.0.0.0` stands for the addresses of both IP families.
async fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let is_dual_stack = || {
        let only_ipv6 = std::fs::read_to_string("/proc/sys/net/ipv6/bindv6only");
        only_ipv6.is_ok_and(|value| value.trim() == "0")
    };
    if address.ip().is_unspecified()
        && is_dual_stack()
        && let Ok(listener) = TcpListener::bind((Ipv6Addr::UNSPECIFIED, address.port())).await
    {
        return Ok(listener);
    }
    TcpListener::bind(address).await
}

async fn connection<S, H, F>(stream: S, chain: Chain, handle: H)
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    H: Fn(Parts, Chain) -> F + Send + Sync + 'static,
    F: Future<Output = Response> + Send + 'static,
{
    let first = tls::FirstRequest::default();
    let requests = first.clone();
    let service = service_fn(move |request: Request<Incoming>| {
        requests.arrived();
        // hyper drops the body of a response to HEAD only in HTTP/1.
        let is_head = request.method() == Method::HEAD && request.version() == Version::HTTP_2;
        let response = handle(request.into_parts().0, chain.clone());
        async move {
            let response = response.await;
            Ok::<_, Infallible>(response.map(|body| if is_head { Full::default() } else { body }))
        }
    });
    let builder = builder();
    let served = tokio::select! {
        served = builder.serve_connection(TokioIo::new(stream), service) => served,
        () = first.overdue(HEADER_READ_TIMEOUT) => Ok(()),
    };
    if let Err(error) = served {
        tracing::debug!(%error, "failed to serve connection");
    }
}

/// Serves connections with the limits that all of Kubernetes' components share.
#[must_use]
pub fn builder() -> auto::Builder<TokioExecutor> {
    let mut builder = auto::Builder::new(TokioExecutor::new());
    builder
        .http1()
        .timer(TokioTimer::new())
        // hyper counts the wait for a request as reading its headers.
        .header_read_timeout(IDLE_TIMEOUT)
        .max_buf_size(HEADER_BYTES_MAX as usize)
        .max_headers(HEADERS_MAX);
    builder
        .http2()
        .timer(TokioTimer::new())
        .max_concurrent_streams(STREAMS_MAX)
        .max_pending_accept_reset_streams(CANCELLED_MAX)
        // h2 counts these over the connection's lifetime.
        .max_local_error_reset_streams(None)
        .max_header_list_size(HEADER_BYTES_MAX);
    builder
}
