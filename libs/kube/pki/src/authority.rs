//! Certificate authorities (CAs): generated once, and renewed with their existing key.

use std::path::Path;
use std::time::{Duration, SystemTime};

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PublicKeyData as _, SanType, SerialNumber,
};

use crate::inspect::{CLOCK_SKEW, CertificateInfo};
use crate::pair::Pair;
use crate::{PkiError, files};

/// The validity of a CA, as in kubeadm.
const VALIDITY: Duration = Duration::from_secs(10 * 365 * 24 * 3600);

/// A CA with its private key.
pub(crate) struct Authority {
    pub(crate) pair: Pair,
    pub(crate) issuer: Issuer<'static, KeyPair>,
}

/// Loads a CA from a directory, and creates or renews it if needed. `stem` is its file name without the extension.
pub(crate) fn ensure(
    dir: &Path,
    stem: &str,
    name: &str,
    now: SystemTime,
) -> Result<Authority, PkiError> {
    let cert = dir.join(format!("{stem}.crt"));
    let key = dir.join(format!("{stem}.key"));
    let (cert_pem, key_pem) = match (files::read(&cert)?, files::read(&key)?) {
        (Some(cert_pem), Some(key_pem)) => {
            let facts =
                CertificateInfo::of(&cert_pem).map_err(|why| PkiError::malformed(&cert, why))?;
            let pair = crate::key::parse(&key_pem).map_err(|why| PkiError::malformed(&key, why))?;
            if !facts.is_authority {
                return Err(PkiError::malformed(&cert, "not a CA certificate"));
            }
            if facts.public_key != pair.subject_public_key_info() {
                return Err(PkiError::malformed(
                    &key,
                    "private key does not match the certificate",
                ));
            }
            match facts.is_at_end(now) {
                false => (cert_pem, key_pem),
                true => {
                    let mut renewed = make(&pair, &facts.common_name, now)?;
                    for other in crate::certificates(&cert_pem).skip(1) {
                        renewed.extend([other, "\n"]);
                    }
                    files::write(&cert, &renewed)?;
                    tracing::info!(path = %cert.display(), "renewed CA certificate");
                    (renewed, key_pem)
                }
            }
        }
        // A crash between the two writes leaves only the key.
        (None, key_pem) => {
            let pair = match &key_pem {
                Some(pem) => {
                    crate::key::parse(pem).map_err(|why| PkiError::malformed(&key, why))?
                }
                None => KeyPair::generate().map_err(PkiError::make(name))?,
            };
            let key_pem = pair.serialize_pem();
            let cert_pem = make(&pair, name, now)?;
            files::write(&key, &key_pem)?;
            files::write(&cert, &cert_pem)?;
            tracing::info!(path = %cert.display(), "generated CA certificate");
            (cert_pem, key_pem)
        }
        (Some(_), None) => {
            return Err(PkiError::Half {
                found: cert,
                missing: key,
            });
        }
    };
    let signer = crate::key::parse(&key_pem).map_err(|why| PkiError::malformed(&key, why))?;
    let key_pem = signer.serialize_pem();
    let issuer = Issuer::from_ca_cert_pem(&cert_pem, signer)
        .map_err(|why| PkiError::malformed(&cert, why))?;
    Ok(Authority {
        pair: Pair {
            cert,
            key,
            cert_pem,
            key_pem,
        },
        issuer,
    })
}

/// Issues the certificate of the CA `name` again from its key. What the lost one signed stays valid.
///
/// # Errors
/// The key is malformed, or the name cannot stand in a certificate.
pub fn reissue_ca(key: &str, name: &str, now: SystemTime) -> Result<String, PkiError> {
    let key = crate::key::parse(key).map_err(PkiError::make(name))?;
    make(&key, name, now)
}

/// Issues a self-signed CA certificate.
pub(crate) fn make(key: &KeyPair, name: &str, now: SystemTime) -> Result<String, PkiError> {
    let result = params(name, now)?.self_signed(key);
    Ok(result.map_err(PkiError::make(name))?.pem())
}

/// The content of a CA certificate.
pub(crate) fn params(name: &str, now: SystemTime) -> Result<CertificateParams, PkiError> {
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, name);
    params.not_before = (now - CLOCK_SKEW).into();
    params.not_after = (now + VALIDITY).into();
    params.serial_number = Some(serial(name)?);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.key_usages = vec![
        KeyUsagePurpose::DigitalSignature,
        KeyUsagePurpose::KeyEncipherment,
        KeyUsagePurpose::KeyCertSign,
    ];
    // As in kubeadm, the name is also a SAN, for verifiers that ignore the common name.
    let host = name.try_into().map_err(PkiError::make(name))?;
    params.subject_alt_names = vec![SanType::DnsName(host)];
    Ok(params)
}

/// A random serial number, so that a certificate renewed with the same key is distinguishable.
pub(crate) fn serial(what: &str) -> Result<SerialNumber, PkiError> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(PkiError::make(what))?;
    // Positive, and of the same length always.
    bytes[0] = bytes[0] & 0x3f | 0x40;
    Ok(SerialNumber::from_slice(&bytes))
}
