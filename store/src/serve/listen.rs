//! Opens the TCP and Unix socket listeners, with the same error texts as Go.

use super::socket::Plain;
use crate::config::{Config, Url};
use gocompat::net::split_host_port;
use socket2::{Domain, Protocol, SockAddr, Socket, TcpKeepalive, Type};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs as _};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::net::{TcpListener, UnixListener};
use tokio_util::either::Either;

/// Connections that may wait to be accepted; the kernel caps it at `somaxconn`.
const BACKLOG: i32 = 4096;
/// The TCP keepalive interval, as in Go.
const TCP_KEEPALIVE: Duration = Duration::from_secs(30);

/// An error in opening a listener.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The address cannot be listened on.
    #[error("listen tcp {address}: {step}: {}", os_error(.why))]
    Listen {
        /// The address as Go shows it.
        address: String,
        /// `bind`, `listen` or `lookup`.
        step: &'static str,
        /// The underlying I/O error.
        why: io::Error,
    },
    /// The Unix socket cannot be listened on.
    #[error("listen unix {}: {step}: {}", .path.display(), os_error(.why))]
    Unix {
        /// Path of the socket.
        path: PathBuf,
        /// `bind` or `remove`.
        step: &'static str,
        /// The underlying I/O error.
        why: io::Error,
    },
    /// TLS cannot be set up.
    #[error("{0}")]
    Tls(#[from] tls::Error),
    /// A TLS peer listener has no certificate.
    #[error("cannot listen on TLS for {0}: KeyFile and CertFile are not presented")]
    NoPeerCertificate(String),
    /// A TLS metrics listener has no certificate.
    #[error(
        "client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url"
    )]
    NoMetricsCertificate,
    /// The same URL is in both lists.
    #[error(
        "cannot bind both --listen-client-urls and --listen-client-http-urls on the same url {0}"
    )]
    Both(String),
}

/// Formats an OS error as Go does.
fn os_error(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::AddrInUse => "address already in use".into(),
        io::ErrorKind::AddrNotAvailable => "cannot assign requested address".into(),
        io::ErrorKind::PermissionDenied => "permission denied".into(),
        _ => error.to_string().to_lowercase(),
    }
}

/// The traffic that a listener accepts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Traffic {
    /// gRPC and HTTP.
    Both,
    /// gRPC only, since HTTP has separate URLs.
    Grpc,
    /// HTTP only.
    Http,
    /// The metrics port.
    Metrics,
    /// Peer traffic.
    Peer,
}

impl Traffic {
    fn name(self) -> &'static str {
        match self {
            Traffic::Both => "grpc+http",
            Traffic::Grpc => "grpc",
            Traffic::Http => "http",
            Traffic::Metrics => "metrics",
            Traffic::Peer => "peer",
        }
    }
}

/// A listener that is open and not served yet.
#[derive(Debug)]
pub struct Bound {
    listener: Listener,
    address: String,
    traffic: Traffic,
    security: Security,
}

/// What it takes to open a listener again after it was closed.
#[derive(Debug)]
pub(crate) struct Address {
    /// The address as configured.
    given: String,
    /// With the port that the kernel chose, and whether it is shared. `None` for a Unix socket.
    tcp: Option<(SocketAddr, bool)>,
    traffic: Traffic,
    security: Security,
}

impl Address {
    pub(crate) fn bind(&self) -> Result<Bound, Error> {
        let listener = match self.tcp {
            Some((address, reuses_port)) => open_tcp(&address.to_string(), reuses_port)?,
            None => open_unix(Path::new(&self.given))?,
        };
        Ok(Bound {
            listener,
            address: self.given.clone(),
            traffic: self.traffic,
            security: self.security.clone(),
        })
    }
}

#[derive(Debug)]
enum Listener {
    Tcp(TcpListener),
    Unix {
        listener: UnixListener,
        /// Removes the socket file on drop.
        _path: Removed,
    },
}

/// A Unix socket's path, which is gone when this is dropped.
#[derive(Debug)]
struct Removed(PathBuf);

impl Drop for Removed {
    fn drop(&mut self) {
        // The file may have been removed already.
        let _ = std::fs::remove_file(&self.0);
    }
}

/// Whether connections are encrypted.
#[derive(Debug, Clone)]
pub(super) enum Security {
    /// No connection uses TLS.
    Plain,
    /// Every connection uses TLS.
    Tls(tls::Server),
    /// Both plaintext and TLS: the address is listed with both schemes.
    Either(tls::Server),
}

impl Bound {
    /// The address as it was given, as `localhost:2379`.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.address
    }

    /// etcd's name for the traffic: `grpc+http`, `grpc`, `http`, `metrics` or `peer`.
    #[must_use]
    pub(crate) fn traffic_name(&self) -> &'static str {
        self.traffic.name()
    }

    /// Whether it serves plaintext, and whether it serves TLS.
    #[must_use]
    pub fn serves(&self) -> (bool, bool) {
        match self.security {
            Security::Plain => (true, false),
            Security::Tls(_) => (false, true),
            Security::Either(_) => (true, true),
        }
    }

    /// The bound address, or a Unix socket's path.
    #[must_use]
    pub(crate) fn local_address(&self) -> String {
        match self.local_addr() {
            Some(address) => address.to_string(),
            None => self.address.clone(),
        }
    }

    /// The bound address; `None` for a Unix socket.
    #[must_use]
    pub fn local_addr(&self) -> Option<SocketAddr> {
        match &self.listener {
            Listener::Tcp(listener) => listener.local_addr().ok(),
            Listener::Unix { .. } => None,
        }
    }

    pub(crate) fn to_address(&self) -> Address {
        let reuses_port = match &self.listener {
            Listener::Tcp(listener) => socket2::SockRef::from(listener).reuse_port(),
            Listener::Unix { .. } => Ok(false),
        };
        Address {
            given: self.address.clone(),
            tcp: self.local_addr().zip(reuses_port.ok()),
            traffic: self.traffic,
            security: self.security.clone(),
        }
    }

    /// Registers the listener with another runtime, so that it does not depend on the threads of the one that opened it.
    pub(crate) fn moved_to(mut self, runtime: &tokio::runtime::Handle) -> io::Result<Self> {
        let _entered = runtime.enter();
        self.listener = match self.listener {
            Listener::Tcp(listener) => Listener::Tcp(TcpListener::from_std(listener.into_std()?)?),
            Listener::Unix { listener, _path } => Listener::Unix {
                listener: UnixListener::from_std(listener.into_std()?)?,
                _path,
            },
        };
        Ok(self)
    }

    pub(crate) fn is_for_metrics(&self) -> bool {
        self.traffic == Traffic::Metrics
    }

    pub(super) fn traffic(&self) -> Traffic {
        self.traffic
    }

    pub(super) fn security(&self) -> Security {
        self.security.clone()
    }

    pub(super) async fn accept(&self) -> io::Result<Plain> {
        let listener = match &self.listener {
            Listener::Tcp(listener) => listener,
            Listener::Unix { listener, .. } => {
                let (socket, _) = listener.accept().await?;
                return Ok(Plain::new(Either::Right(socket)));
            }
        };
        let (socket, _) = listener.accept().await?;
        // A closed connection is detected at the first read.
        let _ = socket.set_nodelay(true);
        if self.traffic == Traffic::Peer {
            // Retransmits without exponential backoff, to recover quickly from a partition.
            let _ = socket2::SockRef::from(&socket).set_tcp_thin_linear_timeouts(true);
        }
        Ok(Plain::new(Either::Left(socket)))
    }
}

/// Opens the listeners for clients. Must run inside the runtime.
///
/// # Errors
/// If an address is in use or not this machine's, or a certificate cannot be read; the listeners
/// opened so far are closed.
pub fn bind(config: &Config) -> Result<Vec<Bound>, Error> {
    let (clients, http) = (&config.listen_client_urls, &config.listen_client_http_urls);
    for url in clients.iter().chain(http) {
        warn_of_ignored(url, &config.client_security.tls);
    }
    if let Some(both) = http
        .iter()
        .find(|url| clients.iter().any(|u| u.address() == url.address()))
    {
        return Err(Error::Both(both.to_string()));
    }
    let traffic = if http.is_empty() {
        Traffic::Both
    } else {
        Traffic::Grpc
    };
    let tls = server(clients.iter().chain(http), &config.client_security.tls)?;
    let mut bound = open_all(clients, traffic, tls.as_ref(), config)?;
    bound.extend(open_all(http, Traffic::Http, tls.as_ref(), config)?);
    Ok(bound)
}

/// Opens the listeners of `--listen-metrics-urls`. Must run inside the runtime.
///
/// # Errors
/// As [`bind`].
pub(crate) fn bind_metrics(config: &Config) -> Result<Vec<Bound>, Error> {
    let urls = &config.listen_metrics_urls;
    if urls.iter().any(Url::is_tls) && config.client_security.tls.is_empty() {
        return Err(Error::NoMetricsCertificate);
    }
    let tls = server(urls, &config.client_security.tls)?;
    open_all(urls, Traffic::Metrics, tls.as_ref(), config)
}

/// Opens the listeners of `--listen-peer-urls`. Must run inside the runtime.
///
/// # Errors
/// As [`bind`].
pub fn bind_peers(config: &Config) -> Result<Vec<Bound>, Error> {
    let urls = &config.listen_peer_urls;
    for url in urls {
        warn_of_ignored(url, &config.peer_security.tls);
        if url.is_tls() && config.peer_security.tls.is_empty() {
            return Err(Error::NoPeerCertificate(url.address()));
        }
    }
    let tls = server(urls, &config.peer_security.tls)?;
    open_all(urls, Traffic::Peer, tls.as_ref(), config)
}

/// Builds the TLS acceptor, if one of the URLs needs it.
fn server<'a>(
    urls: impl IntoIterator<Item = &'a Url>,
    settings: &tls::Settings,
) -> Result<Option<tls::Server>, Error> {
    let mut urls = urls.into_iter();
    let server = urls.any(Url::is_tls).then(|| tls::Server::new(settings));
    Ok(server.transpose()?)
}

/// Warns of TLS flags that are ignored for a plaintext URL.
fn warn_of_ignored(url: &Url, settings: &tls::Settings) {
    if url.is_tls() {
        return;
    }
    if !settings.is_empty() {
        tracing::warn!(
            %url,
            "scheme is http or unix while key and cert files are present; ignoring key and cert files"
        );
    }
    if settings.client_cert_auth {
        tracing::warn!(
            %url,
            "scheme is http or unix while client cert auth is enabled; ignoring client cert auth for this URL"
        );
    }
}

/// Opens each address once, whatever its schemes.
fn open_all(
    urls: &[Url],
    traffic: Traffic,
    tls: Option<&tls::Server>,
    config: &Config,
) -> Result<Vec<Bound>, Error> {
    let mut opened: Vec<&Url> = Vec::new();
    let mut bound = Vec::new();
    for url in urls {
        // Port 0 binds a different port each time.
        let is_same = |other: &&Url| other.address() == url.address() && !url.has_any_port();
        if opened.iter().any(is_same) {
            continue;
        }
        opened.push(url);
        let mut same = urls.iter().filter(|other| is_same(other));
        let is_mixed = same.any(|other| other.is_tls() != url.is_tls());
        let security = match tls {
            Some(server) if is_mixed => Security::Either(server.clone()),
            Some(server) if url.is_tls() => Security::Tls(server.clone()),
            _ => Security::Plain,
        };
        bound.push(open(url, traffic, security, config)?);
    }
    Ok(bound)
}

/// Opens a client listener at `host:port` without a member's configuration, for the proxy. Must run inside the runtime.
///
/// # Errors
/// If the address is in use or not this machine's.
pub fn bind_at(authority: &str, tls: Option<tls::Server>) -> Result<Bound, Error> {
    open_at(authority, Traffic::Both, tls)
}

/// Binds a metrics listener at `authority`.
///
/// # Errors
/// As [`bind_at`].
pub fn bind_metrics_at(authority: &str, tls: Option<tls::Server>) -> Result<Bound, Error> {
    open_at(authority, Traffic::Metrics, tls)
}

fn open_at(authority: &str, traffic: Traffic, tls: Option<tls::Server>) -> Result<Bound, Error> {
    Ok(Bound {
        listener: open_tcp(authority, false)?,
        address: authority.to_owned(),
        traffic,
        security: tls.map_or(Security::Plain, Security::Tls),
    })
}

fn open(url: &Url, traffic: Traffic, security: Security, config: &Config) -> Result<Bound, Error> {
    let address = url.address();
    let listener = match url.is_unix() {
        true => open_unix(Path::new(&address))?,
        false => open_tcp(&url.authority, config.socket_reuse_port)?,
    };
    Ok(Bound {
        listener,
        address,
        traffic,
        security,
    })
}

/// As in etcd, an existing socket file is replaced.
fn open_unix(path: &Path) -> Result<Listener, Error> {
    let fail = |step| {
        let path = path.to_owned();
        move |why| Error::Unix { path, step, why }
    };
    match std::fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(fail("remove")(error)),
        _ => {}
    }
    let listener = UnixListener::bind(path).map_err(fail("bind"))?;
    let path = Removed(path.to_owned());
    Ok(Listener::Unix {
        listener,
        _path: path,
    })
}

fn open_tcp(authority: &str, reuses_port: bool) -> Result<Listener, Error> {
    let fail = |step, address: &str| {
        let address = address.to_owned();
        move |why| Error::Listen { address, step, why }
    };
    let requested = resolve(authority).map_err(fail("lookup", authority))?;
    let shown = requested.to_string();
    let listener = match dual_stack(requested, reuses_port) {
        Some(listener) => Ok(listener),
        None => listen(requested, reuses_port),
    };
    let listener = listener.map_err(fail("bind", &shown))?;
    let listener = TcpListener::from_std(listener).map_err(fail("listen", &shown))?;
    Ok(Listener::Tcp(listener))
}

/// Resolves `host:port`, preferring the first IPv4 address, as Go does.
fn resolve(authority: &str) -> io::Result<SocketAddr> {
    if let Ok(address) = authority.parse() {
        return Ok(address);
    }
    let (host, port) = split_host_port(authority).unwrap_or((authority, ""));
    let port = port.parse().map_err(|_| io::Error::other("unknown port"))?;
    let found: Vec<SocketAddr> = (host, port).to_socket_addrs()?.collect();
    let first = found
        .iter()
        .find(|address| address.is_ipv4())
        .or_else(|| found.first());
    first
        .copied()
        .ok_or_else(|| io::Error::other("no such host"))
}

/// `0.0.0.0` means every address, those of IPv6 too, where the machine has it.
fn dual_stack(requested: SocketAddr, reuses_port: bool) -> Option<std::net::TcpListener> {
    if requested.ip() != IpAddr::V4(Ipv4Addr::UNSPECIFIED) {
        return None;
    }
    listen(
        SocketAddr::new(Ipv6Addr::UNSPECIFIED.into(), requested.port()),
        reuses_port,
    )
    .ok()
}

fn listen(address: SocketAddr, reuses_port: bool) -> io::Result<std::net::TcpListener> {
    let socket = Socket::new(
        Domain::for_address(address),
        Type::STREAM,
        Some(Protocol::TCP),
    )?;
    if address.is_ipv6() {
        socket.set_only_v6(!address.ip().is_unspecified())?;
    }
    // Go always sets this, so --socket-reuse-address has nothing to add.
    socket.set_reuse_address(true)?;
    socket.set_reuse_port(reuses_port)?;
    // Accepted connections inherit it.
    let keepalive = TcpKeepalive::new()
        .with_time(TCP_KEEPALIVE)
        .with_interval(TCP_KEEPALIVE);
    socket.set_tcp_keepalive(&keepalive)?;
    socket.bind(&SockAddr::from(address))?;
    socket.listen(BACKLOG)?;
    socket.set_nonblocking(true)?;
    Ok(socket.into())
}
