//! Helpers for plain-text HTTP responses in the format of Go's `http.Error`.

use super::percent;
use axum::body::Body;
use axum::http::header::{ALLOW, CONTENT_TYPE, HeaderValue, X_CONTENT_TYPE_OPTIONS};
use axum::http::{StatusCode, Uri};
use axum::response::Response;

/// The content type of all plain texts.
pub(super) const TEXT: &str = "text/plain; charset=utf-8";

/// A response with the given content type.
pub(super) fn typed(code: StatusCode, content_type: &'static str, text: String) -> Response {
    let mut response = Response::new(Body::from(text));
    *response.status_mut() = code;
    response
        .headers_mut()
        .insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    response
}

/// A plain-text response with `nosniff`.
pub(super) fn nosniff_text(code: StatusCode, text: String) -> Response {
    let mut response = typed(code, TEXT, text);
    let no_sniff = HeaderValue::from_static("nosniff");
    response
        .headers_mut()
        .insert(X_CONTENT_TYPE_OPTIONS, no_sniff);
    response
}

/// An error response: its message and a newline.
pub(super) fn plain(code: StatusCode, text: &str) -> Response {
    nosniff_text(code, format!("{text}\n"))
}

/// Builds the 404 response for an unknown path.
pub(super) fn page_not_found() -> Response {
    plain(StatusCode::NOT_FOUND, "404 page not found")
}

/// The response to a method other than GET.
pub(super) fn not_allowed() -> Response {
    let mut response = plain(StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed");
    response
        .headers_mut()
        .insert(ALLOW, HeaderValue::from_static("GET"));
    response
}

/// The values of a name in the query, decoded; empty values count.
pub(super) fn query(uri: &Uri, name: &str) -> Vec<String> {
    let pairs = uri
        .query()
        .unwrap_or_default()
        .split('&')
        .filter(|pair| !pair.is_empty());
    let pairs = pairs.map(|pair| pair.split_once('=').unwrap_or((pair, "")));
    // As in Go, a pair that cannot be read is skipped.
    let read = |text: &str| percent::decode_field(text.as_bytes()).ok();
    pairs
        .filter(|(known, _)| read(known).is_some_and(|known| known == name))
        .filter_map(|(_, value)| read(value))
        .collect()
}
