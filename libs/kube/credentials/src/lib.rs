//! Kubernetes bearer tokens, without I/O. The controller manager issues them and the API server verifies them.
//!
//! - [`SigningKey`], [`PublicKey`] and [`Jwt`] sign and verify JSON Web Tokens.
//! - [`legacy`] has the claims of the service account tokens that are stored in Secrets.
//! - [`bootstrap`] reads the Secrets of bootstrap tokens.

pub mod bootstrap;
mod jwt;
mod key;
mod key_file;
pub mod legacy;
mod signing_key;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

pub use jwt::Jwt;
pub use key::PublicKey;
pub use signing_key::SigningKey;

/// Tokens cannot be signed or are not accepted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    /// A key cannot be read.
    #[error("{0}")]
    Key(String),
    /// A token cannot be signed.
    #[error("failed to generate token: {0}")]
    Sign(String),
    /// The token is invalid. The message matches Kubernetes.
    #[error("{0}")]
    Invalid(String),
}

/// Returns an entry of a Secret's `data` as text; empty if it is missing.
#[must_use]
pub fn secret_data(secret: &Value, key: &str) -> String {
    let encoded = secret["data"][key].as_str().unwrap_or_default();
    String::from_utf8_lossy(&STANDARD.decode(encoded).unwrap_or_default()).into_owned()
}

/// Compares two secrets by their digests, so that the time taken does not reveal a common prefix.
#[must_use]
pub fn is_same_secret(one: &str, other: &str) -> bool {
    Sha256::digest(one) == Sha256::digest(other)
}
