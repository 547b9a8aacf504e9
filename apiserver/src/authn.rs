//! Authentication: front proxy, client certificates, bearer tokens, anonymous requests and impersonation.
//!
//! ```text
//! Credentials ─▶ front proxy ─ client certificate ─ bearer token ─▶ anonymous ─▶ User
//! ```
//!
//! - The first authenticator that accepts the credentials decides, even if an earlier one rejected them.
//! - A request without credentials is anonymous, if that is enabled. One whose credentials no authenticator accepts is
//!   rejected.
//! - [`Authenticators`] has the methods that need no I/O. Legacy and bootstrap tokens, [`oidc`] and [`webhook`] follow
//!   in `auth_chain`.
//! - [`impersonate`] returns the authorization checks that an impersonated request must pass.
//!
//! Source of the rules: Kubernetes, `k8s.io/apiserver/pkg/authentication`.

mod anonymous;
mod chain;
pub(crate) mod config;
mod error;
pub(crate) mod expiration;
mod front_proxy;
pub mod impersonate;
pub(crate) mod oidc;
mod token_file;
mod verified;
pub(crate) mod webhook;
mod x509;

pub use crate::user::User;
pub(crate) use crate::user::common;
pub(crate) use crate::user::{
    ANONYMOUS, AUTHENTICATED, CREDENTIAL_ID, SERVICE_ACCOUNT_PREFIX, SERVICE_ACCOUNTS,
    UNAUTHENTICATED, service_account,
};
pub use anonymous::Anonymous;
pub(crate) use chain::known;
pub(crate) use chain::{Authenticated, Authenticators, Credentials};
pub use chain::{bearer, websocket_token};
pub(crate) use error::AuthnError;
pub(crate) use front_proxy::strip_identity;
pub(crate) use front_proxy::{FrontProxy, set_identity_headers};
pub(crate) use token_file::TokenFile;
pub(crate) use x509::ClientRoots;

/// Percent-decodes the key of a user extra from a header name. An invalid encoding is kept as it is.
pub(crate) fn extra_key(encoded: &str) -> String {
    decoded(encoded).unwrap_or_else(|| encoded.to_owned())
}

/// Returns whether the key of an extra is a path below a domain, such as `example.com/team`.
fn is_domain_path(key: &str) -> bool {
    let is_path_byte =
        |byte: u8| byte.is_ascii_alphanumeric() || b"/-._~%!$&'()*+,;=:".contains(&byte);
    key.split_once('/').is_some_and(|(domain, path)| {
        api::validate::name::subdomain(domain).is_empty()
            && !path.is_empty()
            && path.bytes().all(is_path_byte)
    })
}

fn decoded(text: &str) -> Option<String> {
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text.as_bytes();
    while let [first, after @ ..] = rest {
        rest = after;
        if *first != b'%' {
            bytes.push(*first);
            continue;
        }
        let [high, low, after @ ..] = rest else {
            return None;
        };
        let digit = |c: u8| char::from(c).to_digit(16);
        let byte = digit(*high)? * 16 + digit(*low)?;
        bytes.push(u8::try_from(byte).ok()?);
        rest = after;
    }
    String::from_utf8(bytes).ok()
}

#[cfg(test)]
mod tests;
