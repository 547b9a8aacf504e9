//! Building blocks of the HTTP filter chain: RequestInfo, query parsing, content negotiation, and in-flight and body
//! limits.

pub mod body;
pub(crate) mod budget;
pub(crate) mod delivery;
pub(crate) mod indent;
pub mod info;
pub mod limit;
pub mod media;
pub(crate) mod peek;
pub mod query;
pub(crate) mod reply;
pub(crate) mod warnings;

use api::status::{Details, Reason};
use http::header::HOST;
use http::request::Parts;
use http::{HeaderMap, HeaderName};

use crate::authz::{Attributes, forbidden_message};
use crate::fault::Status;

/// Joins all values of a header.
#[must_use]
pub(crate) fn joined(headers: &HeaderMap, name: HeaderName) -> String {
    let values = headers
        .get_all(name)
        .iter()
        .filter_map(|value| value.to_str().ok());
    values.collect::<Vec<_>>().join(",")
}

/// Returns the host that the request is addressed to.
pub(crate) fn host(parts: &Parts) -> String {
    let header = parts.headers.get(HOST).and_then(|host| host.to_str().ok());
    let authority = || parts.uri.authority().map(ToString::to_string);
    header
        .map(str::to_owned)
        .or_else(authority)
        .unwrap_or_default()
}

/// Formats a `Warning` header (RFC 7234, 5.5): code, agent and quoted text.
#[must_use]
pub fn warning(text: &str) -> String {
    let mut quoted = String::with_capacity(text.len() + 8);
    for letter in text.chars() {
        match letter {
            '"' | '\\' => {
                quoted.push('\\');
                quoted.push(letter);
            }
            letter if letter.is_control() => quoted.push(' '),
            letter => quoted.push(letter),
        }
    }
    format!("299 - \"{quoted}\"")
}

/// Builds the 403 status for a request that authorization denied.
#[must_use]
pub(crate) fn forbidden(attributes: &Attributes<'_>, reason: &str) -> Status {
    let message = forbidden_message(attributes, reason);
    Status::failure(Reason::Forbidden, message).with(Details {
        group: attributes.group.to_owned(),
        kind: attributes.resource.to_owned(),
        name: attributes.name.to_owned(),
        ..Details::default()
    })
}
