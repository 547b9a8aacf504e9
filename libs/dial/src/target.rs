//! Dial targets: parses an endpoint, and opens a TCP or Unix socket connection to it, with optional TLS.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::UnixStream;

use crate::Error;

/// Where to connect to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    /// `host:port`.
    Tcp(String),
    /// A socket's path.
    Unix(String),
}

impl Target {
    /// Parses an endpoint.
    #[must_use]
    pub fn parse(endpoint: &str) -> Self {
        for scheme in ["unix:", "unixs:"] {
            if let Some(path) = endpoint.strip_prefix(scheme) {
                return Self::Unix(path.strip_prefix("//").unwrap_or(path).to_owned());
            }
        }
        match endpoint.split_once("://") {
            Some((_, rest)) => Self::Tcp(rest.split('/').next().unwrap_or_default().to_owned()),
            None => Self::Tcp(endpoint.to_owned()),
        }
    }

    /// Formats the target for logs.
    #[must_use]
    pub fn shown(&self) -> String {
        let (Self::Tcp(address) | Self::Unix(address)) = self;
        format!("etcd-endpoints:///{address}")
    }

    /// The `:authority`. For a Unix socket it is the file name, as in etcd's client.
    fn authority(&self) -> &str {
        match self {
            Self::Tcp(address) => address,
            Self::Unix(path) => path.rsplit('/').next().unwrap_or(path),
        }
    }

    /// The server name to verify.
    fn host(&self) -> &str {
        let authority = self.authority();
        authority
            .rsplit_once(':')
            .map_or(authority, |(host, _)| host)
    }

    /// Connects, and performs the TLS handshake if `tls` is given.
    pub(crate) async fn connect(&self, tls: Option<&tls::Client>) -> Result<Socket, Error> {
        let socket = self.dial().await;
        let socket = socket.map_err(|error| Error::GrpcDial(Box::new(error)))?;
        let Some(tls) = tls else { return Ok(socket) };
        match tls.connect(self.host(), socket.stream).await {
            Ok(stream) => Ok(Socket {
                stream: Box::pin(stream),
                ..socket
            }),
            Err(error) => Err(Error::GrpcHandshake(error)),
        }
    }

    /// Connects for HTTP/1 instead of gRPC.
    ///
    /// # Errors
    /// Dialing or the handshake failed. The message is that of the Go client.
    pub async fn stream(&self, tls: Option<&tls::Client>) -> Result<Stream, Error> {
        let socket = self.dial().await?;
        let Some(tls) = tls else {
            return Ok(socket.stream);
        };
        match tls.connect_http1(self.host(), socket.stream).await {
            Ok(stream) => Ok(Box::pin(stream)),
            Err(error) => Err(Error::Handshake(error)),
        }
    }

    async fn dial(&self) -> Result<Socket, Error> {
        match self {
            Self::Tcp(address) => tcp(address).await,
            Self::Unix(path) => {
                let connected = UnixStream::connect(path).await;
                let stream =
                    connected.map_err(|error| Error::Connect("unix", path.clone(), error))?;
                Ok(Socket {
                    remote: path.clone(),
                    local: String::new(),
                    stream: Box::pin(stream),
                })
            }
        }
    }

    pub(crate) fn uri(&self, is_secure: bool) -> String {
        let scheme = if is_secure { "https" } else { "http" };
        let authority = self.authority();
        // A socket's file name need not be a valid authority.
        let is_one = authority.parse::<http::uri::Authority>().is_ok();
        let authority = if is_one { authority } else { "localhost" };
        format!("{scheme}://{authority}")
    }
}

async fn tcp(address: &str) -> Result<Socket, Error> {
    let Some((host, port)) = address.rsplit_once(':') else {
        return Err(Error::Address(
            address.to_owned(),
            "missing port in address",
        ));
    };
    if !address.starts_with('[') && host.contains(':') {
        return Err(Error::Address(
            address.to_owned(),
            "too many colons in address",
        ));
    }
    match port.parse::<u32>() {
        Ok(number) if number > u32::from(u16::MAX) => {
            return Err(Error::Address(port.to_owned(), "invalid port"));
        }
        Ok(_) => {}
        Err(_) => return Err(Error::Lookup(format!("tcp/{port}"), "unknown port")),
    }
    let no_host = || Error::Lookup(host.to_owned(), "no such host");
    let found = tokio::net::lookup_host(address).await;
    let stream = crate::tcp::connect(found.map_err(|_| no_host())?, None).await;
    let stream = stream.map_err(|failure| match failure {
        Some((address, error)) => Error::Connect("tcp", address.to_string(), error),
        None => no_host(),
    })?;
    // Requests are small and wait for their responses.
    let _ = stream.set_nodelay(true);
    let shown = |end: io::Result<SocketAddr>| end.map(|a| a.to_string());
    Ok(Socket {
        remote: shown(stream.peer_addr()).unwrap_or_default(),
        local: shown(stream.local_addr()).unwrap_or_default(),
        stream: Box::pin(stream),
    })
}

/// A bidirectional byte stream.
pub trait ReadWrite: AsyncRead + AsyncWrite + Send {}
impl<T: AsyncRead + AsyncWrite + Send> ReadWrite for T {}

/// A TCP, Unix or TLS stream.
pub type Stream = Pin<Box<dyn ReadWrite>>;

/// A stream and the addresses of its ends.
pub(crate) struct Socket {
    pub(crate) remote: String,
    pub(crate) local: String,
    pub(crate) stream: Stream,
}
