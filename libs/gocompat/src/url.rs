//! URLs as Go's `net/url` reads and escapes them. The `url` crate follows WHATWG, which accepts and normalizes other
//! inputs.
//!
//! Go's releases differ in the hosts that they accept, so [`split`] leaves the parts as written and its caller checks them.

#[cfg(test)]
mod tests;

use percent_encoding::{percent_decode, percent_encode_byte};

use crate::quote::quote;

/// Besides letters and digits, what is not escaped in a path.
pub const PATH: &[u8] = b"-_.~$&+,/:;=@";
/// Besides letters and digits, what a host may contain unescaped.
const HOST: &[u8] = b"-_.~!$&'()*+,;=:[]<>\"";

/// A text that is no URL.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("parse {}: {problem}", quote(.text))]
pub struct Error {
    text: String,
    problem: Problem,
}

/// What is wrong with a URL or a part of it, in Go's words.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "each variant has its message")]
pub enum Problem {
    #[error("net/url: invalid control character in URL")]
    ControlCharacter,
    #[error("empty url")]
    Empty,
    #[error("missing protocol scheme")]
    MissingScheme,
    #[error("first path segment in URL cannot contain colon")]
    ColonInFirstSegment,
    #[error("invalid URI for request")]
    Relative,
    #[error("net/url: invalid userinfo")]
    User,
    #[error("missing ']' in host")]
    MissingBracket,
    #[error("invalid IP-literal")]
    Brackets,
    #[error("invalid host: {0}")]
    Address(String),
    #[error("invalid character {} in host name", quote(.0))]
    HostCharacter([u8; 1]),
    #[error("invalid port {} after host", quote(.0))]
    Port(String),
    #[error("invalid URL escape {}", quote(.0))]
    Escape(Vec<u8>),
}

impl Problem {
    /// Names the URL that has the problem.
    #[must_use]
    pub fn of(self, text: &str) -> Error {
        Error {
            text: text.to_owned(),
            problem: self,
        }
    }
}

/// Where a URL stands.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Form {
    /// Anywhere (`url.Parse`). It may be relative, and its fragment is dropped.
    Reference,
    /// In an HTTP request (`url.ParseRequestURI`). It is absolute, and `#` has no special meaning.
    Request,
}

/// The parts of `scheme://user@host/path?query`, as written.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Parts<'a> {
    /// Empty in a relative URL.
    pub scheme: &'a str,
    /// The name, and the password after a colon.
    pub user: Option<&'a str>,
    /// With its brackets and port.
    pub host: &'a str,
    /// Still escaped.
    pub path: &'a str,
    /// Whether no slash follows the scheme, as in `mailto:a`. Go takes `path` as it is then.
    pub is_opaque: bool,
    /// What follows the first `?`.
    pub query: Option<&'a str>,
}

/// Splits a URL.
///
/// # Errors
/// It has a control character, or begins as no URL of this form may.
pub fn split(text: &str, form: Form) -> Result<Parts<'_>, Problem> {
    let is_request = form == Form::Request;
    let text = match text {
        _ if text.bytes().any(|byte| byte.is_ascii_control()) => Err(Problem::ControlCharacter),
        _ if text.starts_with(':') => Err(Problem::MissingScheme),
        "" if is_request => Err(Problem::Empty),
        _ if is_request => Ok(text),
        _ => Ok(text.split('#').next().unwrap_or_default()),
    }?;
    let is_scheme =
        |it: &str| it.starts_with(|c: char| c.is_ascii_alphabetic()) && has_only(it, b"+-.");
    let absolute = text.split_once(':').filter(|(scheme, _)| is_scheme(scheme));
    let (scheme, rest) = absolute.unwrap_or(("", text));
    let (path, query) = match rest.split_once('?') {
        Some((path, query)) => (path, Some(query)),
        None => (rest, None),
    };
    let mut parts = Parts {
        scheme,
        path,
        query,
        ..Parts::default()
    };
    let may_have_host = !scheme.is_empty() || (!is_request && !path.starts_with("///"));
    match path.strip_prefix("//") {
        Some(rest) if may_have_host => {
            (parts.host, parts.path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
            if let Some((user, host)) = parts.host.rsplit_once('@') {
                parts.user = Some(user);
                parts.host = host;
            }
        }
        _ if path.starts_with('/') || text == "*" => {}
        _ if !scheme.is_empty() => parts.is_opaque = true,
        _ if is_request => return Err(Problem::Relative),
        _ if path.split('/').next().is_some_and(|it| it.contains(':')) => {
            return Err(Problem::ColonInFirstSegment);
        }
        _ => {}
    }
    Ok(parts)
}

/// Checks a host and its port leniently: any name may stand in brackets, and `%` may begin a zone. Peer URLs that were
/// stored once must stay readable.
///
/// # Errors
/// A bracket is missing, or the port or a character is invalid.
pub fn check_host(host: &str) -> Result<(), Problem> {
    check_port(match host.strip_prefix('[') {
        Some(rest) => rest.split_once(']').ok_or(Problem::MissingBracket)?.1,
        None => &host[host.rfind(':').unwrap_or(host.len())..],
    })?;
    host.split('%').try_for_each(check_host_characters)
}

/// Checks what follows a host's name.
///
/// # Errors
/// It is neither empty nor a colon with digits.
pub fn check_port(port: &str) -> Result<(), Problem> {
    match port.strip_prefix(':') {
        Some(digits) if is_digits(digits) => Ok(()),
        None if port.is_empty() => Ok(()),
        _ => Err(Problem::Port(port.to_owned())),
    }
}

/// Checks the characters of a host, in which only `%` itself and bytes beyond ASCII may be escaped.
///
/// # Errors
/// The first character or escape that is invalid.
pub fn check_host_characters(host: &str) -> Result<(), Problem> {
    for (at, byte) in host.bytes().enumerate() {
        if byte == b'%' {
            let escape = escape_at(host.as_bytes(), at)?;
            if escape[1] < b'8' && escape != b"%25" {
                return Err(Problem::Escape(escape.to_vec()));
            }
        } else if byte.is_ascii() && !is_plain(byte, HOST) {
            return Err(Problem::HostCharacter([byte]));
        }
    }
    Ok(())
}

/// `Hostname` and `Port`: the host without brackets, and the port, which is empty if there is none.
#[must_use]
pub fn hostname_and_port(host: &str) -> (&str, &str) {
    let split = host.rsplit_once(':').filter(|(_, port)| is_digits(port));
    let (name, port) = split.unwrap_or((host, ""));
    let bare = name.strip_prefix('[').and_then(|it| it.strip_suffix(']'));
    (bare.unwrap_or(name), port)
}

/// Undoes percent-encoding.
///
/// # Errors
/// A `%` is not followed by two hexadecimal digits.
pub fn unescape(text: &[u8]) -> Result<Vec<u8>, Problem> {
    check_escapes(text)?;
    Ok(percent_decode(text).collect())
}

/// As [`unescape`], for a name or value of a query or form, in which `+` is a space.
///
/// # Errors
/// As [`unescape`].
pub fn unescape_query(text: &[u8]) -> Result<Vec<u8>, Problem> {
    check_escapes(text)?;
    let space = |byte: &u8| if *byte == b'+' { b' ' } else { *byte };
    let spaced: Vec<u8> = text.iter().map(space).collect();
    Ok(percent_decode(&spaced).collect())
}

/// Percent-encodes a path.
#[must_use]
pub fn escape_path(path: &[u8]) -> String {
    escape(path, PATH)
}

/// Percent-encodes a name or value of a query or form.
#[must_use]
pub fn escape_query(text: &[u8]) -> String {
    escape(text, b"-_.~ ").replace(' ', "+")
}

/// Whether the text has only letters, digits and these characters.
#[must_use]
pub fn has_only(text: &str, others: &[u8]) -> bool {
    text.bytes().all(|byte| is_plain(byte, others))
}

fn escape(text: &[u8], others: &[u8]) -> String {
    let mut escaped = String::with_capacity(text.len());
    for &byte in text {
        match is_plain(byte, others) {
            true => escaped.push(char::from(byte)),
            false => escaped.push_str(percent_encode_byte(byte)),
        }
    }
    escaped
}

fn check_escapes(text: &[u8]) -> Result<(), Problem> {
    let mut starts = (0..text.len()).filter(|at| text[*at] == b'%');
    starts.try_for_each(|at| escape_at(text, at).map(drop))
}

fn escape_at(text: &[u8], at: usize) -> Result<&[u8], Problem> {
    let escape = &text[at..text.len().min(at + 3)];
    match escape {
        [_, high, low] if high.is_ascii_hexdigit() && low.is_ascii_hexdigit() => Ok(escape),
        _ => Err(Problem::Escape(escape.to_vec())),
    }
}

fn is_plain(byte: u8, others: &[u8]) -> bool {
    byte.is_ascii_alphanumeric() || others.contains(&byte)
}

fn is_digits(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}
