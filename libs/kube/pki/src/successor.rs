//! Replacing a CA: its successor, and the cross-signed certificate by which the old one endorses it.
//!
//! A client that trusts only the old CA accepts a server that sends the endorsement along with a certificate of the
//! new one.

#[cfg(test)]
mod tests;

use std::time::SystemTime;

use rcgen::{Issuer, KeyPair};

use crate::{CertificateInfo, PkiError, authority, certificates, is_signed, key};

/// A CA with a new key. All fields are PEM.
#[non_exhaustive]
pub struct Successor {
    /// The self-signed certificate.
    pub cert: String,
    /// The private key.
    pub key: String,
    /// The same subject and public key, signed by the old CA.
    pub endorsement: String,
}

impl Successor {
    /// Generates the CA `name` to replace the one with this certificate and key.
    ///
    /// # Errors
    /// The old CA is malformed, or the name cannot stand in a certificate.
    pub fn new(cert: &str, key: &str, name: &str, now: SystemTime) -> Result<Self, PkiError> {
        let old = key::parse(key).map_err(PkiError::make(name))?;
        let old = Issuer::from_ca_cert_pem(cert, old).map_err(PkiError::make(name))?;
        let key = KeyPair::generate().map_err(PkiError::make(name))?;
        let mut params = authority::params(name, now)?;
        params.use_authority_key_identifier_extension = true;
        let endorsement = params.signed_by(&key, &old);
        Ok(Self {
            cert: authority::make(&key, name, now)?,
            key: key.serialize_pem(),
            endorsement: endorsement.map_err(PkiError::make(name))?.pem(),
        })
    }
}

/// Whether a client that trusts the bundle `trusted` may take over `offered`: that is not empty, and each of its keys is
/// trusted already, or has a certificate in `endorsements` from a trusted CA.
#[must_use]
pub fn is_endorsed(offered: &str, trusted: &str, endorsements: &str) -> bool {
    let is_by_trusted = |it: &&str| certificates(trusted).any(|ca| is_signed(it, ca));
    let endorsed = certificates(endorsements).filter(is_by_trusted);
    let endorsed = endorsed.filter_map(|it| CertificateInfo::of(it).ok());
    let known = certificates(trusted).filter_map(|it| CertificateInfo::of(it).ok());
    let known = known.chain(endorsed.filter(|it| it.is_authority));
    let keys: Vec<Vec<u8>> = known.map(|it| it.public_key).collect();
    // A TLS library may find a certificate where this module finds none, so every block must be accounted for.
    let count = certificates(offered).count();
    count > 0
        && count == offered.matches("-----BEGIN").count()
        && certificates(offered)
            .all(|it| CertificateInfo::of(it).is_ok_and(|it| keys.contains(&it.public_key)))
}
