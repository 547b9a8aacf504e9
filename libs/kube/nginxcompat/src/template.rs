//! Text with nginx's variables. A value is inserted once and never read as a template itself.

use std::borrow::Cow;

use http::request::Parts;
use http::{HeaderMap, HeaderName, HeaderValue, Uri};
use percent_encoding::{AsciiSet, CONTROLS, NON_ALPHANUMERIC, percent_encode};
use regex::bytes::Captures;

/// The maximum number of bytes of a value that becomes part of a message or a regular expression.
pub(crate) const MAX_TEXT: usize = 4096;

/// Each may expand to the size of a request's header.
const MAX_VARIABLES: usize = 16;
/// The characters that are percent-encoded in a URL.
const URL: &AsciiSet = &CONTROLS
    .add(b' ')
    .add(b'"')
    .add(b'<')
    .add(b'>')
    .add(b'\\')
    .add(b'`');
/// For decoded text in a path.
const PATH: &AsciiSet = &URL
    .add(b'%')
    .add(b'?')
    .add(b'#')
    .add(b'^')
    .add(b'{')
    .add(b'|')
    .add(b'}');
/// For decoded text in a query.
const QUERY: &AsciiSet = &PATH.add(b'&').add(b'+').add(b';');
const COMPONENT: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');
/// For a client's text, which may be a host with a port, or encoded already.
const FOREIGN: &AsciiSet = &COMPONENT.remove(b':').remove(b'%');

/// A parsed template.
#[derive(Clone, Debug)]
pub struct Template {
    text: String,
    pieces: Vec<Piece>,
}

/// The variables that a request does not show. Templates find them among its extensions.
#[derive(Clone, Debug, Default)]
pub struct Variables {
    /// `$request_uri`, which no rewrite changes.
    pub target: Uri,
    /// `$request_id`.
    pub request_id: String,
    /// `$namespace`.
    pub namespace: String,
    /// `$ingress_name`.
    pub ingress_name: String,
    /// `$service_name`.
    pub service_name: String,
    /// `$service_port`.
    pub service_port: String,
    /// `$location_path`.
    pub location_path: String,
}

#[derive(Clone, Debug)]
enum Piece {
    Text(String),
    Capture(usize),
    /// A header that the proxy has checked or set.
    Own(&'static str),
    Variable(fn(&Variables) -> &str),
    Host,
    Port,
    Method,
    Target,
    EscapedTarget,
    Path,
    Query,
    QuestionMark,
    Header(HeaderName),
    Cookie(String),
    Parameter(String),
}

impl Template {
    /// `None` if it has a control character or an unknown variable, or is too long.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        Self::parse_lines(text).filter(|_| !text.contains(char::is_control))
    }

    /// For a body, which may have control characters.
    pub(crate) fn parse_lines(text: &str) -> Option<Self> {
        if text.len() > MAX_TEXT || text.matches('$').count() > MAX_VARIABLES {
            return None;
        }
        let mut parts = text.split('$');
        let mut pieces = vec![Piece::Text(parts.next()?.to_owned())];
        for part in parts {
            let (name, rest) = match part.as_bytes().first()? {
                b'{' => part[1..].split_once('}')?,
                b'1'..=b'9' => part.split_at(1),
                _ => {
                    let end = part.find(|it: char| !it.is_ascii_alphanumeric() && it != '_');
                    part.split_at(end.unwrap_or(part.len()))
                }
            };
            pieces.extend([Piece::variable(name)?, Piece::Text(rest.to_owned())]);
        }
        Some(Self {
            text: text.to_owned(),
            pieces,
        })
    }

    /// The text that it was parsed from.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Whether it has one of `$1` to `$9`.
    pub(crate) fn has_captures(&self) -> bool {
        self.pieces.iter().any(|it| matches!(it, Piece::Capture(_)))
    }

    /// Expands it for a request whose `Host`, `X-Forwarded-For` and `X-Forwarded-Proto` are the proxy's own.
    #[must_use]
    pub fn text(&self, request: &Parts) -> Vec<u8> {
        self.text_with(request, None)
    }

    /// The same with the `captures` of a decoded path. They are encoded again, since they may have line breaks.
    #[must_use]
    pub fn text_with(&self, request: &Parts, captures: Option<&Captures<'_>>) -> Vec<u8> {
        let mut text = Vec::new();
        for piece in &self.pieces {
            let value = piece.value(request, captures).unwrap_or_default();
            if let Piece::Capture(_) = piece {
                text.extend(percent_encode(&value, PATH).flat_map(str::bytes));
            } else {
                text.extend_from_slice(&value);
            }
        }
        text
    }

    /// Expands it to a URL or a part of one. `captures` are those of a decoded path.
    #[must_use]
    pub fn url(&self, request: &Parts, captures: Option<&Captures<'_>>) -> String {
        let mut url = String::new();
        for piece in &self.pieces {
            let escaped = match piece {
                Piece::Capture(_) if url.contains('?') => QUERY,
                Piece::Capture(_) => PATH,
                Piece::Header(_) | Piece::Cookie(_) | Piece::Parameter(_) | Piece::Method => {
                    FOREIGN
                }
                _ => URL,
            };
            url.extend(percent_encode(
                &piece.value(request, captures).unwrap_or_default(),
                escaped,
            ));
        }
        url
    }
}

/// The values of a request's cookies with this name.
pub fn cookies<'a>(headers: &'a HeaderMap, name: &'a str) -> impl Iterator<Item = &'a [u8]> {
    let lines = headers.get_all(http::header::COOKIE).into_iter();
    let pairs = lines.flat_map(|it| it.as_bytes().split(|byte| *byte == b';'));
    pairs.filter_map(move |it| {
        it.trim_ascii()
            .strip_prefix(name.as_bytes())?
            .strip_prefix(b"=")
    })
}

impl Piece {
    fn variable(name: &str) -> Option<Self> {
        Some(match name {
            "scheme" | "pass_access_scheme" => Self::Own("x-forwarded-proto"),
            "remote_addr" | "binary_remote_addr" | "proxy_add_x_forwarded_for" => {
                Self::Own("x-forwarded-for")
            }
            "http_host" | "best_http_host" => Self::Own("host"),
            "ssl_client_verify" => Self::Own("ssl-client-verify"),
            "ssl_client_s_dn" => Self::Own("ssl-client-subject-dn"),
            "ssl_client_i_dn" => Self::Own("ssl-client-issuer-dn"),
            "ssl_client_escaped_cert" => Self::Own("ssl-client-cert"),
            "req_id" | "request_id" => Self::Variable(|it| &it.request_id),
            "namespace" => Self::Variable(|it| &it.namespace),
            "ingress_name" => Self::Variable(|it| &it.ingress_name),
            "service_name" => Self::Variable(|it| &it.service_name),
            "service_port" => Self::Variable(|it| &it.service_port),
            "location_path" => Self::Variable(|it| &it.location_path),
            "host" | "server_name" => Self::Host,
            "server_port" | "pass_port" | "pass_server_port" => Self::Port,
            "request_method" => Self::Method,
            "request_uri" => Self::Target,
            "escaped_request_uri" => Self::EscapedTarget,
            "uri" => Self::Path,
            "args" | "query_string" => Self::Query,
            "is_args" => Self::QuestionMark,
            _ => match name.split_once('_') {
                Some(("http", name)) => Self::Header(name.replace('_', "-").parse().ok()?),
                Some(("cookie", name)) => Self::Cookie(name.to_owned()),
                Some(("arg", name)) => Self::Parameter(format!("{name}=")),
                _ => Self::Capture(name.parse::<u8>().ok()?.into()),
            },
        })
    }

    fn value<'a>(
        &'a self,
        request: &'a Parts,
        captures: Option<&Captures<'a>>,
    ) -> Option<Cow<'a, [u8]>> {
        let (uri, headers) = (&request.uri, &request.headers);
        let variables = request.extensions.get::<Variables>();
        let target = variables.map_or(uri, |it| &it.target).path_and_query();
        Some(Cow::Borrowed(match self {
            Self::Variable(field) => field(variables?).as_bytes(),
            Self::Port if headers.get("x-forwarded-proto")? == "https" => b"443",
            Self::Port => b"80",
            Self::Text(text) => text.as_bytes(),
            Self::Capture(index) => captures?.get(*index)?.as_bytes(),
            Self::Own(name) => headers.get(*name).map(HeaderValue::as_bytes)?,
            Self::Header(name) => headers.get(name).map(HeaderValue::as_bytes)?,
            Self::Host => {
                let host = headers.get("host")?.to_str().ok()?;
                let name = host
                    .rsplit_once(':')
                    .filter(|it| !it.1.contains(']'))
                    .map_or(host, |it| it.0);
                return Some(
                    name.trim_end_matches('.')
                        .as_bytes()
                        .to_ascii_lowercase()
                        .into(),
                );
            }
            Self::Method => request.method.as_str().as_bytes(),
            Self::Target => target?.as_str().as_bytes(),
            Self::EscapedTarget => {
                let target = target?.as_str().as_bytes();
                return Some(
                    percent_encode(target, COMPONENT)
                        .to_string()
                        .into_bytes()
                        .into(),
                );
            }
            Self::Path => uri.path().as_bytes(),
            Self::Query => uri.query()?.as_bytes(),
            Self::QuestionMark => uri.query().map(|_| &b"?"[..])?,
            Self::Cookie(name) => cookies(headers, name).next()?,
            Self::Parameter(prefix) => uri
                .query()?
                .split('&')
                .find_map(|it| it.strip_prefix(prefix.as_str()))?
                .as_bytes(),
        }))
    }
}
