//! CSR signer: issues X.509 certificates for approved CSRs with the cluster CA.
//!
//! ```text
//! version serial algorithm issuer validity subject key [ usages, CA:FALSE, key ID, SANs ]  algorithm signature
//!                          └ the CA's      └ subject, key and SANs are copied from the CSR, byte by byte
//! ```
//!
//! Source of the rules: Kubernetes, `pkg/controller/certificates/authority`.

#[cfg(test)]
mod tests;

use std::path::PathBuf;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use rcgen::{KeyPair, SigningKey as _};
use x509_parser::certification_request::X509CertificationRequest;
use x509_parser::oid_registry::{
    OID_X509_EXT_SUBJECT_ALT_NAME, OID_X509_EXT_SUBJECT_KEY_IDENTIFIER,
};
use x509_parser::prelude::{FromDer, ParsedCriAttribute, X509Certificate};
use yasna::models::{GeneralizedTime, ObjectIdentifier, UTCTime};
use yasna::{DERWriter, Tag};

use super::rules::{self, Malformed};

/// How far `NotBefore` is backdated, to tolerate clock skew.
const BACKDATE: SignedDuration = SignedDuration::from_mins(5);
/// The expiry of certificates with a shorter lifetime than this is not backdated.
const SHORT_LIFETIME: SignedDuration = SignedDuration::from_hours(8);
/// The minimum `expirationSeconds`.
const MIN_LIFETIME: SignedDuration = SignedDuration::from_mins(10);

/// A signing CA. Its files are read for each certificate, so that they can be rotated.
#[derive(Clone, Debug)]
pub struct Signer {
    /// The path of the CA certificate, in PEM.
    pub(crate) certificate: PathBuf,
    /// The path of the CA's private key, in PEM.
    pub(crate) key: PathBuf,
    /// The maximum lifetime of issued certificates.
    pub(crate) duration: Duration,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("{}: {}", .0.display(), .1)]
    Read(PathBuf, std::io::Error),
    /// The CA's certificate or key is unusable.
    #[error(transparent)]
    Ca(Box<dyn std::error::Error + Send + Sync>),
    #[error("unsupported key type for signing certificates")]
    KeyType,
    #[error("the signer has expired: NotAfter={0}")]
    Expired(Timestamp),
    #[error(transparent)]
    Request(#[from] Malformed),
    #[error(transparent)]
    Time(#[from] jiff::Error),
}

impl Error {
    fn ca(cause: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Self {
        Self::Ca(cause.into())
    }
}

/// Key usages, with their bits in the extension.
const KEY_USAGES: [(&str, u8); 10] = [
    ("signing", 0),
    ("digital signature", 0),
    ("content commitment", 1),
    ("key encipherment", 2),
    ("data encipherment", 3),
    ("key agreement", 4),
    ("cert sign", 5),
    ("crl sign", 6),
    ("encipher only", 7),
    ("decipher only", 8),
];
/// Extended key usages, with their OIDs below `id-kp`.
const EXTENDED_KEY_USAGES: [(&str, u64); 10] = [
    ("server auth", 1),
    ("client auth", 2),
    ("code signing", 3),
    ("email protection", 4),
    ("s/mime", 4),
    ("ipsec end system", 5),
    ("ipsec tunnel", 6),
    ("ipsec user", 7),
    ("timestamping", 8),
    ("ocsp signing", 9),
];

impl Signer {
    /// Signs a PEM request for these usages and the requested lifetime, if any. Returns the PEM certificate.
    pub(super) fn sign(
        &self,
        request: &[u8],
        usages: &[String],
        seconds: Option<i32>,
        now: Timestamp,
    ) -> Result<String, Error> {
        let read = |path: &PathBuf| {
            osutil::fs::read(path).map_err(|error| Error::Read(path.clone(), error))
        };
        let (certificate, key) = (read(&self.certificate)?, read(&self.key)?);
        let key = String::from_utf8(key).map_err(Error::ca)?;
        let key = pki::to_pkcs8(&key).map_err(Error::ca)?;
        let key = KeyPair::from_pem(&key).map_err(Error::ca)?;
        let (_, certificate) = x509_parser::pem::parse_x509_pem(&certificate).map_err(Error::ca)?;
        let ca = certificate.parse_x509().map_err(Error::ca)?;
        let der = rules::decode(request)?;
        let (_, request) = X509CertificationRequest::from_der(&der).map_err(Malformed::Der)?;
        let validity = self.validity(seconds, &ca, now)?;
        let algorithm = algorithm(&key)?;
        let body = yasna::construct_der(|writer| {
            write_body(writer, &algorithm, &ca, &request, validity, usages);
        });
        let signature = key.sign(&body).map_err(Error::ca)?;
        let der = yasna::construct_der(|writer| {
            writer.write_sequence(|writer| {
                writer.next().write_der(&body);
                writer.next().write_der(&algorithm);
                writer
                    .next()
                    .write_bitvec_bytes(&signature, signature.len() * 8);
            });
        });
        Ok(pki::certificate_pem(&der))
    }

    fn validity(
        &self,
        seconds: Option<i32>,
        ca: &X509Certificate<'_>,
        now: Timestamp,
    ) -> Result<(Timestamp, Timestamp), Error> {
        let most = SignedDuration::try_from(self.duration).unwrap_or(SignedDuration::MAX);
        let requested = seconds.map(|seconds| SignedDuration::from_secs(seconds.into()));
        let length = requested.map_or(most, |requested| requested.max(MIN_LIFETIME).min(most));
        let end = if length < SHORT_LIFETIME {
            length
        } else {
            length - BACKDATE
        };
        let last = ca.validity().not_after.timestamp();
        let last = Timestamp::from_second(last)?;
        if now >= last {
            return Err(Error::Expired(last));
        }
        let end = now.checked_add(end)?;
        Ok((now - BACKDATE, end.min(last)))
    }
}

/// The DER `AlgorithmIdentifier` of a key's signatures.
fn algorithm(key: &KeyPair) -> Result<Vec<u8>, Error> {
    let known: [(&rcgen::SignatureAlgorithm, &[u64], bool); 4] = [
        (
            &rcgen::PKCS_ECDSA_P256_SHA256,
            &[1, 2, 840, 10045, 4, 3, 2],
            false,
        ),
        (
            &rcgen::PKCS_ECDSA_P384_SHA384,
            &[1, 2, 840, 10045, 4, 3, 3],
            false,
        ),
        (&rcgen::PKCS_ED25519, &[1, 3, 101, 112], false),
        (
            &rcgen::PKCS_RSA_SHA256,
            &[1, 2, 840, 113_549, 1, 1, 11],
            true,
        ),
    ];
    let found = known
        .iter()
        .find(|(algorithm, ..)| *algorithm == key.algorithm());
    let (_, id, has_null) = found.ok_or(Error::KeyType)?;
    Ok(yasna::construct_der(|writer| {
        writer.write_sequence(|writer| {
            writer.next().write_oid(&ObjectIdentifier::from_slice(id));
            if *has_null {
                writer.next().write_null();
            }
        });
    }))
}

fn write_body(
    writer: DERWriter<'_>,
    algorithm: &[u8],
    ca: &X509Certificate<'_>,
    request: &X509CertificationRequest<'_>,
    (start, end): (Timestamp, Timestamp),
    usages: &[String],
) {
    let info = &request.certification_request_info;
    writer.write_sequence(|writer| {
        writer
            .next()
            .write_tagged(Tag::context(0), |writer| writer.write_i8(2));
        // Serial numbers must be positive and unique.
        let serial = rand::random::<u128>() >> 1;
        writer
            .next()
            .write_bigint_bytes(&serial.to_be_bytes(), true);
        writer.next().write_der(algorithm);
        writer.next().write_der(ca.subject().as_raw());
        writer.next().write_sequence(|writer| {
            write_time(writer.next(), start);
            write_time(writer.next(), end);
        });
        writer.next().write_der(info.subject.as_raw());
        writer.next().write_der(info.subject_pki.raw);
        writer.next().write_tagged(Tag::context(3), |writer| {
            writer.write_sequence(|writer| {
                write_usages(writer, usages);
                write_extension(writer, &[2, 5, 29, 19], true, |writer| {
                    writer.write_sequence(|_| {})
                });
                if let Some(id) = key_id(ca) {
                    write_extension(writer, &[2, 5, 29, 35], false, |writer| {
                        writer.write_sequence(|writer| {
                            writer
                                .next()
                                .write_tagged_implicit(Tag::context(0), |writer| {
                                    writer.write_bytes(&id);
                                });
                        });
                    });
                }
                if let Some(names) = names(request) {
                    let is_all = info.subject.iter().next().is_none();
                    write_extension(writer, &[2, 5, 29, 17], is_all, |writer| {
                        writer.write_der(names)
                    });
                }
            });
        });
    });
}

fn write_usages(writer: &mut yasna::DERWriterSeq<'_>, usages: &[String]) {
    let is_wanted = |name: &str| usages.iter().any(|usage| usage == name);
    let bits: Vec<u8> = KEY_USAGES
        .iter()
        .filter(|(name, _)| is_wanted(name))
        .map(|(_, bit)| *bit)
        .collect();
    if let Some(last) = bits.iter().max() {
        let mut set = [0u8; 2];
        bits.iter()
            .for_each(|bit| set[usize::from(bit / 8)] |= 0x80 >> (bit % 8));
        write_extension(writer, &[2, 5, 29, 15], true, |writer| {
            let length = usize::from(*last) + 1;
            writer.write_bitvec_bytes(&set[..length.div_ceil(8)], length);
        });
    }
    let purposes = EXTENDED_KEY_USAGES
        .iter()
        .filter(|(name, _)| is_wanted(name));
    let mut purposes: Vec<u64> = purposes.map(|(_, number)| *number).collect();
    purposes.dedup();
    if !purposes.is_empty() {
        write_extension(writer, &[2, 5, 29, 37], false, |writer| {
            writer.write_sequence(|writer| {
                for number in purposes {
                    let id = ObjectIdentifier::from_slice(&[1, 3, 6, 1, 5, 5, 7, 3, number]);
                    writer.next().write_oid(&id);
                }
            });
        });
    }
}

fn write_extension(
    writer: &mut yasna::DERWriterSeq<'_>,
    id: &[u64],
    is_critical: bool,
    value: impl FnOnce(DERWriter<'_>),
) {
    let value = yasna::construct_der(value);
    writer.next().write_sequence(|writer| {
        writer.next().write_oid(&ObjectIdentifier::from_slice(id));
        if is_critical {
            writer.next().write_bool(true);
        }
        writer.next().write_bytes(&value);
    });
}

/// As `UTCTime` while its two-digit year suffices, and as `GeneralizedTime` after that.
fn write_time(writer: DERWriter<'_>, time: Timestamp) {
    let text = |format| time.strftime(format).to_string();
    if text("%Y").as_str() < "2050" {
        if let Some(time) = UTCTime::parse(text("%y%m%d%H%M%SZ").as_bytes()) {
            writer.write_utctime(&time);
        }
    } else if let Some(time) = GeneralizedTime::parse(text("%Y%m%d%H%M%SZ").as_bytes()) {
        writer.write_generalized_time(&time);
    }
}

/// The CA's subject key identifier.
fn key_id(ca: &X509Certificate<'_>) -> Option<Vec<u8>> {
    let extension = ca
        .get_extension_unique(&OID_X509_EXT_SUBJECT_KEY_IDENTIFIER)
        .ok()??;
    yasna::parse_der(extension.value, |reader| reader.read_bytes()).ok()
}

/// The requested subject alternative names.
fn names<'a>(request: &'a X509CertificationRequest<'_>) -> Option<&'a [u8]> {
    let attributes = request.certification_request_info.iter_attributes();
    let mut extensions = attributes.filter_map(|attribute| match attribute.parsed_attribute() {
        ParsedCriAttribute::ExtensionRequest(requested) => Some(&requested.extensions),
        _ => None,
    });
    let mut all = extensions.next()?.iter();
    let names = all.find(|extension| extension.oid == OID_X509_EXT_SUBJECT_ALT_NAME)?;
    Some(names.value)
}
