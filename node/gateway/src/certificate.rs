//! The certificates in TLS Secrets.

use std::sync::{Arc, LazyLock};

use k8s_openapi::ByteString;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::server::{ClientHello, ParsedCertificate};
use rustls::sign::CertifiedKey;
use serde::{Deserialize, Serialize};

/// A certificate chain with its key.
#[derive(Clone)]
pub(crate) struct Certificate(Arc<CertifiedKey>, Arc<Pem>);

/// The two as a Secret has them.
#[derive(Serialize, Deserialize)]
pub(crate) struct Pem {
    chain: ByteString,
    key: ByteString,
}

impl PartialEq for Certificate {
    fn eq(&self, other: &Self) -> bool {
        self.0.cert == other.0.cert
    }
}

impl Certificate {
    /// For hosts that have no other. It is valid for none.
    pub(crate) fn self_signed() -> &'static Self {
        static PLACEHOLDER: LazyLock<Certificate> = LazyLock::new(|| {
            let pair = rcgen::generate_simple_self_signed(["pintle-gateway.invalid".to_owned()])
                .expect("the name is valid");
            Certificate::of(
                pair.cert.pem().as_bytes(),
                pair.signing_key.serialize_pem().as_bytes(),
            )
            .expect("they are a pair")
        });
        &PLACEHOLDER
    }

    pub(crate) fn of(chain: &[u8], key: &[u8]) -> Result<Self, String> {
        let [chain, key] = [chain, key].map(|it| ByteString(it.to_vec()));
        Self::parse(Arc::new(Pem { chain, key }))
    }

    pub(crate) fn parse(pem: Arc<Pem>) -> Result<Self, String> {
        let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&pem.chain.0).collect();
        let chain = chain.ok().filter(|it| !it.is_empty());
        let chain = chain.ok_or("tls.crt has no certificate in PEM format")?;
        let key = PrivateKeyDer::from_pem_slice(&pem.key.0);
        let key = key.map_err(|_| "tls.key has no private key in PEM format")?;
        let certified =
            CertifiedKey::from_der(chain, key, &rustls::crypto::ring::default_provider());
        let certified = certified
            .map_err(|error| format!("tls.crt and tls.key are no usable pair: {error}"))?;
        Ok(Self(Arc::new(certified), pem))
    }

    pub(crate) fn key(&self) -> Arc<CertifiedKey> {
        self.0.clone()
    }

    pub(crate) fn pem(&self) -> &Arc<Pem> {
        &self.1
    }

    fn is_valid_for(&self, name: &str) -> bool {
        let parsed = self
            .0
            .cert
            .first()
            .and_then(|it| ParsedCertificate::try_from(it).ok());
        let pair = parsed.zip(ServerName::try_from(name).ok());
        pair.is_some_and(|(parsed, name)| {
            rustls::client::verify_server_name(&parsed, &name).is_ok()
        })
    }
}

/// The first certificate that the client can use and that has its server name, or else the first.
pub(crate) fn choose(
    candidates: &[Certificate],
    hello: &ClientHello<'_>,
) -> Option<Arc<CertifiedKey>> {
    let fits = |it: &&Certificate| {
        it.0.key.choose_scheme(hello.signature_schemes()).is_some()
            && hello.server_name().is_none_or(|name| it.is_valid_for(name))
    };
    let best = (candidates.len() > 1).then(|| candidates.iter().find(fits));
    best.flatten().or(candidates.first()).map(|it| it.0.clone())
}
