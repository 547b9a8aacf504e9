//! Dials TCP and TLS connections to kubelets, pods and Services. A node's tunnel replaces TCP to its kubelet.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

use super::authority;
use super::location::{self, Location, TlsMode};
use crate::cache::Cache;
use crate::endpoint_socket;
use crate::flags::Flags;
use crate::instance::Instance;

/// The timeout for establishing a connection.
const DIAL_TIMEOUT: Duration = Duration::from_secs(30);

/// The TLS settings and address preferences for connections to kubelets.
#[derive(Debug)]
pub struct Kubelets {
    /// Presents the kubelet client certificate. Verifies the kubelet's certificate if a CA is configured.
    kubelet_tls: tls::Client,
    /// A TLS client that does not verify the server's certificate.
    insecure_kubelet_tls: tls::Client,
    /// For pods and Services: presents no client certificate and does not verify the server's.
    insecure_tls: tls::Client,
    /// The node address types, most preferred first.
    pub(super) preferred: Vec<String>,
    /// Always verifies, since another machine may have a node's private address here. `None` without tunnels.
    probe_tls: Option<tls::Client>,
    pub(crate) tunnels: Arc<tunnel::Registry>,
    pub(crate) instance: Option<Instance>,
}

/// A byte stream to a backend, plain or TLS.
pub(crate) trait Io: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Io for T {}

impl Kubelets {
    /// Builds the settings from the flags, and reads the certificates that they name.
    pub(crate) fn new(flags: &Flags, accepts_tunnels: bool) -> Result<Self, tls::Error> {
        let path = |file: &Option<PathBuf>| file.clone().unwrap_or_default();
        let settings = tls::Settings {
            cert: path(&flags.kubelet_client_certificate),
            key: path(&flags.kubelet_client_key),
            trusted_ca: path(&flags.kubelet_certificate_authority),
            ..tls::Settings::default()
        };
        let trust = match &flags.kubelet_certificate_authority {
            Some(_) => tls::Trust::Checked,
            None => tls::Trust::Anybody,
        };
        let probe_tls = accepts_tunnels.then(|| {
            let mut settings = settings.clone();
            if flags.kubelet_certificate_authority.is_none() {
                settings.trusted_ca = path(&flags.client_ca_file);
            }
            tls::Client::new(&settings, tls::Trust::Checked)
        });
        Ok(Self {
            probe_tls: probe_tls.transpose()?,
            tunnels: Arc::default(),
            instance: None,
            kubelet_tls: tls::Client::new(&settings, trust)?,
            insecure_kubelet_tls: tls::Client::new(&settings, tls::Trust::Anybody)?,
            insecure_tls: tls::Client::new(&tls::Settings::default(), tls::Trust::Anybody)?,
            preferred: flags.kubelet_preferred_address_types.clone(),
        })
    }

    pub(crate) fn accepts_tunnels(&self) -> bool {
        self.probe_tls.is_some()
    }

    /// Whether a node's kubelet completes a TLS handshake without a tunnel.
    pub(crate) async fn is_reachable(&self, cache: &Cache, node: &str) -> bool {
        let (Some(client), Ok(kubelet)) = (
            &self.probe_tls,
            location::kubelet(cache, &self.preferred, node),
        ) else {
            return false;
        };
        match socket(&kubelet.host, kubelet.port).await {
            Ok(socket) => secured(client, &kubelet.host, socket).await.is_ok(),
            Err(_) => false,
        }
    }

    /// Connects to a backend.
    pub(super) async fn dial(&self, location: &Location) -> Result<Box<dyn Io>, DialError> {
        let client = match location.secured {
            TlsMode::Plain => return Ok(Box::new(endpoint(&location.host, location.port).await?)),
            TlsMode::Kubelet => &self.kubelet_tls,
            TlsMode::Unchecked => &self.insecure_kubelet_tls,
            TlsMode::Insecure => {
                let socket = endpoint(&location.host, location.port).await?;
                return secured(&self.insecure_tls, &location.host, socket).await;
            }
        };
        let node = location.node.as_deref().unwrap_or_default();
        // A tunnel may also appear while a firewall drops the direct attempt.
        let direct = tokio::select! {
            biased;
            () = self.tunnels.connected(node), if location.node.is_some() => None,
            direct = socket(&location.host, location.port) => Some(direct?),
        };
        if let Some(socket) = direct {
            return secured(client, &location.host, socket).await;
        }
        let stream = Box::pin(self.tunnels.open(node)).await;
        let stream = stream.map_err(|error| DialError::Tunnel(node.to_owned(), error))?;
        secured(client, &location.host, stream).await
    }
}

/// Why a backend was not reached. The messages match Go's.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DialError {
    #[error("dial tcp {0}: connect: {cause}", cause = dial::os_error(.1))]
    Connect(String, std::io::Error),
    #[error("dial tcp {0}: i/o timeout")]
    ConnectTimeout(String),
    #[error("dial the tunnel of node {0}: {1}")]
    Tunnel(String, tunnel::Error),
    #[error("tls: {0}")]
    Handshake(tls::Rejected),
    #[error("net/http: TLS handshake timeout")]
    HandshakeTimeout,
}

/// Opens a TCP connection.
pub(crate) async fn socket(host: &str, port: u16) -> Result<TcpStream, DialError> {
    establish(&authority(host, port), TcpStream::connect((host, port))).await
}

/// As [`socket`], to a pod or a Service.
pub(crate) async fn endpoint(host: &str, port: u16) -> Result<TcpStream, DialError> {
    let authority = authority(host, port);
    establish(&authority, endpoint_socket::connect(&authority)).await
}

async fn establish(
    authority: &str,
    connecting: impl Future<Output = std::io::Result<TcpStream>>,
) -> Result<TcpStream, DialError> {
    let socket = match tokio::time::timeout(DIAL_TIMEOUT, connecting).await {
        Ok(Ok(socket)) => socket,
        Ok(Err(error)) => return Err(DialError::Connect(authority.to_owned(), error)),
        Err(_) => return Err(DialError::ConnectTimeout(authority.to_owned())),
    };
    // Best effort: Nagle's algorithm would delay keystrokes.
    let _ = socket.set_nodelay(true);
    let _ = crate::serve::keep_alive(&socket);
    Ok(socket)
}

/// Performs the TLS handshake with the server `name`.
pub(crate) async fn secured(
    client: &tls::Client,
    name: &str,
    socket: impl Io + 'static,
) -> Result<Box<dyn Io>, DialError> {
    match tokio::time::timeout(DIAL_TIMEOUT, client.connect_http1(name, socket)).await {
        Ok(Ok(stream)) => Ok(Box::new(stream)),
        Ok(Err(error)) => Err(DialError::Handshake(error)),
        Err(_) => Err(DialError::HandshakeTimeout),
    }
}
