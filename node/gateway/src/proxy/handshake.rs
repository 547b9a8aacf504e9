//! The TLS handshake with a client. It uses the current table, so a changed Secret applies to the next one.

use std::io;
use std::sync::Arc;

use rustls::ServerConfig;
use rustls::pki_types::CertificateDer;
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{Acceptor, ClientHello, NoClientAuth, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::server::TlsStream;

use super::SharedTable;
use crate::certificate;

pub(super) type Chain = Vec<CertificateDer<'static>>;

/// For one port. Each configuration has its own sessions, so none is resumed under the other.
pub(super) struct Handshaker {
    resolver: Arc<Resolver>,
    anonymous: Arc<ServerConfig>,
    /// Takes any client certificate. Each request verifies it against the CAs of its own route.
    requesting: Arc<ServerConfig>,
}

struct Resolver(u16, SharedTable);

impl Handshaker {
    pub(super) fn new(port: u16, table: SharedTable) -> io::Result<Self> {
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let resolver = Arc::new(Resolver(port, table));
        let config = |clients: Arc<dyn ClientCertVerifier>| {
            let versions = ServerConfig::builder_with_provider(provider.clone())
                .with_safe_default_protocol_versions();
            let mut config = versions
                .map_err(io::Error::other)?
                .with_client_cert_verifier(clients)
                .with_cert_resolver(resolver.clone());
            config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
            io::Result::Ok(Arc::new(config))
        };
        Ok(Self {
            anonymous: config(Arc::new(NoClientAuth))?,
            requesting: config(tls::deferred::any_client(provider.clone()))?,
            resolver,
        })
    }

    /// Also returns the client's unverified chain, if one was requested.
    pub(super) async fn accept<S: AsyncRead + AsyncWrite + Unpin>(
        &self,
        stream: S,
    ) -> io::Result<(TlsStream<S>, Option<Chain>)> {
        let start = LazyConfigAcceptor::new(Acceptor::default(), stream).await?;
        let is_requested = self
            .resolver
            .requests_certificate(start.client_hello().server_name().unwrap_or_default());
        let config = if is_requested {
            &self.requesting
        } else {
            &self.anonymous
        };
        let stream = start.into_stream(config.clone()).await?;
        let chain = is_requested.then(|| {
            stream
                .get_ref()
                .1
                .peer_certificates()
                .unwrap_or_default()
                .to_vec()
        });
        Ok((stream, chain))
    }
}

impl Resolver {
    fn requests_certificate(&self, name: &str) -> bool {
        self.1
            .read()
            .ports
            .get(&self.0)
            .and_then(|it| it.requests_certificate.best(name))
            == Some(&true)
    }
}

impl std::fmt::Debug for Resolver {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_tuple("Resolver").field(&self.0).finish()
    }
}

impl ResolvesServerCert for Resolver {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let table = self.1.read();
        let certificates = &table.ports.get(&self.0)?.certificates;
        certificate::choose(
            certificates.best(hello.server_name().unwrap_or_default())?,
            &hello,
        )
    }
}
