//! The protocol, timeouts and limits of requests to a backend.

use std::time::Duration;

use http::{HeaderName, HeaderValue, StatusCode};

use crate::reader::Reader;
use crate::snippet::Header;
use crate::template::Template;
use crate::value;

/// Annotations that are valid only with the value that describes what the gateway always does.
const FIXED: [(&str, &str); 5] = [
    ("connection-proxy-header", "keep-alive"),
    ("load-balance", "round_robin"),
    ("proxy-buffering", "off"),
    ("proxy-http-version", "1.1"),
    ("proxy-request-buffering", "off"),
];
const MAX_TRIES: u32 = 10;

/// How requests are sent to a backend.
#[derive(Debug)]
#[non_exhaustive]
pub struct Upstream {
    /// `backend-protocol` is `GRPC` or `GRPCS`.
    pub is_grpc: bool,
    /// `backend-protocol` is `HTTPS` or `GRPCS`.
    pub tls: Option<UpstreamTls>,
    /// `upstream-vhost`, if it has no variables.
    pub host: Option<HeaderValue>,
    /// `x-forwarded-prefix`, if it has no variables.
    pub prefix: Option<HeaderValue>,
    /// `upstream-vhost` and `x-forwarded-prefix`, with their variables.
    pub headers: Vec<Header>,
    /// `service-upstream`.
    pub uses_cluster_ip: bool,
    /// `upstream-hash-by`.
    pub hash_by: Option<Template>,
    /// `proxy-connect-timeout`.
    pub connect_timeout: Option<Duration>,
    /// `proxy-send-timeout`.
    pub send_timeout: Option<Duration>,
    /// `proxy-read-timeout`.
    pub read_timeout: Option<Duration>,
    /// `proxy-next-upstream` and `proxy-next-upstream-tries`.
    pub tries: Option<u32>,
    /// `proxy-body-size`.
    pub max_body: Option<u64>,
    /// `proxy-body-size` as it is written, where 0 lifts the limit of a `server-snippet`.
    pub body_size: Option<u64>,
    /// The Service of `default-backend`.
    pub default_backend: Option<String>,
    /// `custom-http-errors`.
    pub intercepted: Vec<StatusCode>,
}

/// TLS to a backend.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct UpstreamTls {
    /// `proxy-ssl-secret`.
    pub secret: Option<String>,
    /// `proxy-ssl-verify`.
    pub verifies: bool,
    /// `proxy-ssl-verify-depth`.
    pub depth: Option<u32>,
    /// `proxy-ssl-name`.
    pub name: Option<String>,
    /// `proxy-ssl-server-name`.
    pub sends_name: Option<bool>,
}

impl Upstream {
    pub(crate) fn read(reader: &mut Reader<'_>) -> Self {
        for (name, word) in FIXED {
            reader.word(name, word);
        }
        reader.get("proxy-buffer-size", "at most 64k", |it| {
            value::size(it).filter(|it| *it <= 64 << 10)
        });
        let protocol = reader.word("backend-protocol", "HTTP, HTTPS, GRPC or GRPCS");
        let tries = reader.get(
            "proxy-next-upstream-tries",
            "a number from 1 to 10",
            |text| text.parse().ok().filter(|it| (1..=MAX_TRIES).contains(it)),
        );
        let is_once = reader.word("proxy-next-upstream", "off or error timeout") == Some("off");
        let default_backend = reader.reference("default-backend");
        let error = |it: &str| it.parse().ok().filter(|it: &StatusCode| it.as_u16() >= 300);
        let intercepted = reader.get(
            "custom-http-errors",
            "a list of status codes, together with default-backend",
            |it| value::list(it, error).filter(|_| default_backend.is_some()),
        );
        let host = header(reader, "upstream-vhost", "host");
        let prefix = header(reader, "x-forwarded-prefix", "x-forwarded-prefix");
        let body_size = reader.get(
            "proxy-body-size",
            "a size such as 512k, 8m or 1g",
            value::size,
        );
        Self {
            is_grpc: matches!(protocol, Some("GRPC" | "GRPCS")),
            tls: matches!(protocol, Some("HTTPS" | "GRPCS")).then(|| UpstreamTls::read(reader)),
            host: host.as_ref().and_then(literal),
            prefix: prefix.as_ref().and_then(literal),
            headers: host.into_iter().chain(prefix).collect(),
            uses_cluster_ip: reader.is_true("service-upstream"),
            hash_by: reader.template("upstream-hash-by"),
            connect_timeout: reader.seconds("proxy-connect-timeout"),
            send_timeout: reader.seconds("proxy-send-timeout"),
            read_timeout: reader.seconds("proxy-read-timeout"),
            tries: is_once.then_some(1).or(tries),
            max_body: body_size.filter(|it| *it > 0),
            body_size,
            default_backend,
            intercepted: intercepted.unwrap_or_default(),
        }
    }
}

impl UpstreamTls {
    fn read(reader: &mut Reader<'_>) -> Self {
        Self {
            secret: reader.reference("proxy-ssl-secret"),
            verifies: reader.word("proxy-ssl-verify", "on or off") == Some("on"),
            depth: reader.number("proxy-ssl-verify-depth"),
            name: reader.token("proxy-ssl-name"),
            sends_name: reader
                .word("proxy-ssl-server-name", "on or off")
                .map(|it| it == "on"),
        }
    }
}

fn header(reader: &mut Reader<'_>, annotation: &str, name: &'static str) -> Option<Header> {
    Some(Header {
        name: HeaderName::from_static(name),
        value: reader.template(annotation)?,
    })
}

fn literal(header: &Header) -> Option<HeaderValue> {
    let text = header.value.as_str();
    value::header(text).filter(|_| !text.contains('$'))
}
