//! The TLS server: configuration, handshake and client certificate checks.

use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rustls::ServerConfig;
use rustls::pki_types::CertificateDer;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;

use crate::keys::Keys;
use crate::names::{Names, common_name};
use crate::optional_client_cert::OptionalClientCert;
use crate::provider::{provider, versions};
use crate::revoked::Revoked;
use crate::trusted::Trusted;
use crate::verify::Clients;
use crate::{Error, Rejected, Settings, files};

/// The handshake timeout, as in etcd.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// A longer list of CA names is not sent, since clients limit the size of a handshake message.
const ISSUERS_MAX_BYTES: usize = 24 << 10;

/// The ALPN protocols.
const PROTOCOLS: [&[u8]; 2] = [b"h2", b"http/1.1"];

/// A connection to a client.
pub type ServerStream<S> = tokio_rustls::server::TlsStream<S>;

/// A TLS acceptor.
#[derive(Clone)]
pub struct Server {
    acceptor: Arc<Trusted<TlsAcceptor>>,
    revoked: Option<Arc<Revoked>>,
}

impl std::fmt::Debug for Server {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("Server").finish_non_exhaustive()
    }
}

impl Server {
    /// Creates the acceptor, loading the files that `settings` names.
    ///
    /// # Errors
    /// A file is unreadable or malformed, or rustls rejects the settings.
    pub fn new(settings: &Settings) -> Result<Self, Error> {
        settings.check()?;
        let kept = settings.clone();
        let acceptor = Trusted::new(&settings.trusted_ca, move || Self::acceptor(&kept))?;
        let has_list = !settings.crl.as_os_str().is_empty();
        Ok(Self {
            acceptor: Arc::new(acceptor),
            revoked: has_list.then(|| Arc::new(Revoked::new(settings.crl.clone()))),
        })
    }

    fn acceptor(settings: &Settings) -> Result<TlsAcceptor, Error> {
        let provider = provider(settings);
        let keys = Keys::open(&settings.cert, &settings.key, provider.clone())?;
        let requires_client_cert =
            settings.client_cert_auth || !settings.trusted_ca.as_os_str().is_empty();
        let builder = ServerConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&versions(settings))?;
        let builder = match requires_client_cert {
            true => builder.with_client_cert_verifier(Clients::new(settings, &provider)?),
            false => builder.with_no_client_auth(),
        };
        let mut config = builder.with_cert_resolver(keys);
        config.alpn_protocols = PROTOCOLS.map(<[u8]>::to_vec).to_vec();
        Ok(TlsAcceptor::from(Arc::new(config)))
    }

    /// Creates an acceptor that requests a client certificate but accepts any or none. The caller authenticates it
    /// later ([`Self::peer_chain`]).
    ///
    /// # Errors
    /// A file is unreadable or malformed, or rustls rejects the settings.
    pub fn with_unverified_client_cert(settings: &Settings) -> Result<Self, Error> {
        Self::naming_client_cas(settings, &[])
    }

    /// As [`Self::with_unverified_client_cert`], and names the CAs of these bundles as the acceptable ones.
    ///
    /// # Errors
    /// A file is unreadable or malformed, or rustls rejects the settings.
    pub fn naming_client_cas(settings: &Settings, bundles: &[&Path]) -> Result<Self, Error> {
        settings.check()?;
        let mut issuers = Vec::new();
        for bundle in bundles {
            let (roots, _) = files::roots(bundle)?;
            issuers.extend(roots.subjects());
        }
        let size: usize = issuers.iter().map(|name| name.as_ref().len()).sum();
        if size > ISSUERS_MAX_BYTES {
            issuers.clear();
        }
        let provider = provider(settings);
        let keys = Keys::open(&settings.cert, &settings.key, provider.clone())?;
        let mut config = ServerConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&versions(settings))?
            .with_client_cert_verifier(Arc::new(OptionalClientCert { provider, issuers }))
            .with_cert_resolver(keys);
        config.alpn_protocols = PROTOCOLS.map(<[u8]>::to_vec).to_vec();
        let acceptor = TlsAcceptor::from(Arc::new(config));
        Ok(Self {
            acceptor: Arc::new(Trusted::new(Path::new(""), move || Ok(acceptor.clone()))?),
            revoked: None,
        })
    }

    /// The client's certificate chain, leaf first.
    pub fn peer_chain<S>(stream: &ServerStream<S>) -> Vec<CertificateDer<'static>> {
        let chain = stream.get_ref().1.peer_certificates();
        chain.map(<[_]>::to_vec).unwrap_or_default()
    }

    /// Performs the handshake with a client.
    ///
    /// # Errors
    /// The handshake fails or times out, or the client's certificate is revoked.
    pub async fn accept<S>(&self, socket: S) -> Result<ServerStream<S>, Rejected>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let handshake = timeout(HANDSHAKE_TIMEOUT, self.acceptor.current().accept(socket));
        let stream = handshake
            .await
            .map_err(|_| Rejected::Timeout)?
            .map_err(Rejected::Handshake)?;
        if let (Some(revoked), Some(chain)) =
            (&self.revoked, stream.get_ref().1.peer_certificates())
        {
            revoked.check(chain)?;
        }
        Ok(stream)
    }

    /// The common name of the client's verified certificate: empty if it has none, `None` if no certificate was
    /// presented.
    pub fn common_name<S>(stream: &ServerStream<S>) -> Option<String> {
        let chain = stream.get_ref().1.peer_certificates();
        let leaf = chain.and_then(<[_]>::first)?;
        Some(common_name(leaf).unwrap_or_default())
    }

    /// Rejects a client whose certificate's SANs do not cover its address.
    ///
    /// # Errors
    /// [`Rejected::Name`].
    pub async fn check_address<S>(
        stream: &ServerStream<S>,
        remote: IpAddr,
    ) -> Result<(), Rejected> {
        let chain = stream.get_ref().1.peer_certificates();
        match chain.and_then(<[_]>::first) {
            None => Ok(()),
            Some(leaf) => Names::of(leaf).check(remote).await,
        }
    }
}

impl Settings {
    /// Certificates and keys come in pairs.
    pub(crate) fn check(&self) -> Result<(), Error> {
        let is_given = |path: &Path| !path.as_os_str().is_empty();
        if !is_given(&self.cert) || !is_given(&self.key) {
            return Err(Error::Half {
                key: self.key.clone(),
                cert: self.cert.clone(),
            });
        }
        if is_given(&self.client_cert) != is_given(&self.client_key) {
            return Err(Error::HalfClient {
                key: self.client_key.clone(),
                cert: self.client_cert.clone(),
            });
        }
        Ok(())
    }
}
