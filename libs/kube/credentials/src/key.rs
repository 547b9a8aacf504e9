//! Public keys that verify JSON Web Tokens: RSA, and ECDSA on P-256, P-384 and P-521.

#[cfg(test)]
mod tests;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::{Algorithm, DecodingKey};
use p521::ecdsa::signature::Verifier as _;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use x509_parser::pem::Pem;
use x509_parser::prelude::FromDer as _;
use x509_parser::public_key::PublicKey as Parsed;
use x509_parser::x509::SubjectPublicKeyInfo;

use crate::TokenError;

/// The algorithm and curve of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    P256,
    P384,
    P521,
    Rsa,
}

/// The SubjectPublicKeyInfo prefixes of EC keys; the point follows.
const P256: &[u8] = b"\x30\x59\x30\x13\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07\x03\x42\x00";
const P384: &[u8] =
    b"\x30\x76\x30\x10\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\x06\x05\x2b\x81\x04\x00\x22\x03\x62\x00";
const P521: &[u8] = b"\x30\x81\x9b\x30\x10\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\x06\x05\x2b\x81\x04\x00\x23\x03\x81\x86\x00";
/// The algorithm of RSA keys; the key follows as a bit string.
const RSA: &[u8] = b"\x30\x0d\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x01\x01\x05\x00";

/// A key that verifies tokens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PublicKey {
    kind: Kind,
    /// The SubjectPublicKeyInfo, DER.
    der: Vec<u8>,
    /// The form that ring needs: the point, or the RSAPublicKey.
    raw: Vec<u8>,
    id: String,
}

impl PublicKey {
    /// Reads a JSON web key; `None` if it is malformed or of an unsupported type. Its `kid` is not kept.
    #[must_use]
    pub fn from_jwk(jwk: &Value) -> Option<Self> {
        let bytes = |name: &str| {
            URL_SAFE_NO_PAD
                .decode(jwk[name].as_str()?.trim_end_matches('='))
                .ok()
        };
        let (kind, raw) = if jwk["kty"] == "RSA" {
            let numbers = [integer(&bytes("n")?), integer(&bytes("e")?)];
            (Kind::Rsa, tagged(0x30, &numbers.concat()))
        } else {
            let kind = match (jwk["kty"].as_str()?, jwk["crv"].as_str()?) {
                ("EC", "P-256") => Kind::P256,
                ("EC", "P-384") => Kind::P384,
                ("EC", "P-521") => Kind::P521,
                _ => return None,
            };
            (kind, [vec![4], bytes("x")?, bytes("y")?].concat())
        };
        Self::from_raw(kind, &raw).ok()
    }

    /// Reads an uncompressed point, or a PKCS #1 RSAPublicKey.
    pub(crate) fn from_raw(kind: Kind, raw: &[u8]) -> Result<Self, TokenError> {
        Self::from_der(&match kind {
            Kind::P256 => [P256, raw].concat(),
            Kind::P384 => [P384, raw].concat(),
            Kind::P521 => [P521, raw].concat(),
            Kind::Rsa => tagged(0x30, &[RSA, &tagged(0x03, &[&[0], raw].concat())].concat()),
        })
    }

    /// Reads a SubjectPublicKeyInfo.
    ///
    /// # Errors
    /// The key is malformed, or its algorithm is unsupported.
    pub fn from_der(der: &[u8]) -> Result<Self, TokenError> {
        let unknown = || TokenError::Key("unknown public key type".into());
        let (rest, parsed) = SubjectPublicKeyInfo::from_der(der)
            .map_err(|error| TokenError::Key(format!("cannot read a public key: {error}")))?;
        if !rest.is_empty() {
            return Err(unknown());
        }
        let raw = parsed.subject_public_key.data.to_vec();
        let kind = match parsed.parsed() {
            Ok(Parsed::RSA(_)) => Kind::Rsa,
            Ok(Parsed::EC(_)) if der.starts_with(P256) => Kind::P256,
            Ok(Parsed::EC(_)) if der.starts_with(P384) => Kind::P384,
            Ok(Parsed::EC(_)) if der.starts_with(P521) => Kind::P521,
            _ => return Err(unknown()),
        };
        Ok(Self {
            kind,
            der: der.to_vec(),
            raw,
            id: URL_SAFE_NO_PAD.encode(Sha256::digest(der)),
        })
    }

    /// The key's identifier (`kid`): the SHA-256 of the SubjectPublicKeyInfo, as base64url.
    #[must_use]
    pub fn id(&self) -> &str {
        &self.id
    }

    /// The algorithm of its signatures: `ES256`, `ES384`, `ES512` or `RS256`.
    #[must_use]
    pub fn algorithm(&self) -> &'static str {
        self.kind.algorithm()
    }

    /// The key as a JSON web key.
    #[must_use]
    pub fn to_jwk(&self) -> Value {
        let text = |bytes: &[u8]| URL_SAFE_NO_PAD.encode(bytes);
        let mut jwk = json!({"use": "sig", "kid": self.id, "alg": self.algorithm()});
        let curve = match self.kind {
            Kind::P256 => "P-256",
            Kind::P384 => "P-384",
            Kind::P521 => "P-521",
            Kind::Rsa => {
                jwk["kty"] = "RSA".into();
                if let Ok((_, info)) = SubjectPublicKeyInfo::from_der(&self.der)
                    && let Ok(Parsed::RSA(key)) = info.parsed()
                {
                    jwk["n"] = text(stripped(key.modulus)).into();
                    jwk["e"] = text(stripped(key.exponent)).into();
                }
                return jwk;
            }
        };
        // An uncompressed point: a byte, then both coordinates.
        let coordinates = self.raw.get(1..).unwrap_or_default();
        let (x, y) = coordinates.split_at(coordinates.len() / 2);
        jwk["kty"] = "EC".into();
        jwk["crv"] = curve.into();
        jwk["x"] = text(x).into();
        jwk["y"] = text(y).into();
        jwk
    }

    /// Verifies a signature.
    #[must_use]
    pub fn verifies(&self, algorithm: &str, message: &[u8], signature: &[u8]) -> bool {
        use Algorithm::{ES256, ES384, PS256, PS384, PS512, RS256, RS384, RS512};
        if (self.kind, algorithm) == (Kind::P521, "ES512") {
            let key = p521::ecdsa::VerifyingKey::from_sec1_bytes(&self.raw);
            let signature = p521::ecdsa::Signature::from_slice(signature);
            return key.and_then(|key| key.verify(message, &signature?)).is_ok();
        }
        // The token names the algorithm, and `crypto::verify` does not check it against the key. Without this match,
        // an HS256 token keyed with the public key would verify.
        let (key, algorithm) = match (self.kind, algorithm.parse()) {
            (Kind::P256, Ok(algorithm @ ES256)) | (Kind::P384, Ok(algorithm @ ES384)) => {
                (DecodingKey::from_ec_der(&self.raw), algorithm)
            }
            (Kind::Rsa, Ok(algorithm @ (RS256 | RS384 | RS512 | PS256 | PS384 | PS512))) => {
                (DecodingKey::from_rsa_der(&self.raw), algorithm)
            }
            _ => return false,
        };
        // The caller decoded the signature as leniently as Go does; the crate accepts only canonical base64.
        let signature = URL_SAFE_NO_PAD.encode(signature);
        jsonwebtoken::crypto::verify(&signature, message, &key, algorithm).unwrap_or(false)
    }
}

impl Kind {
    fn algorithm(self) -> &'static str {
        match self {
            Self::P256 => "ES256",
            Self::P384 => "ES384",
            Self::P521 => "ES512",
            Self::Rsa => "RS256",
        }
    }
}

/// Returns the blocks of a PEM text, up to the first malformed one.
pub(crate) fn pem_blocks(pem: &str) -> impl Iterator<Item = Pem> {
    Pem::iter_from_buffer(pem.as_bytes()).map_while(Result::ok)
}

/// A DER integer from an unsigned big-endian number.
fn integer(number: &[u8]) -> Vec<u8> {
    match stripped(number) {
        positive @ [0..0x80, ..] => tagged(0x02, positive),
        other => tagged(0x02, &[&[0], other].concat()),
    }
}

/// A DER element.
fn tagged(tag: u8, content: &[u8]) -> Vec<u8> {
    let length = content.len().to_be_bytes();
    let length = stripped(&length);
    let mut element = vec![tag];
    match (length, content.len()) {
        (_, short @ 0..0x80) => element.push(short as u8),
        (long, _) => {
            element.push(0x80 | long.len() as u8);
            element.extend_from_slice(long);
        }
    }
    element.extend_from_slice(content);
    element
}

/// Strips leading zero bytes.
fn stripped(number: &[u8]) -> &[u8] {
    let zeros = number.iter().take_while(|byte| **byte == 0).count();
    &number[zeros..]
}
