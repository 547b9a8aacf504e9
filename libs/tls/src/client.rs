//! The TLS client: configuration and handshake.

use std::io;
use std::path::Path;
use std::sync::Arc;

use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use rustls::sign::SingleCertAndKey;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::TlsConnector;

use crate::files;
use crate::keys::{self, Keys};
use crate::provider::{provider, versions};
use crate::trusted::Trusted;
use crate::verify::Servers;
use crate::{Error, Rejected, Settings};

/// A connection to a server.
pub type ClientStream<S> = tokio_rustls::client::TlsStream<S>;

/// Which servers are trusted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trust<'a> {
    /// Verify the server against the configured CA bundle, or the system's.
    Checked,
    /// Verify the server against this PEM bundle instead of the configured one.
    Those(&'a [u8]),
    /// Any server certificate, without verification.
    Anybody,
}

/// A TLS connector.
#[derive(Clone)]
pub struct Client(Arc<Trusted<Connectors>>);

#[derive(Clone)]
struct Connectors {
    connector: TlsConnector,
    /// The connector for HTTP/1.
    http1: TlsConnector,
    /// The same, offering both.
    any_http: TlsConnector,
}

impl std::fmt::Debug for Client {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("Client").finish_non_exhaustive()
    }
}

impl Client {
    /// Loads the configured files. The client certificate is optional.
    ///
    /// # Errors
    /// A file is unreadable or malformed, or rustls rejects the settings.
    pub fn new(settings: &Settings, trust: Trust<'_>) -> Result<Self, Error> {
        if trust != Trust::Checked || settings.is_self_signed {
            return Self::fixed(Self::configure(settings, trust)?);
        }
        let kept = settings.clone();
        let build = move || Self::configure(&kept, Trust::Checked).map(Self::connectors);
        Ok(Self(Arc::new(Trusted::new(&settings.trusted_ca, build)?)))
    }

    /// Creates a client whose certificate chain and key are given in PEM, as a kubeconfig embeds them.
    ///
    /// # Errors
    /// They are malformed or do not belong together, or the CA bundle is malformed.
    pub fn with_identity(cert: &[u8], key: &[u8], trust: Trust<'_>) -> Result<Self, Error> {
        let settings = Settings::default();
        let mut config = Self::configure(&settings, trust)?;
        let identity = keys::of_pem(cert, key, &provider(&settings))?;
        config.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(identity));
        Self::fixed(config)
    }

    fn fixed(config: ClientConfig) -> Result<Self, Error> {
        let build = move || Ok(Self::connectors(config.clone()));
        Ok(Self(Arc::new(Trusted::new(Path::new(""), build)?)))
    }

    fn configure(settings: &Settings, trust: Trust<'_>) -> Result<ClientConfig, Error> {
        let provider = provider(settings);
        let servers = match trust {
            Trust::Those(pem) => Servers::new(files::authorities(pem)?, settings, &provider)?,
            Trust::Checked if !settings.is_self_signed => {
                Servers::new(files::roots(&settings.trusted_ca)?, settings, &provider)?
            }
            Trust::Checked | Trust::Anybody => Servers::any(settings, &provider),
        };
        let builder = ClientConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&versions(settings))?
            .dangerous()
            .with_custom_certificate_verifier(servers);
        Ok(if settings.is_empty() {
            builder.with_no_client_auth()
        } else {
            settings.check()?;
            let (cert, key): (&Path, &Path) = match settings.client_cert.as_os_str().is_empty() {
                true => (&settings.cert, &settings.key),
                false => (&settings.client_cert, &settings.client_key),
            };
            let mut config = builder.with_client_cert_resolver(Keys::open(cert, key, provider)?);
            // A resumed session keeps the certificate of its first handshake, even after that has been replaced.
            config.resumption = rustls::client::Resumption::disabled();
            config
        })
    }

    fn connectors(config: ClientConfig) -> Connectors {
        let offering = |protocols: &[&str]| {
            let mut config = config.clone();
            config.alpn_protocols = protocols.iter().map(|it| it.as_bytes().to_vec()).collect();
            TlsConnector::from(Arc::new(config))
        };
        Connectors {
            connector: offering(&["h2"]),
            http1: offering(&["http/1.1"]),
            any_http: offering(&["h2", "http/1.1"]),
        }
    }

    /// Performs the handshake with the server `host`, a DNS name or IP address.
    ///
    /// # Errors
    /// [`Rejected::Handshake`].
    pub async fn connect<S>(&self, host: &str, socket: S) -> Result<ClientStream<S>, Rejected>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        handshake(&self.0.current().connector, host, socket).await
    }

    /// Like [`Self::connect`], for HTTP/1.
    ///
    /// # Errors
    /// [`Rejected::Handshake`].
    pub async fn connect_http1<S>(&self, host: &str, socket: S) -> Result<ClientStream<S>, Rejected>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        handshake(&self.0.current().http1, host, socket).await
    }

    /// The same, offering HTTP/2 and HTTP/1.1. The stream's ALPN protocol is the server's choice.
    ///
    /// # Errors
    /// [`Rejected::Handshake`].
    pub async fn connect_http<S>(&self, host: &str, socket: S) -> Result<ClientStream<S>, Rejected>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        handshake(&self.0.current().any_http, host, socket).await
    }
}

async fn handshake<S>(
    connector: &TlsConnector,
    host: &str,
    socket: S,
) -> Result<ClientStream<S>, Rejected>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let host = host.trim_start_matches('[').trim_end_matches(']');
    let name = ServerName::try_from(host.to_owned())
        .map_err(|why| Rejected::Handshake(io::Error::new(io::ErrorKind::InvalidInput, why)))?;
    let connecting = connector.connect(name, socket);
    connecting.await.map_err(Rejected::Handshake)
}
