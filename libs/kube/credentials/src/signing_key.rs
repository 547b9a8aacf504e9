//! Private keys that sign JSON Web Tokens: RSA, and ECDSA on P-256, P-384 and P-521.
//!
//! ring makes the signatures, except for P-521, which it lacks. `jsonwebtoken` would parse and check the key again for
//! each one, and cannot derive the public key that the key ID and the JWKS need.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use p256::elliptic_curve::sec1::ToEncodedPoint as _;
use p521::ecdsa::signature::Signer as _;
use pkcs8::{DecodePrivateKey as _, EncodePrivateKey as _, PrivateKeyInfo};
use ring::rand::SystemRandom;
use ring::signature::{
    ECDSA_P256_SHA256_FIXED_SIGNING, ECDSA_P384_SHA384_FIXED_SIGNING, EcdsaKeyPair, KeyPair as _,
    RSA_PKCS1_SHA256, RsaKeyPair,
};
use serde_json::{Value, json};

use crate::key::{Kind, pem_blocks};
use crate::{PublicKey, TokenError};

/// A key that signs tokens.
pub struct SigningKey {
    private: Private,
    public: PublicKey,
}

enum Private {
    Rsa(Box<RsaKeyPair>),
    Ecdsa(Box<EcdsaKeyPair>),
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
        let failed = |error: &dyn std::fmt::Display| TokenError::Sign(error.to_string());
        let (random, bytes) = (SystemRandom::new(), message.as_bytes());
        let signature = match &self.private {
            Private::Rsa(key) => {
                let mut signature = vec![0; key.public().modulus_len()];
                key.sign(&RSA_PKCS1_SHA256, &random, bytes, &mut signature)
                    .map_err(|error| failed(&error))?;
                URL_SAFE_NO_PAD.encode(signature)
            }
            Private::Ecdsa(key) => {
                URL_SAFE_NO_PAD.encode(key.sign(&random, bytes).map_err(|error| failed(&error))?)
            }
            Private::P521(key) => {
                let signature: p521::ecdsa::Signature =
                    key.try_sign(bytes).map_err(|error| failed(&error))?;
                URL_SAFE_NO_PAD.encode(signature.to_bytes())
            }
        };
        Ok(format!("{message}.{signature}"))
    }

    /// Goes by the content and not by the PEM label. The curves are tried from small to large, because the scalar of a
    /// smaller curve is also one of a larger curve.
    pub(crate) fn from_der(der: &[u8]) -> Option<Self> {
        let ecdsa = |pkcs8: pkcs8::SecretDocument, algorithm| {
            let pair = EcdsaKeyPair::from_pkcs8(algorithm, pkcs8.as_bytes(), &SystemRandom::new());
            Some(Private::Ecdsa(Box::new(pair.ok()?)))
        };
        if let Ok(key) =
            p256::SecretKey::from_pkcs8_der(der).or(p256::SecretKey::from_sec1_der(der))
        {
            let point = key.public_key().to_encoded_point(false);
            let private = ecdsa(key.to_pkcs8_der().ok()?, &ECDSA_P256_SHA256_FIXED_SIGNING)?;
            return Self::new(private, Kind::P256, point.as_bytes());
        }
        if let Ok(key) =
            p384::SecretKey::from_pkcs8_der(der).or(p384::SecretKey::from_sec1_der(der))
        {
            let point = key.public_key().to_encoded_point(false);
            let private = ecdsa(key.to_pkcs8_der().ok()?, &ECDSA_P384_SHA384_FIXED_SIGNING)?;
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
        let public = pair.public_key().as_ref().to_vec();
        Self::new(Private::Rsa(Box::new(pair)), Kind::Rsa, &public)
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
