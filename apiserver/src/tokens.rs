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
//! - [`legacy`] tokens are stored in Secrets, and have no audience or expiry.
//!
//! Source of the rules: Kubernetes, `pkg/serviceaccount`.

mod claims;
pub(crate) mod discovery;
pub(crate) mod legacy;
mod lookup;
mod request;
mod verify;

pub(crate) use credentials::{PublicKey, SigningKey, TokenError};
pub(crate) use lookup::Lookup;
pub(crate) use lookup::Referent;
pub(crate) use request::{Issuer, RequestError};
pub(crate) use verify::Verifier;

#[cfg(test)]
mod tests;
