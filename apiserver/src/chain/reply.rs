//! Responses that need no resource: bytes, encoded values and errors.

use api::columns;
use api::wire::yaml;
use bytes::Bytes;
use http::header::{CACHE_CONTROL, CONTENT_TYPE, RETRY_AFTER, X_CONTENT_TYPE_OPTIONS};
use http::{HeaderValue, Response, StatusCode};
use serde_json::Value;

use super::body;
use super::media::Encoding;
use crate::fault::Status;
use crate::serve::Body;
use crate::storage::encoding::seal;

/// The media types that objects can be returned in.
pub(crate) const MEDIA: [&str; 3] = [
    "application/json",
    "application/yaml",
    "application/vnd.kubernetes.protobuf",
];

/// Builds a response with these bytes as its body.
#[must_use]
pub fn bytes(code: u16, media: &'static str, bytes: impl Into<Bytes>) -> Response<Body> {
    with(code, media, body::full(bytes))
}

pub(crate) fn with(code: u16, media: &'static str, body: Body) -> Response<Body> {
    let mut response = Response::new(body);
    *response.status_mut() =
        StatusCode::from_u16(code).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(media));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-cache, private"));
    response
}

/// Builds a plain-text error, as Go's `http.Error` does.
pub(crate) fn error_text(code: u16, text: impl Into<Bytes>) -> Response<Body> {
    let mut response = bytes(code, "text/plain; charset=utf-8", text);
    let nosniff = HeaderValue::from_static("nosniff");
    response
        .headers_mut()
        .insert(X_CONTENT_TYPE_OPTIONS, nosniff);
    response
}

/// The response to a path outside the built-in API groups that nothing serves.
pub(crate) fn page_not_found() -> Response<Body> {
    error_text(404, "404 page not found\n")
}

/// Builds the error response for a `Status`.
#[must_use]
pub(crate) fn refusal(status: &Status, encoding: Encoding) -> Response<Body> {
    let value = status.to_value();
    let code = if status.code == 0 { 500 } else { status.code };
    let mut response = encoded(code, encoding, &value);
    let retry = status
        .details
        .as_ref()
        .map_or(0, |details| details.retry_after_seconds);
    if retry > 0 {
        response.headers_mut().insert(RETRY_AFTER, retry.into());
    }
    response
}

/// Builds a response from an unstructured object, falling back to JSON if it has no such encoding.
#[must_use]
pub(crate) fn encoded(code: u16, encoding: Encoding, value: &Value) -> Response<Body> {
    match encoding {
        Encoding::Json => json_of(code, value),
        Encoding::Yaml => bytes(code, "application/yaml", yaml::write(value)),
        Encoding::Protobuf => match seal(value) {
            Ok(sealed) => bytes(code, "application/vnd.kubernetes.protobuf", sealed),
            Err(_) => json_of(code, value),
        },
    }
}

fn json_of(code: u16, value: &Value) -> Response<Body> {
    // `to_string` would pass each token through a formatter.
    let mut text = Vec::with_capacity(4 << 10);
    serde_json::to_writer(&mut text, value).expect("a tree can be written to memory");
    text.push(b'\n');
    bytes(code, "application/json", text)
}

/// Converts an object to `PartialObjectMetadata`.
#[must_use]
pub(crate) fn partial(object: &Value, version: &str) -> Value {
    columns::partial(object, version == "v1beta1")
}
