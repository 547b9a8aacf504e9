//! TLS configuration for HTTP clients that make their own connections, such as `reqwest`.
//!
//! It applies Go's rules to certificates ([`verify`](crate::verify)), so that a server which Go programs trust is trusted.

use std::path::PathBuf;
use std::sync::Arc;

use rustls::client::ResolvesClientCert;
use rustls::pki_types::CertificateDer;
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, RootCertStore, SignatureScheme};
use x509_parser::prelude::{FromDer as _, X509Certificate};

use crate::provider::{provider, versions};
use crate::verify::Servers;
use crate::{Error, Settings, files, keys};

/// The TLS options of an HTTP/1.1 client.
#[derive(Clone, Copy, Debug, Default)]
pub struct HttpsOptions<'a> {
    /// PEM files of CAs that are trusted in addition to the system's.
    pub authorities: &'a [PathBuf],
    /// The CAs to trust on a system that has none.
    pub fallback_roots: &'a [CertificateDer<'static>],
    /// Client certificate and key files. The first whose issuer the server names is sent, or else the first.
    pub identities: &'a [(PathBuf, PathBuf)],
    /// Accept any server certificate.
    pub skip_verify: bool,
}

#[derive(Debug)]
struct Identities(Vec<Arc<CertifiedKey>>);

impl HttpsOptions<'_> {
    /// Reads the files and builds the rustls configuration.
    ///
    /// # Errors
    /// A file cannot be read or does not hold what it should; the error names it.
    pub fn client_config(&self) -> Result<ClientConfig, Error> {
        let settings = Settings::default();
        let provider = provider(&settings);
        let servers = match self.skip_verify {
            true => Servers::any(&settings, &provider),
            false => Servers::new(self.roots()?, &settings, &provider)?,
        };
        let identities = self.identities.iter().map(|(cert, key)| {
            keys::read(cert, key, &provider).map_err(|error| naming(cert, error))
        });
        let identities = Identities(identities.collect::<Result<_, _>>()?);
        let mut config = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&versions(&settings))?
            .dangerous()
            .with_custom_certificate_verifier(servers)
            .with_client_cert_resolver(Arc::new(identities));
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(config)
    }

    fn roots(&self) -> Result<files::Authorities, Error> {
        let mut roots = rustls_native_certs::load_native_certs().certs;
        if roots.is_empty() {
            roots = self.fallback_roots.to_vec();
        }
        for path in self.authorities {
            roots.extend(files::chain(path).map_err(|error| naming(path, error))?);
        }
        let mut store = RootCertStore::empty();
        store.add_parsable_certificates(roots.iter().cloned());
        Ok((store, roots))
    }
}

impl ResolvesClientCert for Identities {
    fn resolve(&self, issuers: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        let has_named_issuer = |der: &CertificateDer<'_>| {
            X509Certificate::from_der(der)
                .is_ok_and(|(_, cert)| issuers.contains(&cert.issuer().as_raw()))
        };
        let named = self
            .0
            .iter()
            .find(|key| key.cert.iter().any(has_named_issuer));
        named.or(self.0.first()).cloned()
    }

    fn has_certs(&self) -> bool {
        !self.0.is_empty()
    }
}

/// Adds the file's path to an error that has none.
fn naming(path: &std::path::Path, error: Error) -> Error {
    match error {
        Error::Read { .. } | Error::Malformed { .. } => error,
        other => Error::malformed(path, other),
    }
}
