//! X.509 client certificate authentication.

use std::fmt::Display;
use std::io;
use std::sync::Arc;

use rustls::RootCertStore;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use x509_parser::prelude::{FromDer as _, X509Certificate};

use super::User;

/// The CAs of client certificates.
pub struct Authorities {
    verifier: Arc<dyn ClientCertVerifier>,
    certificates: Vec<CertificateDer<'static>>,
}

fn invalid(error: impl Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error.to_string())
}

impl Authorities {
    /// Parses a PEM bundle.
    ///
    /// # Errors
    /// It is malformed, or has no certificate.
    pub fn parse(pem: &str) -> io::Result<Self> {
        let mut roots = RootCertStore::empty();
        let certificates = CertificateDer::pem_slice_iter(pem.as_bytes());
        let certificates: Vec<_> = certificates.collect::<Result<_, _>>().map_err(invalid)?;
        for certificate in &certificates {
            roots.add(certificate.clone()).map_err(invalid)?;
        }
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider);
        Ok(Self {
            verifier: verifier.build().map_err(invalid)?,
            certificates,
        })
    }

    /// Authenticates a chain, leaf first: the common name is the user, and the organizations are the groups.
    ///
    /// # Errors
    /// The chain does not lead to one of these CAs, is expired, or names no user.
    pub fn user(&self, chain: &[CertificateDer<'static>]) -> io::Result<User> {
        let Some((leaf, intermediates)) = chain.split_first() else {
            return Err(invalid("no client certificate presented"));
        };
        let now = UnixTime::now();
        if let Err(error) = self.verifier.verify_client_cert(leaf, intermediates, now)
            && !tls::is_client_of(&self.certificates, leaf, intermediates, now)
        {
            return Err(invalid(error));
        }
        let (_, parsed) = X509Certificate::from_der(leaf).map_err(invalid)?;
        let subject = parsed.subject();
        // Of several common names the last counts, as in Go.
        let name = subject.iter_common_name().last();
        let name = name.and_then(|name| name.as_str().ok()).unwrap_or_default();
        if name.is_empty() {
            return Err(invalid("client certificate has no common name"));
        }
        let groups = subject.iter_organization();
        let groups = groups.filter_map(|group| group.as_str().ok().map(str::to_owned));
        let known = ["system:authenticated".to_owned()];
        Ok(User {
            name: name.to_owned(),
            groups: groups.chain(known).collect(),
            ..User::default()
        })
    }
}
