//! The syntax of values. Each function returns `None` for an invalid one.

use std::net::IpAddr;
use std::time::Duration;

use http::{HeaderName, HeaderValue};
use ipnet::IpNet;
use regex::bytes::{Regex, RegexBuilder};

use crate::template::{MAX_TEXT, Template};

const MAX_REGEX_SIZE: usize = 256 << 10;

/// A boolean in one of Go's spellings.
#[must_use]
pub fn boolean(text: &str) -> Option<bool> {
    match text {
        "true" | "True" | "TRUE" | "t" | "T" | "1" => Some(true),
        "false" | "False" | "FALSE" | "f" | "F" | "0" => Some(false),
        _ => None,
    }
}

/// A CIDR, or a single address.
#[must_use]
pub fn network(text: &str) -> Option<IpNet> {
    let address = || {
        text.parse::<IpAddr>()
            .ok()
            .map(|it| it.to_canonical().into())
    };
    text.parse().ok().or_else(address)
}

/// The items of a comma-separated list.
pub fn items(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').map(str::trim).filter(|it| !it.is_empty())
}

/// The name of a header that does not delimit messages. Changing one that does could smuggle a request into a shared
/// connection.
#[must_use]
pub fn header_name(text: &str) -> Option<HeaderName> {
    let framing = [
        "connection",
        "content-length",
        "transfer-encoding",
        "upgrade",
    ];
    text.parse()
        .ok()
        .filter(|it: &HeaderName| !framing.contains(&it.as_str()))
}

/// A name that needs no quoting in a URL, a cookie or a shell.
#[must_use]
pub fn token(text: &str) -> Option<String> {
    let is_plain = text
        .bytes()
        .all(|it| it.is_ascii_alphanumeric() || b".-_".contains(&it));
    (is_plain && (1..=253).contains(&text.len())).then(|| text.to_owned())
}

/// At least one item, and all valid.
pub(crate) fn list<T>(text: &str, item: impl Fn(&str) -> Option<T>) -> Option<Vec<T>> {
    let all: Option<Vec<T>> = items(text).map(item).collect();
    all.filter(|it| !it.is_empty())
}

pub(crate) fn header(text: &str) -> Option<HeaderValue> {
    text.parse().ok().filter(|_| text.len() <= MAX_TEXT)
}

/// Joins the lines of a value with spaces.
pub(crate) fn one_line(text: &str) -> String {
    let lines: Vec<&str> = text.trim().lines().map(str::trim).collect();
    lines.join(" ")
}

/// A positive number of seconds, or of one of nginx's units.
pub(crate) fn time(text: &str) -> Option<Duration> {
    let digits = text.trim_end_matches(char::is_alphabetic);
    let milliseconds = match &text[digits.len()..] {
        "ms" => 1,
        "" | "s" => 1000,
        "m" => 60_000,
        "h" => 3_600_000,
        "d" => 86_400_000,
        _ => return None,
    };
    let count: u32 = digits.parse().ok().filter(|it| *it > 0)?;
    Duration::from_millis(milliseconds).checked_mul(count)
}

/// Validates the value of a cookie attribute.
pub(crate) fn attribute(text: &str) -> Option<String> {
    let is_plain = text
        .bytes()
        .all(|it| it.is_ascii_graphic() && !b";$".contains(&it));
    (is_plain && text.len() <= MAX_TEXT).then(|| text.to_owned())
}

/// Bytes, with an optional `k`, `m` or `g`.
pub(crate) fn size(text: &str) -> Option<u64> {
    let digits = text.trim_end_matches(char::is_alphabetic);
    let shift = match &text[digits.len()..] {
        "" => 0,
        "k" | "K" => 10,
        "m" | "M" => 20,
        "g" | "G" => 30,
        _ => return None,
    };
    digits.parse::<u64>().ok()?.checked_mul(1 << shift)
}

pub(crate) fn regex(text: &str) -> Option<Regex> {
    let mut builder = RegexBuilder::new(Some(text).filter(|it| it.len() <= MAX_TEXT)?);
    builder
        .size_limit(MAX_REGEX_SIZE)
        .dfa_size_limit(MAX_REGEX_SIZE)
        .unicode(false)
        .build()
        .ok()
}

pub(crate) fn is_url(text: &str) -> bool {
    ["http://", "https://", "$scheme://"]
        .iter()
        .any(|it| text.starts_with(it))
}

pub(crate) fn location(text: &str) -> Option<Template> {
    Template::parse(text).filter(|_| (is_url(text) || text.starts_with('/')) && !text.contains(' '))
}
