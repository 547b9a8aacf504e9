//! Parsing of certificates and certificate requests, and verification of a request's signature.

use x509_parser::certification_request::X509CertificationRequest;
use x509_parser::error::X509Error;
use x509_parser::oid_registry::{
    OID_EC_P256, OID_KEY_TYPE_EC_PUBLIC_KEY, OID_NIST_EC_P384, OID_NIST_EC_P521, OID_SIG_ED25519,
};
use x509_parser::prelude::{FromDer as _, X509Certificate};
use x509_parser::public_key::PublicKey;
use x509_parser::x509::SubjectPublicKeyInfo;

pub(super) const MALFORMED: &str = "x509: malformed certificate";

/// The type of a public key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Key {
    Ed25519,
    /// ECDSA on P-256 or P-384.
    Ecdsa,
    EcdsaP521,
    /// ECDSA on any other curve.
    EcdsaOther,
    Rsa {
        bits: usize,
    },
    Unknown,
}

impl Key {
    pub(super) fn of(info: &SubjectPublicKeyInfo<'_>) -> Self {
        let algorithm = &info.algorithm;
        if algorithm.algorithm == OID_SIG_ED25519 {
            return Self::Ed25519;
        }
        if algorithm.algorithm == OID_KEY_TYPE_EC_PUBLIC_KEY {
            return match algorithm
                .parameters
                .as_ref()
                .and_then(|curve| curve.as_oid().ok())
            {
                Some(curve) if curve == OID_EC_P256 || curve == OID_NIST_EC_P384 => Self::Ecdsa,
                Some(curve) if curve == OID_NIST_EC_P521 => Self::EcdsaP521,
                _ => Self::EcdsaOther,
            };
        }
        match info.parsed() {
            Ok(PublicKey::RSA(key)) => Self::Rsa {
                bits: 8 * key.modulus.iter().skip_while(|byte| **byte == 0).count(),
            },
            _ => Self::Unknown,
        }
    }
}

/// Parses exactly one certificate.
pub(super) fn certificate(der: &[u8]) -> Option<X509Certificate<'_>> {
    let (rest, certificate) = X509Certificate::from_der(der).ok()?;
    rest.is_empty().then_some(certificate)
}

/// Returns whether `der` is a sequence of certificates.
pub(super) fn are_certificates(mut der: &[u8]) -> bool {
    while let Ok((rest, _)) = X509Certificate::from_der(der) {
        der = rest;
    }
    der.is_empty()
}

/// Parses exactly one PKCS#10 request.
pub(super) fn request(der: &[u8]) -> Option<X509CertificationRequest<'_>> {
    let (rest, request) = X509CertificationRequest::from_der(der).ok()?;
    rest.is_empty().then_some(request)
}

/// Verifies that a request is signed with its own key, and returns Go's error if not.
///
/// `ring` cannot verify P-521, RSA below 2048 bits, or some pairs of curve and hash, all of which Kubernetes accepts.
/// Such requests pass unverified; the built-in signer does not sign them.
pub(super) fn verify(request: &X509CertificationRequest<'_>) -> Result<(), &'static str> {
    let failure = match Key::of(&request.certification_request_info.subject_pki) {
        Key::Ed25519 => "x509: Ed25519 verification failure",
        Key::Ecdsa => "x509: ECDSA verification failure",
        Key::Rsa { bits: 2048..=8192 } => "crypto/rsa: verification error",
        Key::Unknown => return Err("x509: cannot verify signature: algorithm unimplemented"),
        Key::EcdsaP521 | Key::EcdsaOther | Key::Rsa { .. } => return Ok(()),
    };
    match request.verify_signature() {
        Ok(()) | Err(X509Error::SignatureUnsupportedAlgorithm) => Ok(()),
        Err(_) => Err(failure),
    }
}
