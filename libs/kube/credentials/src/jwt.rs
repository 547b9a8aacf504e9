//! A JSON Web Token in compact serialization, parsed but not yet verified.
//!
//! Callers validate the claims themselves, because `jsonwebtoken::decode` reads the system clock and has neither the
//! order of checks nor the messages of Kubernetes.

use base64::Engine as _;
use base64::alphabet::URL_SAFE;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use serde_json::Value;

use crate::PublicKey;

/// As Go reads it: without padding, and not strict about the last bits.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &URL_SAFE,
    GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::RequireNone)
        .with_decode_allow_trailing_bits(true),
);

/// A parsed token. Nothing in it can be trusted before [`Jwt::is_signed_by`] returns true.
pub struct Jwt<'a> {
    /// The header's `alg`.
    pub algorithm: String,
    /// The header's `kid`, or empty.
    pub key_id: String,
    /// The payload, a JSON object.
    pub claims: Value,
    has_critical_header: bool,
    message: &'a str,
    signature: Vec<u8>,
}

impl<'a> Jwt<'a> {
    /// Parses a token; `None` if it is not a JWT.
    #[must_use]
    pub fn parse(token: &'a str) -> Option<Self> {
        let (message, signature) = token.rsplit_once('.')?;
        let (header, claims) = message.split_once('.')?;
        let json = |part: &str| -> Option<Value> {
            let bytes = BASE64.decode(part).ok()?;
            let value: Value = serde_json::from_slice(&bytes).ok()?;
            value.is_object().then_some(value)
        };
        let header = json(header)?;
        let text = |key: &str| header[key].as_str().unwrap_or_default().to_owned();
        Some(Self {
            algorithm: text("alg"),
            key_id: text("kid"),
            has_critical_header: !header["crit"].is_null(),
            claims: json(claims)?,
            message,
            signature: BASE64.decode(signature).ok()?,
        })
    }

    /// Returns the `iss` claim, or an empty string.
    #[must_use]
    pub fn issuer(&self) -> &str {
        self.claims["iss"].as_str().unwrap_or_default()
    }

    /// Returns whether this key made the signature. A token with critical header extensions never verifies.
    #[must_use]
    pub fn is_signed_by(&self, key: &PublicKey) -> bool {
        !self.has_critical_header
            && key.verifies(&self.algorithm, self.message.as_bytes(), &self.signature)
    }
}
