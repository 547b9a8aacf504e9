//! Keys for PodCertificateRequests, each with an empty PKCS #10 request that proves its possession.

use rcgen::{CertificateParams, DistinguishedName, KeyPair};

use crate::PkiError;

/// A new private key, and its stub request.
pub struct StubRequest {
    /// The request, DER.
    pub der: Vec<u8>,
    /// The private key, PKCS #8 in PEM.
    pub key_pem: String,
}

impl StubRequest {
    /// Generates a key of a `keyType` of a pod certificate projection.
    ///
    /// # Errors
    /// The type is not `ED25519`, `ECDSAP256` or `ECDSAP384`.
    pub fn new(key_type: &str) -> Result<Self, PkiError> {
        let what = format!("a key of type {key_type}");
        let algorithm = match key_type {
            "ED25519" => &rcgen::PKCS_ED25519,
            "ECDSAP256" => &rcgen::PKCS_ECDSA_P256_SHA256,
            "ECDSAP384" => &rcgen::PKCS_ECDSA_P384_SHA384,
            _ => {
                let why = "only ED25519, ECDSAP256 and ECDSAP384 are supported";
                return Err(PkiError::make(&what)(why));
            }
        };
        let key = KeyPair::generate_for(algorithm).map_err(PkiError::make(&what))?;
        let mut params = CertificateParams::default();
        params.distinguished_name = DistinguishedName::new();
        let request = params.serialize_request(&key);
        Ok(Self {
            der: request.map_err(PkiError::make(&what))?.der().to_vec(),
            key_pem: key.serialize_pem(),
        })
    }
}
