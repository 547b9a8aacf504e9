//! Verification after the handshake, against CAs in memory. The handshake proves only that the peer has the key of its
//! certificate, so the caller must verify the chain before it trusts or sends anything.

use std::sync::Arc;

use rustls::client::danger::ServerCertVerifier;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::{CertificateError, DistinguishedName, RootCertStore};
use webpki::{EndEntityCert, KeyUsage};

use crate::chain::{self, Usage};
use crate::curves::ALGORITHMS;
use crate::optional_client_cert::OptionalClientCert;
use crate::verify::Servers;
use crate::{Settings, names};

/// Trusted CAs.
#[derive(Debug)]
pub struct Bundle {
    store: RootCertStore,
    roots: Vec<CertificateDer<'static>>,
}

impl Bundle {
    /// Certificates that cannot be parsed are left out.
    #[must_use]
    pub fn new(roots: Vec<CertificateDer<'static>>) -> Self {
        let mut store = RootCertStore::empty();
        store.add_parsable_certificates(roots.iter().cloned());
        Self { store, roots }
    }

    /// Verifies a client's chain, which begins with its own certificate.
    ///
    /// # Errors
    /// If it leads to none of the CAs, or is not valid now or for a client.
    pub fn verify_client(&self, chain: &[CertificateDer<'_>]) -> Result<(), CertificateError> {
        self.verify(chain, KeyUsage::client_auth(), Usage::Client)
    }

    /// Verifies a server's chain, but not its names.
    ///
    /// # Errors
    /// If it leads to none of the CAs, or is not valid now or for a server.
    pub fn verify_server(&self, chain: &[CertificateDer<'_>]) -> Result<(), CertificateError> {
        self.verify(chain, KeyUsage::server_auth(), Usage::Server)
    }

    fn verify(
        &self,
        chain: &[CertificateDer<'_>],
        purpose: KeyUsage,
        usage: Usage,
    ) -> Result<(), CertificateError> {
        let (leaf, rest) = chain.split_first().ok_or(CertificateError::BadEncoding)?;
        let (anchors, now) = (&self.store.roots, UnixTime::now());
        let is_valid = EndEntityCert::try_from(leaf).is_ok_and(|it| {
            it.verify_for_usage(ALGORITHMS.all, anchors, rest, now, purpose, None, None)
                .is_ok()
        });
        match is_valid {
            true => Ok(()),
            false => chain::verify(&self.roots, leaf, rest, now, usage),
        }
    }
}

/// Requests a client certificate, and accepts any or none.
#[must_use]
pub fn any_client(provider: Arc<CryptoProvider>) -> Arc<dyn ClientCertVerifier> {
    any_client_naming(provider, Vec::new())
}

/// As [`any_client`]. The request names `issuers`, by which a client chooses among its certificates.
#[must_use]
pub fn any_client_naming(
    provider: Arc<CryptoProvider>,
    issuers: Vec<DistinguishedName>,
) -> Arc<dyn ClientCertVerifier> {
    Arc::new(OptionalClientCert { provider, issuers })
}

/// The provider of *ring*, with the keys and signatures that Go has beyond it, such as those of P-521.
#[must_use]
pub fn provider() -> Arc<CryptoProvider> {
    crate::provider::provider(&Settings::default())
}

/// Accepts any server certificate.
#[must_use]
pub fn any_server(provider: &Arc<CryptoProvider>) -> Arc<dyn ServerCertVerifier> {
    Servers::any(&Settings::default(), provider)
}

/// Whether a certificate has a host name or an address among its subject alternative names.
#[must_use]
pub fn is_for_host(certificate: &CertificateDer<'_>, host: &str) -> bool {
    names::is_for_host(certificate, host)
}
