//! Private keys in the encodings of other tools. kubeadm writes RSA keys in PKCS #1 and ECDSA keys in SEC 1, while the
//! signer takes only PKCS #8, which wraps either with the name of its algorithm.

#[cfg(test)]
mod tests;

use rcgen::KeyPair;
use x509_parser::pem::Pem;
use yasna::models::ObjectIdentifier;

use crate::{PemError, PkiError};

const RSA: &[u64] = &[1, 2, 840, 113_549, 1, 1, 1];
const ECDSA: &[u64] = &[1, 2, 840, 10_045, 2, 1];
/// P-256 and P-384.
const CURVES: [&[u64]; 2] = [&[1, 2, 840, 10_045, 3, 1, 7], &[1, 3, 132, 0, 34]];

/// Converts the first private key of a PEM text from PKCS #1, SEC 1 or PKCS #8 to PKCS #8.
///
/// # Errors
/// There is no supported key. The message holds nothing of the text.
pub fn to_pkcs8(pem: &str) -> Result<String, PemError> {
    parse(pem).map(|key| key.serialize_pem())
}

/// Converts an ECDSA key from PKCS #8 to SEC 1, for a kubeconfig. Any other text is returned as it is.
///
/// The Java client fabric8 takes a key's algorithm from its PEM label, and takes `PRIVATE KEY` for RSA.
#[must_use]
pub fn to_sec1(pem: &str) -> String {
    let block = pem::parse(pem).ok().filter(|it| it.tag() == "PRIVATE KEY");
    let Some(der) = block.and_then(|it| unwrap_ecdsa(it.contents()).ok()) else {
        return pem.to_owned();
    };
    let config = pem::EncodeConfig::new().set_line_ending(pem::LineEnding::LF);
    pem::encode_config(&pem::Pem::new("EC PRIVATE KEY", der), config)
}

/// Generates an ECDSA key on P-256, in PEM.
///
/// # Errors
/// The system has no randomness.
pub fn generate_key() -> Result<String, PkiError> {
    let key = KeyPair::generate().map_err(PkiError::make("a private key"))?;
    Ok(key.serialize_pem())
}

/// The public half of the first private key of a PEM text, in PEM.
///
/// # Errors
/// As [`to_pkcs8`].
pub fn public_key(pem: &str) -> Result<String, PemError> {
    parse(pem).map(|key| key.public_key_pem())
}

/// Loads the first private key of a PEM text.
pub(crate) fn parse(pem: &str) -> Result<KeyPair, PemError> {
    let mut blocks = Pem::iter_from_buffer(pem.as_bytes()).map_while(Result::ok);
    let block = blocks.find(|block| block.label.ends_with("PRIVATE KEY"));
    let key = block.and_then(|block| {
        let der = block.contents;
        let candidates = match &*block.label {
            "RSA PRIVATE KEY" => vec![wrap(RSA, None, &der)],
            "EC PRIVATE KEY" => CURVES.map(|curve| wrap(ECDSA, Some(curve), &der)).into(),
            _ => vec![der],
        };
        let load = |der: &Vec<u8>| KeyPair::try_from(der.as_slice()).ok();
        candidates.iter().find_map(load)
    });
    key.ok_or(PemError::NoKey)
}

/// Builds a `PrivateKeyInfo` (RFC 5208).
fn wrap(algorithm: &[u64], curve: Option<&[u64]>, key: &[u8]) -> Vec<u8> {
    yasna::construct_der(|writer| {
        writer.write_sequence(|info| {
            info.next().write_u8(0);
            info.next().write_sequence(|names| {
                let oid = ObjectIdentifier::from_slice;
                names.next().write_oid(&oid(algorithm));
                match curve {
                    Some(curve) => names.next().write_oid(&oid(curve)),
                    None => names.next().write_null(),
                }
            });
            info.next().write_bytes(key);
        });
    })
}

/// Takes the `ECPrivateKey` (RFC 5915) out of a `PrivateKeyInfo`, and moves the curve into it, which Go requires.
fn unwrap_ecdsa(der: &[u8]) -> yasna::ASN1Result<Vec<u8>> {
    let (curve, key) = yasna::parse_der(der, |reader| {
        reader.read_sequence(|info| {
            info.next().read_u8()?;
            // Only ECDSA has an object identifier as its parameter.
            let curve = info.next().read_sequence(|names| {
                names.next().read_oid()?;
                names.next().read_oid()
            })?;
            Ok((curve, info.next().read_bytes()?))
        })
    })?;
    let mut fields = yasna::parse_der(&key, |reader| {
        reader.collect_sequence_of(|field| field.read_tagged_der())
    })?;
    let parameters = yasna::Tag::context(0);
    fields.retain(|field| field.tag() != parameters);
    Ok(yasna::construct_der(|writer| {
        writer.write_sequence(|key| {
            for (position, field) in fields.iter().enumerate() {
                key.next().write_tagged_der(field);
                // It follows the version and the secret.
                if position == 1 {
                    key.next()
                        .write_tagged(parameters, |it| it.write_oid(&curve));
                }
            }
        });
    }))
}
