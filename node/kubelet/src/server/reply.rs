//! HTTP response and error helpers of the kubelet API.

use std::convert::Infallible;
use std::fmt::Display;

use bytes::Bytes;
use futures::{Stream, StreamExt as _};
use http::header::{CONTENT_TYPE, HeaderValue, X_CONTENT_TYPE_OPTIONS};
use http::{Method, StatusCode};
use http_body::Frame;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt as _, Full, StreamBody};

/// The response body type.
pub(super) type Body = UnsyncBoxBody<Bytes, Infallible>;
pub(super) type Response = http::Response<Body>;

/// An error response: a status code and a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Reply {
    pub(super) code: StatusCode,
    pub(super) text: String,
}

impl Reply {
    pub(super) fn new(code: StatusCode, text: impl Into<String>) -> Self {
        let text = text.into();
        Self { code, text }
    }

    pub(super) fn bad(text: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, text)
    }

    pub(super) fn missing(text: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, text)
    }

    pub(super) fn internal(text: impl Display) -> Self {
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, text.to_string())
    }

    /// The response for a failed CRI call, with grpc-go's message.
    pub(super) fn runtime(error: &tonic::Status) -> Self {
        let code = match error.code() {
            tonic::Code::NotFound => StatusCode::NOT_FOUND,
            tonic::Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
            _ => StatusCode::INTERNAL_SERVER_ERROR,
        };
        Self::new(code, go_error_text(error))
    }
}

/// Formats a gRPC error as grpc-go does.
pub(super) fn go_error_text(error: &tonic::Status) -> String {
    // Go spells this code differently.
    let code = match error.code() {
        tonic::Code::Cancelled => "Canceled".to_owned(),
        code => format!("{code:?}"),
    };
    format!("rpc error: code = {code} desc = {}", error.message())
}

impl From<Reply> for Response {
    fn from(reply: Reply) -> Self {
        let mut response = plain(reply.text);
        *response.status_mut() = reply.code;
        response
    }
}

/// A body of these bytes.
pub(super) fn full(bytes: impl Into<Bytes>) -> Body {
    Full::new(bytes.into()).boxed_unsync()
}

/// Boxes a buffered body.
pub(super) fn boxed(body: Full<Bytes>) -> Body {
    body.boxed_unsync()
}

/// A streaming body.
pub(super) fn streaming(stream: impl Stream<Item = Bytes> + Send + 'static) -> Body {
    StreamBody::new(stream.map(|chunk| Ok(Frame::data(chunk)))).boxed_unsync()
}

fn with_content_type(media: &'static str, body: Body) -> Response {
    let mut response = Response::new(body);
    let media = HeaderValue::from_static(media);
    response.headers_mut().insert(CONTENT_TYPE, media);
    response
}

fn plain(text: String) -> Response {
    let mut response = with_content_type("text/plain; charset=utf-8", full(text));
    let nosniff = HeaderValue::from_static("nosniff");
    response
        .headers_mut()
        .insert(X_CONTENT_TYPE_OPTIONS, nosniff);
    response
}

/// A plain text response.
pub(super) fn text(text: impl Into<String>) -> Response {
    plain(text.into())
}

/// A JSON response.
pub(super) fn json(value: &impl serde::Serialize) -> Response {
    let bytes = serde_json::to_vec(value).expect("map keys are strings");
    with_content_type("application/json", full(bytes))
}

/// A response in the Prometheus text format.
pub(super) fn metrics(text: String) -> Response {
    with_content_type("text/plain; version=0.0.4; charset=utf-8", full(text))
}

/// Rejects any method but the allowed ones.
pub(super) fn require_method(method: &Method, allowed: &[Method]) -> Result<(), Reply> {
    match allowed.contains(method) {
        true => Ok(()),
        false => Err(Reply::new(
            StatusCode::METHOD_NOT_ALLOWED,
            "Method Not Allowed",
        )),
    }
}
