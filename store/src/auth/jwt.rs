//! JWT auth tokens (RFC 7519), which carry the user and auth revision. The options are those of etcd's
//! `--auth-token=jwt,...`.

use std::time::Duration;

use anyhow::{Context as _, anyhow};
use jsonwebtoken::{Algorithm, DecodingKey, EncodingKey, Header, Validation};
use pkcs8::der::Encode as _;
use pkcs8::spki::AlgorithmIdentifierRef;
use pkcs8::{ObjectIdentifier, PrivateKeyInfo};
use ring::rand::SystemRandom;
use ring::rsa::PublicKeyComponents as RsaPublicKeyComponents;
use ring::signature::{
    ECDSA_P256_SHA256_FIXED_SIGNING, ECDSA_P384_SHA384_FIXED_SIGNING, EcdsaKeyPair,
    EcdsaSigningAlgorithm, Ed25519KeyPair, KeyPair as _, RsaKeyPair,
};
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject as _;
use serde::{Deserialize, Serialize};

use super::{Caller, Error, OptionsError};
use crate::clock;

/// The default token TTL.
const TTL_DEFAULT: Duration = Duration::from_secs(300);

/// Signs and verifies JWT auth tokens.
pub struct Jwt {
    algorithm: Algorithm,
    /// `None` if only the public key is configured.
    signs: Option<EncodingKey>,
    verifies: DecodingKey,
    ttl: Duration,
}

/// A token's claims.
#[derive(Serialize, Deserialize)]
struct Claims {
    username: String,
    /// Go reads any number here.
    revision: f64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    exp: Option<u64>,
}

impl Jwt {
    /// Creates the provider from the `name=value` options after `jwt` in the flag.
    ///
    /// # Errors
    /// An option or key file is invalid.
    pub fn new(options: &[(&str, &str)]) -> Result<Self, OptionsError> {
        for (name, _) in options {
            if !["sign-method", "pub-key", "priv-key", "ttl"].contains(name) {
                tracing::warn!(keys = name, "unknown JWT options");
            }
        }
        let Options {
            algorithm,
            public,
            private,
            ttl,
        } = Options::read(options).map_err(|error| {
            tracing::error!(%error, "problem loading JWT options");
            OptionsError::Invalid
        })?;
        let (signs, verifies) = keys(algorithm, public.as_deref(), private.as_deref())?;
        Ok(Self {
            algorithm,
            signs,
            verifies,
            ttl,
        })
    }

    /// Signs a token for a user who authenticated at this auth revision.
    ///
    /// # Errors
    /// Only the public key is configured, so tokens cannot be signed.
    pub fn sign(&self, user: &str, revision: u64) -> Result<String, Error> {
        let key = self.signs.as_ref().ok_or(Error::VerifyOnly)?;
        let ends = clock::unix() + self.ttl;
        let claims = Claims {
            username: user.to_owned(),
            revision: revision as f64,
            exp: Some(ends.as_secs()),
        };
        jsonwebtoken::encode(&Header::new(self.algorithm), &claims, key).map_err(|error| {
            tracing::warn!("user-name" = user, revision, %error, "failed to sign a JWT token");
            Error::Signing
        })
    }

    /// Verifies a token and returns its caller.
    ///
    /// # Errors
    /// The token has a bad signature, has expired, or names no user.
    pub fn verify(&self, token: &str) -> Result<Caller, Error> {
        let mut validation = Validation::new(self.algorithm);
        // As in etcd, `exp` is optional, but has no leeway.
        validation.required_spec_claims.clear();
        validation.leeway = 0;
        validation.validate_nbf = true;
        validation.validate_aud = false;
        let claims = jsonwebtoken::decode::<Claims>(token, &self.verifies, &validation)
            .map_err(|error| {
                tracing::warn!(%error, "failed to parse a JWT token");
                Error::InvalidToken
            })?
            .claims;
        Ok(Caller {
            user: claims.username,
            revision: claims.revision as u64,
        })
    }
}

impl std::fmt::Debug for Jwt {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("Jwt")
            .field("algorithm", &self.algorithm)
            .field("ttl", &self.ttl)
            .finish_non_exhaustive()
    }
}

/// The options, with the contents of their key files.
struct Options {
    algorithm: Algorithm,
    public: Option<Vec<u8>>,
    private: Option<Vec<u8>>,
    ttl: Duration,
}

impl Options {
    fn read(options: &[(&str, &str)]) -> anyhow::Result<Self> {
        let option = |name: &str| {
            let found = options.iter().find(|(own, _)| *own == name);
            found
                .map(|(_, value)| *value)
                .filter(|value| !value.is_empty())
        };
        let ttl = match option("ttl") {
            Some(text) => {
                let nanos = gocompat::duration::parse(text)?;
                Duration::from_nanos(u64::try_from(nanos).unwrap_or(0))
            }
            None => TTL_DEFAULT,
        };
        let file = |name: &str| {
            let read =
                |path| osutil::fs::read(path).map_err(|error| anyhow!("open {path}: {error}"));
            option(name).map(read).transpose()
        };
        let (public, private) = (file("pub-key")?, file("priv-key")?);
        let method = option("sign-method").unwrap_or_default();
        let algorithm = algorithm(method).context("auth: invalid auth signature method")?;
        Ok(Self {
            algorithm,
            public,
            private,
            ttl,
        })
    }
}

/// Parses one of etcd's signing methods, except those that need P-521.
fn algorithm(name: &str) -> Option<Algorithm> {
    Some(match name {
        "RS256" => Algorithm::RS256,
        "RS384" => Algorithm::RS384,
        "RS512" => Algorithm::RS512,
        "PS256" => Algorithm::PS256,
        "PS384" => Algorithm::PS384,
        "PS512" => Algorithm::PS512,
        "ES256" => Algorithm::ES256,
        "ES384" => Algorithm::ES384,
        "EdDSA" => Algorithm::EdDSA,
        "HS256" => Algorithm::HS256,
        "HS384" => Algorithm::HS384,
        "HS512" => Algorithm::HS512,
        _ => return None,
    })
}

/// Returns the signing key, if configured, and the verification key.
fn keys(
    algorithm: Algorithm,
    public: Option<&[u8]>,
    private: Option<&[u8]>,
) -> Result<(Option<EncodingKey>, DecodingKey), OptionsError> {
    let Some(kind) = kind(algorithm) else {
        let secret = private
            .filter(|key| !key.is_empty())
            .ok_or(OptionsError::MissingKey)?;
        let verifies = DecodingKey::from_secret(secret);
        return Ok((Some(EncodingKey::from_secret(secret)), verifies));
    };
    let decode = match kind {
        Kind::Ec(..) => DecodingKey::from_ec_pem,
        Kind::Ed => DecodingKey::from_ed_pem,
        Kind::Rsa => DecodingKey::from_rsa_pem,
    };
    let given = public.map(decode).transpose();
    let given = given.map_err(OptionsError::PublicKey)?;
    let Some(private) = private else {
        return Ok((None, given.ok_or(OptionsError::MissingKey)?));
    };
    let pair = pair(&kind, private).map_err(OptionsError::PrivateKey)?;
    if let Some(given) = given
        && !is_key_pair(algorithm, &pair.0, &given)
    {
        return Err(OptionsError::Mismatch);
    }
    Ok((Some(pair.0), pair.1))
}

/// The kind of key pair that a method signs and verifies with.
enum Kind {
    Rsa,
    /// With the object identifier of the curve (RFC 5480 §2.1.1.1).
    Ec(&'static EcdsaSigningAlgorithm, ObjectIdentifier),
    Ed,
}

/// Returns `None` for methods with a shared secret.
fn kind(algorithm: Algorithm) -> Option<Kind> {
    const P256: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.10045.3.1.7");
    const P384: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.132.0.34");
    Some(match algorithm {
        Algorithm::HS256 | Algorithm::HS384 | Algorithm::HS512 => return None,
        Algorithm::ES256 => Kind::Ec(&ECDSA_P256_SHA256_FIXED_SIGNING, P256),
        Algorithm::ES384 => Kind::Ec(&ECDSA_P384_SHA384_FIXED_SIGNING, P384),
        Algorithm::EdDSA => Kind::Ed,
        _ => Kind::Rsa,
    })
}

/// Parses a private key and derives its public key.
fn pair(kind: &Kind, private: &[u8]) -> anyhow::Result<(EncodingKey, DecodingKey)> {
    let key = PrivateKeyDer::from_pem_slice(private).map_err(anyhow::Error::msg)?;
    let der = key.secret_der();
    let rejected = |error: ring::error::KeyRejected| anyhow!("{error}");
    Ok(match kind {
        Kind::Rsa => {
            let pair = match &key {
                PrivateKeyDer::Pkcs1(_) => RsaKeyPair::from_der(der),
                _ => RsaKeyPair::from_pkcs8(der),
            };
            let pair = pair.map_err(rejected)?;
            let public = RsaPublicKeyComponents::<Vec<u8>>::from(pair.public());
            let signs = EncodingKey::from_rsa_pem(private)?;
            let verifies = DecodingKey::from_rsa_raw_components(&public.n, &public.e);
            (signs, verifies)
        }
        Kind::Ec(curve, name) => {
            let der = match &key {
                PrivateKeyDer::Sec1(_) => in_pkcs8(der, name).map_err(anyhow::Error::msg)?,
                _ => der.to_vec(),
            };
            let pair = EcdsaKeyPair::from_pkcs8(curve, &der, &SystemRandom::new());
            let verifies = DecodingKey::from_ec_der(pair.map_err(rejected)?.public_key().as_ref());
            (EncodingKey::from_ec_der(&der), verifies)
        }
        Kind::Ed => {
            let pair = Ed25519KeyPair::from_pkcs8_maybe_unchecked(der).map_err(rejected)?;
            let verifies = DecodingKey::from_ed_der(pair.public_key().as_ref());
            (EncodingKey::from_ed_der(der), verifies)
        }
    })
}

/// Wraps a SEC1 private key (RFC 5915) in PKCS #8 (RFC 5208).
fn in_pkcs8(sec1: &[u8], curve: &ObjectIdentifier) -> pkcs8::der::Result<Vec<u8>> {
    const PUBLIC_KEY: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.10045.2.1");
    let algorithm = AlgorithmIdentifierRef {
        oid: PUBLIC_KEY,
        parameters: Some(curve.into()),
    };
    PrivateKeyInfo::new(algorithm, sec1).to_der()
}

/// Whether the keys are a pair.
fn is_key_pair(algorithm: Algorithm, signs: &EncodingKey, verifies: &DecodingKey) -> bool {
    let message = b"pintle";
    jsonwebtoken::crypto::sign(message, signs, algorithm)
        .and_then(|signature| {
            jsonwebtoken::crypto::verify(&signature, message, verifies, algorithm)
        })
        .unwrap_or(false)
}
