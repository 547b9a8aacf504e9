//! Private keys that sign JSON Web Tokens: RSA, and ECDSA on P-256, P-384 and P-521.
//!
//! `jsonwebtoken` makes the signatures, except for P-521, which it lacks. It cannot derive a public key from a private
//! one, which the key ID and the JWKS need, so keys are loaded with ring and the crates of the curves.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::{Algorithm, EncodingKey};
use p256::elliptic_curve::sec1::ToEncodedPoint as _;
use p521::ecdsa::signature::Signer as _;
use pkcs8::{DecodePrivateKey as _, EncodePrivateKey as _, PrivateKeyInfo};
use ring::signature::{KeyPair as _, RsaKeyPair};
use serde_json::{Value, json};

use crate::key::{Kind, pem_blocks};
use crate::{PublicKey, TokenError};

/// A key that signs tokens.
pub struct SigningKey {
    private: Private,
    public: PublicKey,
}

enum Private {
    Ring(EncodingKey, Algorithm),
    P521(Box<p521::ecdsa::SigningKey>),
}

impl SigningKey {
    /// Reads the first private key in a PEM text, in PKCS #1, SEC 1 or PKCS #8.
    ///
    /// # Errors
    /// There is no supported key.
    pub fn parse(pem: &str) -> Result<Self, TokenError> {
        let mut blocks = pem_blocks(pem).filter(|block| block.label.ends_with("PRIVATE KEY"));
        let key = blocks.find_map(|block| Self::from_der(&block.contents));
        key.ok_or_else(|| {
            TokenError::Key(
                "data does not contain a valid RSA or ECDSA private key: supported are unencrypted RSA keys of \
                 2048 to 4096 bits and ECDSA keys on P-256, P-384 and P-521"
                    .to_owned(),
            )
        })
    }

    /// The public half.
    #[must_use]
    pub fn public(&self) -> &PublicKey {
        &self.public
    }

    /// Signs the claims and returns the token in compact serialization.
    ///
    /// # Errors
    /// The signature cannot be made.
    pub fn sign(&self, claims: &Value) -> Result<String, TokenError> {
        // Kubernetes' tokens have no `typ`.
        let header = json!({"alg": self.public.algorithm(), "kid": self.public.id()});
        let parts = [&header, claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string()));
        let message = parts.join(".");
        let signature = match &self.private {
            Private::Ring(key, algorithm) => {
                jsonwebtoken::crypto::sign(message.as_bytes(), key, *algorithm)
                    .map_err(|error| TokenError::Sign(error.to_string()))?
            }
            Private::P521(key) => {
                let signature: p521::ecdsa::Signature = key
                    .try_sign(message.as_bytes())
                    .map_err(|error| TokenError::Sign(error.to_string()))?;
                URL_SAFE_NO_PAD.encode(signature.to_bytes())
            }
        };
        Ok(format!("{message}.{signature}"))
    }

    /// Goes by the content and not by the PEM label. The curves are tried from small to large, because the scalar of a
    /// smaller curve is also one of a larger curve.
    pub(crate) fn from_der(der: &[u8]) -> Option<Self> {
        let ecdsa = |pkcs8: pkcs8::SecretDocument, algorithm| {
            Private::Ring(EncodingKey::from_ec_der(pkcs8.as_bytes()), algorithm)
        };
        if let Ok(key) =
            p256::SecretKey::from_pkcs8_der(der).or(p256::SecretKey::from_sec1_der(der))
        {
            let point = key.public_key().to_encoded_point(false);
            let private = ecdsa(key.to_pkcs8_der().ok()?, Algorithm::ES256);
            return Self::new(private, Kind::P256, point.as_bytes());
        }
        if let Ok(key) =
            p384::SecretKey::from_pkcs8_der(der).or(p384::SecretKey::from_sec1_der(der))
        {
            let point = key.public_key().to_encoded_point(false);
            let private = ecdsa(key.to_pkcs8_der().ok()?, Algorithm::ES384);
            return Self::new(private, Kind::P384, point.as_bytes());
        }
        if let Ok(key) =
            p521::SecretKey::from_pkcs8_der(der).or(p521::SecretKey::from_sec1_der(der))
        {
            let point = key.public_key().to_encoded_point(false);
            let private = p521::ecdsa::SigningKey::from_bytes(&key.to_bytes()).ok()?;
            return Self::new(
                Private::P521(Box::new(private)),
                Kind::P521,
                point.as_bytes(),
            );
        }
        let pkcs1 = PrivateKeyInfo::try_from(der).map_or(der, |info| info.private_key);
        let pair = RsaKeyPair::from_der(pkcs1).ok()?;
        let private = Private::Ring(EncodingKey::from_rsa_der(pkcs1), Algorithm::RS256);
        Self::new(private, Kind::Rsa, pair.public_key().as_ref())
    }

    fn new(private: Private, kind: Kind, raw_public: &[u8]) -> Option<Self> {
        let public = PublicKey::from_raw(kind, raw_public).ok()?;
        Some(Self { private, public })
    }
}

impl std::fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mut shown = f.debug_struct("SigningKey");
        shown.field("public", &self.public).finish_non_exhaustive()
    }
}
