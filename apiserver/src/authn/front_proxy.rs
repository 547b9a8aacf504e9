//! Front-proxy (request header) authentication (`--requestheader-*`), and the identity headers that this server sends
//! to extension API servers.

use std::time::SystemTime;

use http::{HeaderMap, HeaderName, HeaderValue};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use rustls_pki_types::CertificateDer;

use super::x509::{ClientRoots, common_name};
use super::{AuthnError, User, extra_key};

/// What a header name cannot contain, and the percent sign.
#[rustfmt::skip]
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'!').remove(b'#').remove(b'$').remove(b'&').remove(b'\'').remove(b'*').remove(b'+')
    .remove(b'-').remove(b'.').remove(b'^').remove(b'_').remove(b'`').remove(b'|').remove(b'~');

/// Trusts the identity headers of clients whose certificate is signed by the front-proxy CA.
#[derive(Clone, Debug)]
pub struct FrontProxy {
    /// The CA bundle that signs front proxies' client certificates.
    pub roots: ClientRoots,
    /// The allowed common names of the proxy's certificate; empty means any.
    pub allowed: Vec<String>,
    /// The headers for the user name, usually `X-Remote-User`. The first one with a value is used.
    pub names: Vec<String>,
    /// The headers that may hold the UID; `X-Remote-Uid`.
    pub uids: Vec<String>,
    /// The headers that hold groups; `X-Remote-Group`.
    pub groups: Vec<String>,
    /// The header prefixes for user extras; `X-Remote-Extra-`.
    pub extras: Vec<String>,
}

/// The identity header of this name cannot hold its value.
#[derive(Debug, thiserror::Error)]
#[error("net/http: invalid header field value for {0:?}")]
pub(crate) struct InvalidHeader(String);

impl FrontProxy {
    /// Uses the standard headers and allows any common name.
    #[must_use]
    pub fn new(roots: ClientRoots) -> Self {
        let one = |name: &str| vec![name.to_owned()];
        Self {
            roots,
            allowed: Vec::new(),
            names: one("X-Remote-User"),
            uids: one("X-Remote-Uid"),
            groups: one("X-Remote-Group"),
            extras: one("X-Remote-Extra-"),
        }
    }

    /// Returns the user that a front proxy names, or `None` if there is no client certificate or no user name.
    ///
    /// # Errors
    /// [`AuthnError::Rejected`]: the certificate is invalid or its name is not allowed.
    pub fn user(
        &self,
        chain: &[CertificateDer<'_>],
        headers: &HeaderMap,
        now: SystemTime,
    ) -> Result<Option<User>, AuthnError> {
        let Some(leaf) = chain.first() else {
            return Ok(None);
        };
        self.roots.verify(chain, now)?;
        let name = common_name(leaf);
        if !self.allowed.is_empty() && !self.allowed.contains(&name) {
            return Err(AuthnError::Rejected(format!(
                "x509: subject with cn={name} is not in the allowed list"
            )));
        }
        let first = |names: &[String]| {
            let mut found = names.iter().filter_map(|name| headers.get(name.as_str()));
            found.find(|value| !value.is_empty()).map(text)
        };
        let Some(name) = first(&self.names) else {
            return Ok(None);
        };
        let groups = self.groups.iter();
        let groups = groups.flat_map(|name| headers.get_all(name.as_str()));
        let mut user = User {
            name,
            uid: first(&self.uids).unwrap_or_default(),
            groups: groups.filter(|value| !value.is_empty()).map(text).collect(),
            ..User::default()
        };
        for prefix in &self.extras {
            for (name, value) in headers {
                if let Some(key) = strip_prefix(name, prefix) {
                    let values = user.extra.entry(extra_key(key)).or_default();
                    values.push(text(value));
                }
            }
        }
        Ok(Some(user))
    }

    /// Whether a request has one of the headers that may hold the user name.
    pub(super) fn has_user_header(&self, headers: &HeaderMap) -> bool {
        let mut names = self.names.iter();
        names.any(|name| headers.contains_key(name.as_str()))
    }
}

/// Removes credentials and identity headers, so that the backend cannot act as the user.
pub(crate) fn strip_identity(headers: &mut HeaderMap) {
    let names: Vec<HeaderName> = headers
        .keys()
        .filter(|name| {
            let name = name.as_str();
            name.starts_with("impersonate-") || name.starts_with("x-remote-")
        })
        .cloned()
        .collect();
    for name in names {
        headers.remove(name);
    }
    super::chain::remove_tokens(headers);
}

/// Sets the conventional front-proxy headers that pass `user` to a backend that trusts this server, replacing any
/// already present.
///
/// # Errors
/// A value is not valid in an HTTP header.
pub(crate) fn set_identity_headers(
    user: &User,
    headers: &mut HeaderMap,
) -> Result<(), InvalidHeader> {
    strip_identity(headers);
    let mut add = |name: &str, value: &str| {
        let invalid = || InvalidHeader(name.to_owned());
        let value = HeaderValue::from_bytes(value.as_bytes()).map_err(|_| invalid())?;
        let name: HeaderName = name.parse().map_err(|_| invalid())?;
        headers.append(name, value);
        Ok::<_, InvalidHeader>(())
    };
    add("X-Remote-User", &user.name)?;
    if !user.uid.is_empty() {
        add("X-Remote-Uid", &user.uid)?;
    }
    for group in &user.groups {
        add("X-Remote-Group", group)?;
    }
    for (key, values) in &user.extra {
        let name = format!("X-Remote-Extra-{}", utf8_percent_encode(key, ESCAPED));
        for value in values {
            add(&name, value)?;
        }
    }
    Ok(())
}

/// Strips a prefix from a header name, ignoring case.
fn strip_prefix<'a>(name: &'a HeaderName, prefix: &str) -> Option<&'a str> {
    let (begin, rest) = name.as_str().split_at_checked(prefix.len())?;
    begin.eq_ignore_ascii_case(prefix).then_some(rest)
}

fn text(value: &HeaderValue) -> String {
    String::from_utf8_lossy(value.as_bytes()).into_owned()
}
