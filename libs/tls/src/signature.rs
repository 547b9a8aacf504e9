//! Signatures of handshakes and certificates.
//!
//! rustls takes the public key from a certificate with webpki's parser, which rejects version 1. Here it is
//! taken with a parser that reads every version, and webpki only checks the signature.

use rustls::client::danger::HandshakeSignatureValid;
use rustls::pki_types::{CertificateDer, SignatureVerificationAlgorithm, SubjectPublicKeyInfoDer};
use rustls::{CertificateError, DigitallySignedStruct, Error, PeerMisbehaved};
use x509_parser::asn1_rs::Any;
use x509_parser::prelude::{FromDer as _, X509Certificate};

use crate::curves::ALGORITHMS;

/// Implements the signature checks that rustls requires of both client and server verifiers.
macro_rules! verifier_methods {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            cert: &rustls::pki_types::CertificateDer<'_>,
            dss: &rustls::DigitallySignedStruct,
        ) -> Result<rustls::client::danger::HandshakeSignatureValid, rustls::Error> {
            $crate::signature::verify_tls12(message, cert, dss)
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            cert: &rustls::pki_types::CertificateDer<'_>,
            dss: &rustls::DigitallySignedStruct,
        ) -> Result<rustls::client::danger::HandshakeSignatureValid, rustls::Error> {
            $crate::signature::verify_tls13(message, cert, dss)
        }
    };
}

pub(crate) use verifier_methods;

/// The `SubjectPublicKeyInfo` of a certificate.
pub(crate) fn public_key<'a>(
    certificate: &'a CertificateDer<'_>,
) -> Result<SubjectPublicKeyInfoDer<'a>, Error> {
    let parsed = X509Certificate::from_der(certificate);
    let (_, parsed) = parsed.map_err(|_| CertificateError::BadEncoding)?;
    Ok(parsed.tbs_certificate.subject_pki.raw.into())
}

/// Checks the signature of a TLS 1.2 handshake.
pub(crate) fn verify_tls12(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    let mut mapping = ALGORITHMS.mapping.iter();
    let (_, algorithms) = mapping
        .find(|(scheme, _)| *scheme == signed.scheme)
        .ok_or(PeerMisbehaved::SignedHandshakeWithUnadvertisedSigScheme)?;
    let key = public_key(certificate)?;
    let holds = |algorithm: &&dyn SignatureVerificationAlgorithm| {
        verifies(&key, *algorithm, message, signed.signature())
    };
    match algorithms.iter().any(holds) {
        true => Ok(HandshakeSignatureValid::assertion()),
        false => Err(CertificateError::BadSignature.into()),
    }
}

/// Checks the signature of a TLS 1.3 handshake.
pub(crate) fn verify_tls13(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    let key = public_key(certificate)?;
    rustls::crypto::verify_tls13_signature_with_raw_key(message, &key, signed, &ALGORITHMS)
}

/// Whether a certificate was signed with the key in this `SubjectPublicKeyInfo`.
pub(crate) fn is_signed_by(certificate: &[u8], key: &[u8]) -> bool {
    let Some((message, algorithm_id, signature)) = split(certificate) else {
        return false;
    };
    ALGORITHMS.all.iter().any(|algorithm| {
        algorithm.signature_alg_id().as_ref() == algorithm_id
            && verifies(&key.into(), *algorithm, message, signature)
    })
}

/// The signed part of a certificate, the content of its algorithm identifier, and its signature.
fn split(certificate: &[u8]) -> Option<(&[u8], &[u8], &[u8])> {
    let fields = Any::from_der(certificate).ok()?.1.data;
    let (rest, _) = Any::from_der(fields).ok()?;
    let signed = &fields[..fields.len() - rest.len()];
    let (rest, algorithm) = Any::from_der(rest).ok()?;
    let (_, bits) = Any::from_der(rest).ok()?;
    // A bit string begins with the number of its unused bits.
    Some((signed, algorithm.data, bits.data.strip_prefix(&[0])?))
}

fn verifies(
    key: &SubjectPublicKeyInfoDer<'_>,
    algorithm: &dyn SignatureVerificationAlgorithm,
    message: &[u8],
    signature: &[u8],
) -> bool {
    webpki::RawPublicKeyEntity::try_from(key)
        .is_ok_and(|key| key.verify_signature(algorithm, message, signature).is_ok())
}
