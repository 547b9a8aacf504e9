//! Reads the public keys of a PEM file, which may also hold certificates and private keys.

use x509_parser::pem::Pem;
use x509_parser::prelude::{FromDer as _, X509Certificate};

use crate::key::{Kind, pem_blocks};
use crate::{PublicKey, SigningKey, TokenError};

impl PublicKey {
    /// Reads the keys in a PEM text: public keys, those of certificates, and the public halves of private keys. As in
    /// Kubernetes, blocks without a supported key are skipped.
    ///
    /// # Errors
    /// There is no supported key.
    pub fn parse(pem: &str) -> Result<Vec<Self>, TokenError> {
        let read = |Pem { label, contents }| match label.as_str() {
            "CERTIFICATE" => {
                let (_, certificate) = X509Certificate::from_der(&contents).ok()?;
                Self::from_der(certificate.public_key().raw).ok()
            }
            label if label.ends_with("PRIVATE KEY") => {
                SigningKey::from_der(&contents).map(|key| key.public().clone())
            }
            _ => Self::from_der(&contents)
                .or_else(|_| Self::from_raw(Kind::Rsa, &contents))
                .ok(),
        };
        let keys: Vec<Self> = pem_blocks(pem).filter_map(read).collect();
        match keys.is_empty() {
            true => Err(TokenError::Key(
                "data does not contain any valid RSA or ECDSA public keys".into(),
            )),
            false => Ok(keys),
        }
    }
}
