//! The HTTPS listener: TLS, HTTP/1.1 and HTTP/2 on one port.
//!
//! ```text
//! accept ─ TLS (a client certificate is requested here and verified in authn) ─ hyper ─▶ chain
//! ```

mod reads;
#[cfg(test)]
mod tests;
mod truncation;
mod tunnel;
mod unsent;

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use faults::Unit;
use http::{Method, Request, Response, Version};
use http_body_util::combinators::UnsyncBoxBody;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use rustls::pki_types::CertificateDer;
use serving::server::HEADER_READ_TIMEOUT;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;

use self::reads::ShortReads;
use self::truncation::Checked;
pub(crate) use self::truncation::Truncation;
pub(crate) use self::tunnel::Tunnel;

/// The type of response bodies.
pub type Body = UnsyncBoxBody<Bytes, Infallible>;

/// Connections that may wait to be accepted: all nodes reconnect after a restart. `net.core.somaxconn` caps it.
const BACKLOG: u32 = 65_535;
/// How long requests in flight may take after shutdown begins.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a connection is idle before TCP probes its peer, as in Kubernetes.
const KEEPALIVE_IDLE: Duration = Duration::from_secs(180);
/// The maximum streams per connection (Kubernetes' default for `--http2-max-streams-per-connection`).
const STREAMS_MAX: u32 = 1000;
/// The HTTP/2 flow-control windows of a stream and of a connection.
const STREAM_WINDOW: u32 = 256 * 1024;
const CONNECTION_WINDOW: u32 = 4 * 1024 * 1024;
/// An HTTP/2 stream takes no further chunk while this much is unsent. All nodes fill theirs after a restart.
const SEND_BUFFER_BYTES: usize = 32 * 1024;

/// The client at the other end of a connection.
#[derive(Clone, Debug, Default)]
pub struct Peer {
    /// The client's certificate chain, leaf first. It has not been verified.
    pub certificates: Arc<Vec<CertificateDer<'static>>>,
    /// The remote address; `None` for an in-process client.
    pub address: Option<SocketAddr>,
}

/// A request handler. The request has a [`Peer`] among its extensions.
pub trait Handler: Send + Sync + 'static {
    /// Handles one request.
    fn answer(
        self: Arc<Self>,
        request: Request<Incoming>,
    ) -> impl Future<Output = Response<Body>> + Send;
}

/// Serves on a listener until `stop` becomes true, then waits a few seconds at most for requests in flight.
pub async fn serve<A: Handler>(
    listener: TcpListener,
    tls: Option<tls::Server>,
    handler: Arc<A>,
    mut stop: watch::Receiver<bool>,
) {
    let mut connections = JoinSet::new();
    loop {
        let (socket, address) = tokio::select! {
            accepted = osutil::open_files::accept("API", || listener.accept()) => accepted,
            _ = stop.wait_for(|stopped| *stopped) => break,
            Some(_) = connections.join_next() => continue,
        };
        // A dual-stack listener reports IPv4 clients as IPv4-mapped addresses.
        let address = SocketAddr::new(address.ip().to_canonical(), address.port());
        let (tls, handler, stop) = (tls.clone(), handler.clone(), stop.clone());
        connections.spawn(async move {
            let serving = pin!(connection(socket, address, tls, handler, stop));
            let _ = faults::catch_async(Unit::Connection, address, serving).await;
        });
    }
    drop(listener);
    let ended = async { while connections.join_next().await.is_some() {} };
    if tokio::time::timeout(SHUTDOWN_TIMEOUT, ended).await.is_err() {
        tracing::info!("shutdown timeout expired, closing connections with requests in flight");
    }
}

/// Without TCP keepalive, a silent stream would last forever once its peer has vanished without a packet.
pub(crate) fn keep_alive(socket: &TcpStream) -> rustix::io::Result<()> {
    rustix::net::sockopt::set_tcp_keepidle(socket, KEEPALIVE_IDLE)?;
    rustix::net::sockopt::set_socket_keepalive(socket, true)
}

async fn connection<A: Handler>(
    socket: TcpStream,
    address: SocketAddr,
    tls: Option<tls::Server>,
    handler: Arc<A>,
    stop: watch::Receiver<bool>,
) {
    // Best effort: Nagle's algorithm only delays small responses.
    let _ = socket.set_nodelay(true);
    let _ = keep_alive(&socket);
    let mut peer = Peer {
        certificates: Arc::default(),
        address: Some(address),
    };
    let ended = match tls {
        None => http(socket, peer, handler, stop).await,
        Some(tls) => match tls.accept(socket).await {
            Ok(stream) => {
                peer.certificates = Arc::new(tls::Server::peer_chain(&stream));
                http(stream, peer, handler, stop).await
            }
            Err(rejected) => {
                tracing::debug!(%address, %rejected, "TLS handshake error");
                return;
            }
        },
    };
    if let Err(error) = ended {
        tracing::debug!(%address, %error, "connection closed with an error");
    }
}

async fn http<A, I>(
    io: I,
    peer: Peer,
    handler: Arc<A>,
    mut stop: watch::Receiver<bool>,
) -> Result<(), Box<dyn std::error::Error + Send + Sync>>
where
    A: Handler,
    I: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let mut builder = serving::server::builder();
    builder
        .http2()
        .max_concurrent_streams(STREAMS_MAX)
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .max_send_buf_size(SEND_BUFFER_BYTES);
    let first = tls::FirstRequest::default();
    let requests = first.clone();
    let service = service_fn(move |mut request: Request<Incoming>| {
        requests.arrived();
        request.extensions_mut().insert(peer.clone());
        let handler = handler.clone();
        async move {
            // hyper drops the body of a response to HEAD only in HTTP/1.
            let is_head = request.method() == Method::HEAD;
            let is_http_2 = request.version() == Version::HTTP_2;
            let response = handler.answer(request).await.map(|body| match is_http_2 {
                true if is_head => Body::default(),
                true => body,
                false => unsent::limit(body),
            });
            Ok::<_, Infallible>(Checked::response(response))
        }
    });
    let serving = builder.serve_connection_with_upgrades(TokioIo::new(ShortReads(io)), service);
    tokio::pin!(serving);
    tokio::select! {
        ended = &mut serving => return ended,
        () = first.overdue(HEADER_READ_TIMEOUT) => return Ok(()),
        _ = stop.wait_for(|stopped| *stopped) => serving.as_mut().graceful_shutdown(),
    }
    serving.await
}

/// Binds a socket, which refuses connections until [`listen`]. One on `::` also accepts IPv4, whatever the sysctl
/// `bindv6only` says.
///
/// # Errors
/// The address is in use or is not local.
pub fn bind(address: SocketAddr) -> io::Result<TcpSocket> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    if address.is_ipv6() {
        rustix::net::sockopt::set_ipv6_v6only(&socket, false)?;
    }
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    Ok(socket)
}

/// Opens the port of a bound socket.
///
/// # Errors
/// Another socket listens on the address.
pub fn listen(socket: TcpSocket) -> io::Result<TcpListener> {
    socket.listen(BACKLOG)
}
