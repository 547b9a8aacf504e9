//! Dials peers: TCP or a Unix socket, TLS if the URL requires it, HTTP/2, and the identifying metadata on every call.

use std::io;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll};
use std::time::Duration;

use dial::preface::{PrefaceDetector, PrefaceError};
use http::uri::{PathAndQuery, Scheme as UriScheme};
use http::{Request, Response, Uri};
use hyper::body::Incoming;
use hyper::client::conn::http2;
use hyper_util::rt::{TokioIo, TokioTimer};
use proto::peer::notices_client::NoticesClient;
use proto::peer::peer_client::PeerClient;
use tls::Trust;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, UnixStream};
use tokio::task::JoinSet;
use tokio_util::either::Either;
use tonic::body::Body;

use super::handshake::Handshake;
use super::server::{PONG_TIMEOUT, ping_interval};
use crate::config::Url;
use crate::idle_timeout::IdleTimeout;
use crate::inline_executor::InlineExecutor;

/// The receive window of a stream; responses are small.
const WINDOW_BYTES: u32 = 1024 * 1024;
/// The send buffer of a stream. Further messages wait in the bounded queue.
const SEND_BUFFER_BYTES: usize = 256 * 1024;
/// The largest message that is read. etcd's members have the same bound.
pub(super) const MESSAGE_BYTES_MAX: usize = 512 * 1024 * 1024;

/// Timeouts of a peer connection.
#[derive(Clone, Copy, Debug)]
pub(super) struct Timeouts {
    /// The timeout for establishing a connection.
    pub(super) dial: Duration,
    /// Without a byte from the peer.
    pub(super) read: Duration,
    /// The same while a write is blocked.
    pub(super) write: Duration,
}

/// The protocol that TLS negotiates.
#[derive(Clone, Copy, Debug)]
pub(super) enum Protocol {
    Http1,
    Http2,
}

/// An error in connecting to a peer.
#[derive(Debug, thiserror::Error)]
pub enum DialError {
    /// The member has no URL that can be used.
    #[error("no URL to connect to")]
    NoUrl,
    /// TLS cannot be set up.
    #[error("{0}")]
    Setup(String),
    /// The TLS handshake failed: one side did not accept the other's certificate.
    #[error("{address}: {source}")]
    Tls {
        /// The peer's address.
        address: String,
        /// The TLS error.
        source: tls::Rejected,
    },
    /// The socket could not be connected.
    #[error("dial {network} {address}: {source}")]
    Socket {
        /// `tcp` or `unix`.
        network: &'static str,
        /// The peer's address.
        address: String,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// The HTTP/2 handshake failed.
    #[error("{address}: {source}")]
    Http {
        /// The peer's address.
        address: String,
        /// The HTTP/2 error.
        source: hyper::Error,
    },
}

impl DialError {
    /// Whether the peer's process seems to be down: the connection is refused, or a proxy accepts it and closes it at
    /// once.
    pub(super) fn is_peer_down(&self) -> bool {
        match self {
            Self::Socket {
                network, source, ..
            } => match source.kind() {
                io::ErrorKind::ConnectionRefused | io::ErrorKind::ConnectionReset => true,
                // A failed DNS lookup does not show that the process is down.
                io::ErrorKind::NotFound => *network == "unix",
                _ => false,
            },
            Self::Http { source, .. } => source.is_closed() || source.is_incomplete_message(),
            Self::Tls { source, .. } => source.is_end(),
            Self::NoUrl | Self::Setup(_) => false,
        }
    }

    /// Whether a server responded, but not as a member of this cluster's kind and with its certificates.
    pub(super) fn is_misconfiguration(&self) -> bool {
        match self {
            Self::Tls { source, .. } => !source.is_end(),
            Self::NoUrl | Self::Setup(_) => true,
            Self::Socket { .. } | Self::Http { .. } => self.preface_error().is_some(),
        }
    }

    /// What the operator should check.
    pub(crate) fn remedy(&self) -> &'static str {
        match (self, self.preface_error()) {
            (_, Some(PrefaceError::Http1)) => {
                "the server there is etcd or another program, but all members must be Pintle: correct the peer URL, or migrate by snapshot"
            }
            (_, Some(PrefaceError::ExpectsTls)) => "use https:// in the peer URL",
            _ if self.is_misconfiguration() => {
                "check the scheme of the peer URL, and that each member's --peer-cert-file names its address and is signed by the other's --peer-trusted-ca-file"
            }
            _ => "check that the member runs, its log, its peer URL and the firewall",
        }
    }

    fn preface_error(&self) -> Option<&PrefaceError> {
        match self {
            Self::Socket { source, .. } => source.get_ref()?.downcast_ref(),
            _ => None,
        }
    }

    fn socket(url: &Url, source: io::Error) -> Self {
        Self::Socket {
            network: if url.is_unix() { "unix" } else { "tcp" },
            address: url.address(),
            source,
        }
    }
}

/// A connection; ends when this is dropped.
pub(super) struct Connection {
    pub(super) client: Client,
    pub(super) notices: NoticesClient<Caller>,
    tasks: JoinSet<()>,
}

impl Connection {
    /// Runs a task for as long as the connection lasts.
    pub(super) fn spawn(&mut self, task: impl Future<Output = ()> + Send + 'static) {
        self.tasks.spawn(task);
    }
}

/// A gRPC client of a peer.
pub type Client = PeerClient<Caller>;

/// Sends requests over one connection, adding the handshake metadata to each.
#[derive(Clone)]
pub struct Caller {
    requests: http2::SendRequest<Body>,
    metadata: Option<Arc<Handshake>>,
}

impl tower::Service<Request<Body>> for Caller {
    type Response = Response<Incoming>;
    type Error = hyper::Error;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, Self::Error>> + Send>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        self.requests.poll_ready(context)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        if let Some(metadata) = &self.metadata {
            metadata.write(request.headers_mut());
        }
        Box::pin(self.requests.send_request(request))
    }
}

/// Makes connections to members; cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct Dialer {
    settings: Arc<tls::Settings>,
    /// Created for the first TLS URL, since loading the system's CAs is slow.
    tls: Arc<OnceLock<Result<tls::Client, String>>>,
    /// The local address of TCP connections; the kernel chooses if there is none.
    source: Option<IpAddr>,
}

/// A connection to a peer before HTTP.
type Socket = Either<Plain, Box<tls::ClientStream<Plain>>>;
type Plain = Either<TcpStream, UnixStream>;

impl Dialer {
    /// Creates a dialer that presents this member's peer certificate.
    #[must_use]
    pub fn new(settings: tls::Settings) -> Self {
        Self {
            settings: Arc::new(settings),
            tls: Arc::default(),
            source: None,
        }
    }

    /// Dials from the first of these URLs that has a specific address other than loopback (`SetMemberLocalAddr`).
    pub(crate) async fn bound_to(mut self, advertised: &[Url]) -> Self {
        for url in advertised.iter().filter(|url| !url.is_unix()) {
            let found = tokio::net::lookup_host(&url.authority).await;
            let mut ips = found.into_iter().flatten().map(|address| address.ip());
            self.source = ips.find(|ip| !ip.is_loopback() && !ip.is_unspecified());
            if let Some(source) = self.source {
                tracing::info!("local-address" = %source, "dialing peers from the advertised address");
                return self;
            }
        }
        tracing::warn!(
            "SetMemberLocalAddr has no effect: --initial-advertise-peer-urls has no address other than loopback"
        );
        self
    }

    /// Connects to a member; `executor` is for the tasks of the connection. Must run inside the
    /// runtime.
    ///
    /// # Errors
    /// The address is unreachable, or its server is not a peer.
    pub(super) async fn dial(
        &self,
        url: &Url,
        timeouts: Timeouts,
        metadata: Option<Handshake>,
        executor: InlineExecutor,
    ) -> Result<Connection, DialError> {
        let socket = self.open(url, Protocol::Http2, timeouts.dial).await?;
        handshake(socket, url, timeouts, metadata, executor).await
    }

    /// Opens a socket, with TLS if the URL requires it.
    pub(super) async fn open(
        &self,
        url: &Url,
        protocol: Protocol,
        timeout: Duration,
    ) -> Result<Socket, DialError> {
        let opening = tokio::time::timeout(timeout, self.connect(url, protocol));
        opening.await.unwrap_or_else(|_| {
            let source = io::Error::new(io::ErrorKind::TimedOut, "i/o timeout");
            Err(DialError::socket(url, source))
        })
    }

    async fn connect(&self, url: &Url, protocol: Protocol) -> Result<Socket, DialError> {
        let address = url.address();
        let opened = match url.is_unix() {
            true => UnixStream::connect(&address).await.map(Either::Right),
            false => self.connect_tcp(&address).await.map(Either::Left),
        };
        let socket = opened.map_err(|source| DialError::socket(url, source))?;
        if !url.is_tls() {
            return Ok(Either::Left(socket));
        }
        let tls = self.tls.get_or_init(|| {
            tls::Client::new(&self.settings, Trust::Checked).map_err(|error| error.to_string())
        });
        let tls = tls.as_ref().map_err(|why| DialError::Setup(why.clone()))?;
        let secured = match protocol {
            Protocol::Http1 => tls.connect_http1(url.host(), socket).await,
            Protocol::Http2 => tls.connect(url.host(), socket).await,
        };
        match secured {
            Ok(socket) => Ok(Either::Right(Box::new(socket))),
            Err(source) => Err(DialError::Tls { address, source }),
        }
    }

    async fn connect_tcp(&self, authority: &str) -> io::Result<TcpStream> {
        let found = tokio::net::lookup_host(authority).await?;
        match dial::tcp::connect(found, self.source).await {
            Ok(socket) => {
                tune(&socket);
                Ok(socket)
            }
            Err(Some((_, error))) => Err(error),
            Err(None) => Err(io::Error::new(io::ErrorKind::NotFound, "no such host")),
        }
    }
}

/// Starts HTTP/2 on a connection to the peer at `url`, and waits for the peer's preface.
pub(super) async fn handshake(
    socket: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    url: &Url,
    timeouts: Timeouts,
    metadata: Option<Handshake>,
    executor: InlineExecutor,
) -> Result<Connection, DialError> {
    let address = url.authority.clone();
    let socket = IdleTimeout::new(socket, timeouts.read, timeouts.write);
    let (socket, preface) = PrefaceDetector::new(socket);
    let mut builder = http2::Builder::new(executor.clone());
    builder
        .timer(TokioTimer::new())
        .adaptive_window(false)
        .initial_stream_window_size(WINDOW_BYTES)
        .initial_connection_window_size(WINDOW_BYTES)
        .max_send_buf_size(SEND_BUFFER_BYTES)
        .keep_alive_interval(ping_interval(timeouts.read))
        .keep_alive_timeout(PONG_TIMEOUT)
        .keep_alive_while_idle(true);
    let handshake = builder.handshake(TokioIo::new(socket)).await;
    let (requests, connection) = handshake.map_err(|source| DialError::Http { address, source })?;
    let mut tasks = JoinSet::new();
    tasks.spawn(executor.run(async move {
        if let Err(error) = connection.await {
            tracing::debug!(%error, "peer connection closed with an error");
        }
    }));
    if let Err(error) = preface.await.unwrap_or(Err(PrefaceError::Closed)) {
        let source = match error {
            PrefaceError::Closed => {
                io::Error::new(io::ErrorKind::ConnectionReset, "closed by the peer")
            }
            PrefaceError::Io(error) => error,
            other => io::Error::other(other),
        };
        return Err(DialError::socket(url, source));
    }
    let caller = Caller {
        requests,
        metadata: metadata.map(Arc::new),
    };
    let client = PeerClient::with_origin(caller.clone(), origin(url));
    Ok(Connection {
        client: client.max_decoding_message_size(MESSAGE_BYTES_MAX),
        notices: NoticesClient::with_origin(caller, origin(url)),
        tasks,
    })
}

/// Disables Nagle's algorithm and exponential retransmission backoff, so that heartbeats resume soon after a partition
/// heals.
pub(super) fn tune(socket: &TcpStream) {
    // Both options are only optimizations.
    let _ = socket.set_nodelay(true);
    let _ = socket2::SockRef::from(socket).set_tcp_thin_linear_timeouts(true);
}

fn origin(url: &Url) -> Uri {
    let mut parts = http::uri::Parts::default();
    parts.scheme = Some(match url.is_tls() {
        true => UriScheme::HTTPS,
        false => UriScheme::HTTP,
    });
    parts.authority = url.authority.parse().ok();
    parts.path_and_query = Some(PathAndQuery::from_static("/"));
    // The connection exists even if the host is not a valid `:authority`, which the peer ignores.
    Uri::from_parts(parts).unwrap_or(Uri::from_static("http://peer"))
}
