//! A client certificate verifier that accepts any certificate or none, like Go's `RequestClientCert`. The certificate is
//! authenticated later, per request, as in the Kubernetes API server.

use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DistinguishedName, Error, SignatureScheme};

use crate::signature;

/// Requests a client certificate, and verifies only that the client holds its private key.
#[derive(Debug)]
pub(crate) struct OptionalClientCert {
    pub(crate) provider: Arc<CryptoProvider>,
    /// The CAs that the handshake names, by which a client chooses among its certificates.
    pub(crate) issuers: Vec<DistinguishedName>,
}

impl ClientCertVerifier for OptionalClientCert {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.issuers
    }

    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn verify_client_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        Ok(ClientCertVerified::assertion())
    }

    signature::verifier_methods!();

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider
            .signature_verification_algorithms
            .supported_schemes()
    }
}
