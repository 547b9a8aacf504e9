//! Service account tokens: JWTs bound to an audience and, optionally, to an object.
//!
//! ```text
//! TokenRequest ─▶ Issuer (signing key) ─▶ token ─▶ Verifier (public keys, Lookup) ─▶ User
//!                                                  └▶ discovery: JWKS, openid-configuration
//! ```
//!
//! - A token is valid only while its service account, and the pod, Secret or node it is bound to, exist with the same
//!   UID.
//! - A key's ID is the hash of its public key, so verifiers can select the right one.
//! - Legacy Secret-based tokens, which have no audience or expiry, are not supported.

mod claims;
pub mod discovery;
mod key;
mod lookup;
mod request;
mod verify;

pub use claims::{Bound, Claims, Named};
pub use key::{PublicKey, SigningKey};
pub use lookup::{Lookup, Referent};
pub use request::{Issued, Issuer, RequestError};
pub use verify::Verifier;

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

#[cfg(test)]
mod tests;
