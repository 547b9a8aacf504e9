//! Session affinity and canaries.

use std::time::Duration;

use http::HeaderName;
use regex::bytes::Regex;

use crate::reader::Reader;
use crate::value;

/// A cookie that keeps a client with one endpoint. The fields are those of `session-cookie-*`.
#[derive(Debug)]
#[non_exhaustive]
pub struct Affinity {
    /// The cookie's name.
    pub name: String,
    /// `None` for the path of the rule.
    pub path: Option<String>,
    /// The time until its `Expires`.
    pub expires: Option<Duration>,
    /// `Max-Age`, `Domain` and `SameSite`, each after a semicolon.
    pub attributes: String,
    /// It is `Secure` over HTTP too.
    pub is_secure: bool,
    /// It is replaced when its endpoint fails, and not only when that is gone.
    pub changes_on_failure: bool,
}

/// Which requests of another Ingress go to this one's backend.
#[derive(Debug)]
#[non_exhaustive]
pub struct Canary {
    /// `canary-by-header`.
    pub header: Option<(HeaderName, HeaderRule)>,
    /// `canary-by-cookie`.
    pub cookie: Option<String>,
    /// `canary-weight`.
    pub weight: u32,
    /// `canary-weight-total`, which is positive.
    pub total: u32,
    /// `affinity-canary-behavior`.
    pub is_sticky: bool,
}

/// The values of a header that select a canary.
#[derive(Debug)]
pub enum HeaderRule {
    /// `always` does, and `never` excludes it.
    AlwaysOrNever,
    /// `canary-by-header-value`.
    Value(String),
    /// `canary-by-header-pattern`.
    Pattern(Regex),
}

impl Affinity {
    pub(crate) fn read(reader: &mut Reader<'_>) -> Option<Self> {
        reader.word("affinity", "cookie")?;
        reader.word("affinity-mode", "persistent");
        let attributes = [
            reader
                .number("session-cookie-max-age")
                .map(|it| format!("; Max-Age={it}")),
            reader
                .token("session-cookie-domain")
                .map(|it| format!("; Domain={it}")),
            reader
                .word("session-cookie-samesite", "None, Lax or Strict")
                .map(|it| format!("; SameSite={it}")),
        ];
        Some(Self {
            name: reader
                .token("session-cookie-name")
                .unwrap_or_else(|| "INGRESSCOOKIE".to_owned()),
            path: reader.get("session-cookie-path", "a path", value::attribute),
            expires: reader.seconds("session-cookie-expires"),
            attributes: attributes.into_iter().flatten().collect(),
            is_secure: reader.is_true("session-cookie-secure"),
            changes_on_failure: reader.is_true("session-cookie-change-on-failure"),
        })
    }
}

impl Canary {
    pub(crate) fn read(reader: &mut Reader<'_>) -> Option<Self> {
        // With an invalid value it is still a canary, so that its rules cannot replace those of the main Ingress.
        if !reader.has("canary") || reader.boolean("canary") == Some(false) {
            return None;
        }
        let header = reader
            .get("canary-by-header", "a header name", value::header_name)
            .map(|name| {
                let exact = reader.get("canary-by-header-value", "text", |it| {
                    Some(HeaderRule::Value(it.to_owned()))
                });
                let pattern = || {
                    reader
                        .get(
                            "canary-by-header-pattern",
                            "a regular expression",
                            value::regex,
                        )
                        .map(HeaderRule::Pattern)
                };
                (
                    name,
                    exact.or_else(pattern).unwrap_or(HeaderRule::AlwaysOrNever),
                )
            });
        let total = reader.get("canary-weight-total", "a positive number", |text| {
            text.parse().ok().filter(|it| *it > 0)
        });
        Some(Self {
            header,
            cookie: reader.token("canary-by-cookie"),
            weight: reader.number("canary-weight").unwrap_or(0),
            total: total.unwrap_or(100),
            is_sticky: reader.word("affinity-canary-behavior", "sticky or legacy")
                != Some("legacy"),
        })
    }
}
