//! The parts of content negotiation that apply to every response: the encoding of errors, and indentation.

use http::header::{ACCEPT, USER_AGENT, X_CONTENT_TYPE_OPTIONS};
use http::request::Parts;
use http::{HeaderValue, Response};

use crate::chain::indent::indented;
use crate::chain::info::Info;
use crate::chain::media::{self, Encoding};
use crate::chain::query::Query;
use crate::chain::{joined, reply};
use crate::fault::{Result, Status};
use crate::serve::Body;

/// Read from a request before it is handled.
pub(super) struct Presentation {
    /// `None` if the client accepts only converted objects, such as tables. Errors are then indented JSON.
    error_encoding: Option<Encoding>,
    indents_errors: bool,
    indents_results: bool,
}

impl Presentation {
    pub(super) fn of(parts: &Parts, query: &Query, info: &Info, is_long_running: bool) -> Self {
        let accept = joined(&parts.headers, ACCEPT);
        let plain = media::negotiate(&accept, |_, target| target.is_none());
        let agent = parts
            .headers
            .get(USER_AGENT)
            .map_or(&[][..], |agent| agent.as_bytes());
        let is_pretty = match query.text("pretty") {
            "" => ["curl", "Wget", "Mozilla/5.0"]
                .iter()
                .any(|name| agent.starts_with(name.as_bytes())),
            text => gocompat::strconv::parse_bool(text.as_bytes()) == Ok(true),
        };
        let is_pretty = is_pretty || plain.as_ref().is_some_and(|choice| choice.is_pretty);
        Self {
            error_encoding: plain.map(|choice| choice.encoding),
            indents_errors: is_pretty,
            indents_results: is_pretty && !is_long_running && info.path.starts_with("/api"),
        }
    }

    pub(super) fn apply(&self, outcome: Result<Response<Body>>) -> Response<Body> {
        match outcome {
            Ok(response) if self.indents_results => indented(response),
            Ok(response) => response,
            Err(status) => self.error(&status),
        }
    }

    fn error(&self, status: &Status) -> Response<Body> {
        let mut response = reply::refusal(status, self.error_encoding.unwrap_or(Encoding::Json));
        // A denial by an authorizer repeats the request's path, which a browser must not take for HTML.
        if status.code == 403 && status.message.contains("forbidden: User ") {
            response
                .headers_mut()
                .insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
        }
        match self.indents_errors || self.error_encoding.is_none() {
            true => indented(response),
            false => response,
        }
    }
}
