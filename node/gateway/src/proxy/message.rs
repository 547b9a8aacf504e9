//! Message rewriting: the target, hop-by-hop headers, and the headers that name the client.

use std::borrow::Cow;

use http::header::{CONNECTION, COOKIE, HOST, TE, UPGRADE};
use http::request::Parts;
use http::uri::{Authority, Scheme};
use http::{HeaderMap, HeaderName, HeaderValue, Uri, Version};

use super::origin::{FORWARDED_FOR, FORWARDED_PROTO, Origin};
use crate::backend::Backend;
use crate::filter::with_query;

const FORWARDED_HOST: HeaderName = HeaderName::from_static("x-forwarded-host");
const REAL_IP: HeaderName = HeaderName::from_static("x-real-ip");
/// As in DNS. Routing hashes every suffix of a name.
const MAX_HOST_LENGTH: usize = 253;

/// Gives a request a `Host` header, and a target that is a path without dot segments. `None` if it is malformed.
pub(super) fn normalize(request: &mut Parts) -> Option<()> {
    if let Some(authority) = request.uri.authority() {
        request
            .headers
            .insert(HOST, authority.as_str().try_into().ok()?);
        request.uri = request.uri.path_and_query()?.clone().into();
    }
    let path = request.uri.path();
    if !path.starts_with('/') {
        return None;
    }
    if path
        .as_bytes()
        .windows(2)
        .any(|it| it == b"/." || it == b"/%")
    {
        request.uri = with_query(&remove_dot_segments(path), &request.uri)
            .ok()?
            .into();
    }
    // A backend that parses the target as a URL would take what follows `//` or `/\` for a host.
    let path = request.uri.path();
    let relative = path.trim_start_matches('/');
    if relative.starts_with('\\') {
        return None;
    }
    if path.starts_with("//") {
        request.uri = with_query(&format!("/{relative}"), &request.uri)
            .ok()?
            .into();
    }
    Some(())
}

/// A backend would resolve them, so `/public/../admin` must not match the rule for `/public`.
fn remove_dot_segments(path: &str) -> String {
    let (mut kept, mut is_directory) = (Vec::new(), false);
    for segment in path.split('/').skip(1) {
        let dots = segment.to_ascii_lowercase().replace("%2e", ".");
        is_directory = dots == "." || dots == "..";
        match &*dots {
            "." => {}
            ".." => drop(kept.pop()),
            _ => kept.push(segment),
        }
    }
    kept.extend(is_directory.then_some(""));
    format!("/{}", kept.join("/"))
}

/// The name in the `Host` header, in lower case and without port and final dot. `None` if it is malformed.
pub(super) fn host_name(request: &Parts) -> Option<Cow<'_, str>> {
    let mut hosts = request.headers.get_all(HOST).into_iter();
    let header = match (hosts.next(), hosts.next()) {
        (Some(host), None) => host,
        (None, _) if request.version == Version::HTTP_10 => return Some("".into()),
        _ => return None,
    };
    let is_allowed = |byte: &u8| byte.is_ascii_alphanumeric() || b".-_:[]".contains(byte);
    let text = header
        .to_str()
        .ok()
        .filter(|it| it.as_bytes().iter().all(is_allowed))?;
    let name = text
        .rsplit_once(':')
        .filter(|it| !it.1.contains(']'))
        .map_or(text, |it| it.0);
    let name = Some(name.trim_end_matches('.')).filter(|it| it.len() <= MAX_HOST_LENGTH)?;
    Some(match name.bytes().any(|it| it.is_ascii_uppercase()) {
        true => name.to_ascii_lowercase().into(),
        false => name.into(),
    })
}

/// Removes hop-by-hop headers, and those by which a client could claim another origin. A response has no `origin`.
fn strip(headers: &mut HeaderMap, origin: Option<&Origin>) {
    let is_unwanted = |name: &&HeaderName| match name.as_str() {
        "connection" | "keep-alive" | "proxy-connection" | "te" | "transfer-encoding"
        | "upgrade" => true,
        "forwarded" | "x-real-ip" | "proxy" => origin.is_some(),
        "x-forwarded-host"
        | "x-forwarded-port"
        | "ssl-client-cert"
        | "ssl-client-issuer-dn"
        | "ssl-client-subject-dn"
        | "ssl-client-verify" => origin.is_some_and(|it| !it.is_forwarded),
        _ => false,
    };
    while let Some(name) = headers.keys().find(is_unwanted).cloned() {
        if name == CONNECTION {
            let values = headers
                .get_all(CONNECTION)
                .into_iter()
                .filter_map(|it| it.to_str().ok());
            let tokens = values.flat_map(|it| it.split(',')).map(str::trim);
            let tokens = tokens.filter(|it| {
                !["keep-alive", "close", "host"]
                    .iter()
                    .any(|known| it.eq_ignore_ascii_case(known))
            });
            let listed: Vec<HeaderName> = tokens.filter_map(|it| it.parse().ok()).collect();
            listed.iter().for_each(|name| drop(headers.remove(name)));
        }
        headers.remove(name);
    }
}

/// Prepares a request's headers for the next hop, and returns whether it asks for an upgrade.
pub(super) fn prepare_request(request: &mut Parts, origin: &Origin) -> bool {
    let headers = &mut request.headers;
    // After an upgrade to HTTP/2, the client could send the backend requests that no route allows.
    let is_h2c = |it: &HeaderValue| {
        it.as_bytes()
            .to_ascii_lowercase()
            .windows(3)
            .any(|it| it == b"h2c")
    };
    let upgrade = headers
        .get(UPGRADE)
        .filter(|it| request.version == Version::HTTP_11 && !is_h2c(it))
        .cloned();
    let takes_trailers = headers.get(TE).is_some_and(|it| it == "trailers");
    strip(headers, Some(origin));
    if takes_trailers {
        headers.insert(TE, HeaderValue::from_static("trailers"));
    }
    headers.insert(FORWARDED_FOR, origin.header.clone());
    headers.insert(
        FORWARDED_PROTO,
        HeaderValue::from_static(if origin.is_https { "https" } else { "http" }),
    );
    let Some(protocol) = upgrade else {
        return false;
    };
    headers.insert(CONNECTION, HeaderValue::from_static("upgrade"));
    headers.insert(UPGRADE, protocol);
    true
}

/// Adds what applications expect of an ingress controller to a prepared request.
pub(super) fn add_ingress_headers(headers: &mut HeaderMap, origin: &Origin) {
    headers.insert(REAL_IP, origin.header.clone());
    if let Some(host) = headers.get(HOST).cloned() {
        headers.entry(FORWARDED_HOST).or_insert(host);
    }
}

pub(super) fn prepare_response(headers: &mut HeaderMap) {
    strip(headers, None);
}

/// Puts a normalized request into the form of the backend's protocol.
pub(super) fn convert(request: &mut Parts, backend: &Backend) -> Result<(), http::Error> {
    if backend.is_http2 {
        let scheme = if backend.tls.is_some() {
            Scheme::HTTPS
        } else {
            Scheme::HTTP
        };
        let authority = match request.headers.remove(HOST) {
            Some(host) => Authority::try_from(host.as_bytes())?,
            None => Authority::from_static("localhost"),
        };
        let mut parts = std::mem::take(&mut request.uri).into_parts();
        (parts.scheme, parts.authority) = (Some(scheme), Some(authority));
        (request.uri, request.version) = (Uri::from_parts(parts)?, Version::HTTP_2);
        return Ok(());
    }
    match std::mem::replace(&mut request.version, Version::HTTP_11) {
        // HTTP/2 may split the header, which HTTP/1 must not.
        Version::HTTP_2 if request.headers.contains_key(COOKIE) => {
            let cookies: Vec<&[u8]> = request
                .headers
                .get_all(COOKIE)
                .iter()
                .map(HeaderValue::as_bytes)
                .collect();
            let joined = cookies.join(&b"; "[..]).try_into()?;
            request.headers.insert(COOKIE, joined);
        }
        Version::HTTP_10 => {
            _ = request
                .headers
                .entry(HOST)
                .or_insert(HeaderValue::from_static(""))
        }
        _ => {}
    }
    Ok(())
}
