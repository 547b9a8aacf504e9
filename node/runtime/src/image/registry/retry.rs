//! Retries of registry requests: which failures are transient, and the bounded backoff between attempts.

#[cfg(test)]
mod tests;

use std::time::Duration;

use hyper_util::client::proxy::matcher::Matcher;
use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimeParser;
use reqwest::header::RETRY_AFTER;
use reqwest::{Method, Response, StatusCode};
use rustls::{CertificateError, InvalidMessage};

use super::body;
use crate::image::Error;

/// Retries after the first attempt.
const MAX_RETRIES: u32 = 5;
/// The delay before the first retry, which doubles with each.
const FIRST_DELAY: Duration = Duration::from_millis(250);
/// The sum of all delays. A longer `Retry-After` fails the pull immediately, and the kubelet backs off.
const MAX_TOTAL_DELAY: Duration = Duration::from_secs(60);
/// The bytes of an error response that are read.
const MAX_ERROR_BODY: usize = 64 << 10;
/// The characters of a registry's message that reach an Event.
const MAX_MESSAGE: usize = 512;

/// A failed request.
#[derive(Debug)]
pub(crate) struct Failure {
    pub(crate) error: Error,
    pub(super) cause: Cause,
    /// The least delay before a retry; `None` if retrying is pointless.
    pub(super) retry: Option<Duration>,
}

/// How far a request got. Of several endpoints' failures the greatest is reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Cause {
    Network,
    /// Also what a TLS server responds to plain HTTP with.
    BadRequest,
    Certificate,
    NotFound,
    Rejected,
    Forbidden,
    /// Also any failure of the token service.
    Unauthorized,
    /// The content arrived, but has another digest or cannot be unpacked.
    Content,
    /// This machine's disk failed, so no other endpoint can help.
    Local,
}

/// The delays between the attempts of one request.
#[derive(Debug, Default)]
pub(super) struct Backoff {
    retries: u32,
    total: Duration,
}

impl Failure {
    /// Whether other credentials, or none, might succeed.
    pub(crate) fn is_denied(&self) -> bool {
        matches!(self.cause, Cause::Forbidden | Cause::Unauthorized)
    }

    /// Replaces the error, to add context.
    pub(super) fn map(self, wrap: impl FnOnce(Error) -> Error) -> Self {
        Self {
            error: wrap(self.error),
            ..self
        }
    }

    /// A request without a complete response. A broken connection is transient. One that cannot be made or that timed
    /// out is not: a pull without a network should fail quickly.
    pub(super) fn network(error: reqwest::Error) -> Self {
        let mut is_transient = !(error.is_connect()
            || error.is_timeout()
            || error.is_redirect()
            || error.is_builder());
        let url = error.url().map(|url| format!("{}: ", display_url(url)));
        let hint = hint(&error);
        let error = error.without_url();
        let mut text = error.to_string();
        let mut source = std::error::Error::source(&error);
        while let Some(cause) = source {
            text = format!("{text}: {cause}");
            // The server does not speak HTTP.
            is_transient &= !cause.downcast_ref().is_some_and(hyper::Error::is_parse);
            source = cause.source();
        }
        if let Some(hint) = hint {
            text = format!("{text}; {hint}");
        }
        let url = url.unwrap_or_default();
        Self {
            error: Error::Silent(format!("failed to do request: {url}{text}")),
            cause: match tls_error(&error) {
                Some(rustls::Error::InvalidCertificate(_)) => Cause::Certificate,
                _ => Cause::Network,
            },
            retry: is_transient.then_some(Duration::ZERO),
        }
    }

    /// An unexpected response, with the message in the registry's error format.
    pub(super) async fn status(method: &Method, response: Response) -> Self {
        let (status, url) = (response.status(), display_url(response.url()));
        match status {
            StatusCode::NOT_FOUND => return Error::Missing(url).into(),
            StatusCode::UNAUTHORIZED => return Error::Denied.into(),
            _ => {}
        }
        let retry_after = response.headers().get(RETRY_AFTER);
        let retry_after =
            retry_after.and_then(|value| parse_retry_after(value.to_str().ok()?, Timestamp::now()));
        let mut text = format!("unexpected status from {method} request to {url}: {status}");
        let bytes = body::read(response, MAX_ERROR_BODY).await;
        let body: serde_json::Value =
            serde_json::from_slice(&bytes.unwrap_or_default()).unwrap_or_default();
        if let Some(message) = body["errors"][0]["message"].as_str() {
            text.push_str(": ");
            text.extend(
                message
                    .chars()
                    .filter(|c| !c.is_control())
                    .take(MAX_MESSAGE),
            );
        }
        if !is_transient(status) {
            return Self {
                error: Error::Registry(text),
                cause: match status {
                    StatusCode::BAD_REQUEST => Cause::BadRequest,
                    StatusCode::FORBIDDEN => Cause::Forbidden,
                    _ => Cause::Rejected,
                },
                retry: None,
            };
        }
        if let Some(delay) = retry_after {
            text = format!("{text} (retry after {}s)", delay.as_secs());
        }
        Self {
            error: Error::Silent(text),
            cause: Cause::Rejected,
            retry: Some(retry_after.unwrap_or_default()),
        }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        let cause = match error {
            Error::Silent(_) => Cause::Network,
            Error::Missing(_) => Cause::NotFound,
            Error::Denied => Cause::Unauthorized,
            Error::Io { .. } => Cause::Local,
            _ if error.is_disk_full() => Cause::Local,
            Error::Digest { .. } | Error::Layer { .. } => Cause::Content,
            _ => Cause::Rejected,
        };
        Self {
            error,
            cause,
            retry: None,
        }
    }
}

impl Backoff {
    /// Sleeps before the next attempt, for `minimum` or longer. Returns false at once if there is none.
    pub(super) async fn wait(&mut self, minimum: Option<Duration>) -> bool {
        // Jitter keeps the nodes of a cluster from retrying in step.
        let Some(delay) = minimum.and_then(|minimum| self.next(minimum, rand::random())) else {
            return false;
        };
        tokio::time::sleep(delay).await;
        true
    }

    /// `jitter`, from 0 to 1, adds up to a quarter.
    fn next(&mut self, minimum: Duration, jitter: f64) -> Option<Duration> {
        let own = (FIRST_DELAY * (1 << self.retries)).mul_f64(1.0 + jitter / 4.0);
        let delay = own.max(minimum);
        let total = self.total.saturating_add(delay);
        if self.retries == MAX_RETRIES || total > MAX_TOTAL_DELAY {
            return None;
        }
        (self.retries, self.total) = (self.retries + 1, total);
        Some(delay)
    }
}

/// What to change so that a request gets through.
fn hint(error: &reqwest::Error) -> Option<String> {
    let url = error.url()?;
    let host = url.authority().rsplit('@').next()?;
    match tls_error(error) {
        Some(rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer)) => Some(format!(
            "put the registry's CA into {host}/ca.crt in /etc/containerd/certs.d, or in --registry-config-dir"
        )),
        Some(rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType)) => Some(format!(
            "http: server gave HTTP response to HTTPS client; to allow plain HTTP, write server = \"http://{host}\" \
                 into {host}/hosts.toml in /etc/containerd/certs.d, or in --registry-config-dir"
        )),
        None if error.is_connect() => {
            // This URI has no login in it.
            let proxy = Matcher::from_env().intercept(&url.as_str().parse().ok()?)?;
            Some(format!(
                "check the proxy {}, or add the registry to NO_PROXY",
                proxy.uri().authority()?
            ))
        }
        _ => None,
    }
}

/// The failure of TLS among an error's causes.
pub(super) fn tls_error<'a>(
    error: &'a (dyn std::error::Error + 'static),
) -> Option<&'a rustls::Error> {
    if let Some(cause) = error.downcast_ref() {
        return Some(cause);
    }
    // The `source` of an I/O error skips the error that it wraps.
    match error.downcast_ref::<std::io::Error>() {
        Some(error) => tls_error(error.get_ref()?),
        None => tls_error(error.source()?),
    }
}

fn is_transient(status: StatusCode) -> bool {
    match status {
        StatusCode::REQUEST_TIMEOUT | StatusCode::TOO_MANY_REQUESTS => true,
        StatusCode::NOT_IMPLEMENTED | StatusCode::HTTP_VERSION_NOT_SUPPORTED => false,
        _ => status.is_server_error(),
    }
}

/// Parses seconds or an HTTP date.
fn parse_retry_after(value: &str, now: Timestamp) -> Option<Duration> {
    if let Ok(seconds) = value.trim().parse() {
        return Some(Duration::from_secs(seconds));
    }
    let date = DateTimeParser::new().parse_timestamp(value).ok()?;
    Some(date.duration_since(now).try_into().unwrap_or_default())
}

/// A URL for messages. The query of a redirect's target is a signature that grants access.
pub(super) fn display_url(url: &reqwest::Url) -> String {
    let text = format!("{}{}", url.origin().ascii_serialization(), url.path());
    text.chars().take(MAX_MESSAGE).collect()
}
