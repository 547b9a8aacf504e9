//! CORS, and other changes to the headers of responses.

use http::header::{
    ACCESS_CONTROL_ALLOW_CREDENTIALS, ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS,
    ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE,
};
use http::{HeaderName, HeaderValue};

use crate::reader::Reader;
use crate::value;

const METHODS: &str = "GET, PUT, POST, DELETE, PATCH, OPTIONS";
const HEADERS: &str = "DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-Since,Cache-Control,Content-Type,Range,Authorization";
const MAX_AGE: u32 = 1_728_000;

/// Changes to responses. Each pair is a text and its replacement.
#[derive(Debug)]
#[non_exhaustive]
pub struct ResponseChanges {
    /// `enable-cors`.
    pub cors: Option<Cors>,
    /// The ConfigMap of `custom-headers`.
    pub headers: Option<String>,
    /// `proxy-redirect-from` and `proxy-redirect-to`.
    pub location: Option<(String, String)>,
    /// `proxy-cookie-domain`.
    pub cookie_domain: Option<(String, String)>,
    /// `proxy-cookie-path`.
    pub cookie_path: Option<(String, String)>,
}

/// Cross-origin resource sharing.
#[derive(Debug)]
pub struct Cors {
    /// The response headers for an allowed origin, apart from `Access-Control-Allow-Origin`.
    pub headers: Vec<(HeaderName, HeaderValue)>,
    /// In lower case.
    origins: Vec<String>,
}

impl ResponseChanges {
    pub(crate) fn read(reader: &mut Reader<'_>) -> Self {
        let literal = |it: &str| value::attribute(it).filter(|it| !it.starts_with('~'));
        let [from, to] = ["proxy-redirect-from", "proxy-redirect-to"].map(|name| {
            let text = reader.get(
                name,
                "text without variables or regular expressions",
                literal,
            );
            text.filter(|it| it != "off" && it != "default")
        });
        let [cookie_domain, cookie_path] =
            ["proxy-cookie-domain", "proxy-cookie-path"].map(|name| {
                reader.get(
                    name,
                    "off, or two words without variables or regular expressions",
                    |text| match text.split_once(' ') {
                        Some((from, to)) => Some(Some((literal(from)?, literal(to.trim())?))),
                        None => (text == "off").then_some(None),
                    },
                )?
            });
        Self {
            cors: reader.is_true("enable-cors").then(|| Cors::read(reader)),
            headers: reader.reference("custom-headers"),
            location: from.zip(to),
            cookie_domain,
            cookie_path,
        }
    }
}

impl Cors {
    /// The `Access-Control-Allow-Origin` for a request's `Origin`, if that is allowed.
    #[must_use]
    pub fn allow(&self, origin: Option<&HeaderValue>) -> Option<HeaderValue> {
        if self.origins.iter().any(|it| it == "*") {
            return Some(HeaderValue::from_static("*"));
        }
        let text = origin?.to_str().ok()?.to_ascii_lowercase();
        let is_label = |it: &str| {
            !it.is_empty()
                && it
                    .bytes()
                    .all(|it| it.is_ascii_alphanumeric() || it == b'-')
        };
        let matches = |pattern: &String| match pattern.split_once('*') {
            Some((before, after)) => text
                .strip_prefix(before)
                .and_then(|it| it.strip_suffix(after))
                .is_some_and(is_label),
            None => *pattern == text,
        };
        origin.filter(|_| self.origins.iter().any(matches)).cloned()
    }

    fn read(reader: &mut Reader<'_>) -> Self {
        // An invalid list must not widen to the default, and its valid items still count.
        let mut origins = vec!["*".to_owned()];
        reader.get(
            "cors-allow-origin",
            "* or a list of origins such as https://*.example.com:8443",
            |text| {
                origins = value::items(text).filter_map(origin).collect();
                value::list(text, origin)
            },
        );
        let credentials = reader
            .boolean("cors-allow-credentials")
            .unwrap_or(!reader.has("cors-allow-credentials"));
        let fixed = HeaderValue::from_static;
        let headers = [
            (
                ACCESS_CONTROL_ALLOW_CREDENTIALS,
                credentials.then(|| fixed("true")),
            ),
            (
                ACCESS_CONTROL_ALLOW_METHODS,
                reader.header("cors-allow-methods").or(Some(fixed(METHODS))),
            ),
            (
                ACCESS_CONTROL_ALLOW_HEADERS,
                reader.header("cors-allow-headers").or(Some(fixed(HEADERS))),
            ),
            (
                ACCESS_CONTROL_EXPOSE_HEADERS,
                reader.header("cors-expose-headers"),
            ),
            (
                ACCESS_CONTROL_MAX_AGE,
                Some(reader.number("cors-max-age").unwrap_or(MAX_AGE).into()),
            ),
        ];
        let headers = headers
            .into_iter()
            .filter_map(|(name, value)| Some((name, value?)));
        Self {
            headers: headers.collect(),
            origins,
        }
    }
}

fn origin(text: &str) -> Option<String> {
    if text != "*" && text != "null" {
        let (scheme, host) = text.split_once("://")?;
        value::token(scheme)?;
        value::token(&host.strip_prefix("*.").unwrap_or(host).replacen(':', "", 1))?;
    }
    Some(text.to_ascii_lowercase())
}
