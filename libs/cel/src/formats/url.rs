//! URLs as Go's `net/url` reads them. The `url` crate follows WHATWG, which accepts and normalizes other inputs.

use std::collections::BTreeMap;
use std::fmt::Write;

use gocompat::quote::quote;
use percent_encoding::percent_decode_str;

use super::ip;

/// Besides letters and digits, what a host name may contain unescaped.
const HOST: &[u8] = b"-_.~!$&'()*+,;=:[]<>\"";
const USER: &[u8] = b"-._:~!$&'()*+,;=%@";
/// Besides letters and digits, what is not escaped when a path is encoded.
const PATH: &[u8] = b"-_.~$&+,/:;=@";
/// What an already encoded path may contain in addition.
const ENCODED_PATH: &[u8] = b"!'()*[]%";

/// A URL, equal to those that print the same.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Url {
    pub(crate) scheme: String,
    /// With the port.
    pub(crate) host: String,
    pub(crate) escaped_path: String,
    opaque: String,
    user: Option<String>,
    query: Option<String>,
    fragment: String,
}

impl Url {
    /// An absolute URL or path, which may have a fragment.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        Self::parse_request(text)?;
        let (before, fragment) = text.split_once('#').unwrap_or((text, ""));
        let url = Self::split(before, false).map_err(|problem| failure(before, &problem))?;
        check_escapes(fragment).map_err(|problem| failure(text, &problem))?;
        Ok(Self {
            fragment: fragment.to_owned(),
            ..url
        })
    }

    /// The target of an HTTP request, in which `#` has no special meaning.
    pub(crate) fn parse_request(text: &str) -> Result<Self, String> {
        Self::split(text, true).map_err(|problem| failure(text, &problem))
    }

    /// The host without brackets, and the port.
    pub(crate) fn hostname_and_port(&self) -> (&str, &str) {
        let split = self
            .host
            .rsplit_once(':')
            .filter(|(_, port)| is_digits(port));
        let (host, port) = split.unwrap_or((&self.host, ""));
        (
            host.strip_prefix('[')
                .and_then(|host| host.strip_suffix(']'))
                .unwrap_or(host),
            port,
        )
    }

    /// The query parameters. Malformed ones are skipped.
    pub(crate) fn query(&self) -> BTreeMap<String, Vec<String>> {
        let mut parameters = BTreeMap::<String, Vec<String>>::new();
        for pair in self.query.iter().flat_map(|query| query.split('&')) {
            if !pair.is_empty() && !pair.contains(';') && check_escapes(pair).is_ok() {
                let pair = pair.replace('+', " ");
                let (key, value) = pair.split_once('=').unwrap_or((&pair, ""));
                parameters
                    .entry(decode(key))
                    .or_default()
                    .push(decode(value));
            }
        }
        parameters
    }

    fn split(text: &str, is_request: bool) -> Result<Self, String> {
        match text {
            _ if text.bytes().any(|byte| byte.is_ascii_control()) => {
                return Err("net/url: invalid control character in URL".to_owned());
            }
            "" => return Err("empty url".to_owned()),
            "*" => {
                return Ok(Self {
                    escaped_path: "*".to_owned(),
                    ..Self::default()
                });
            }
            _ if text.starts_with(':') => return Err("missing protocol scheme".to_owned()),
            _ => {}
        }
        let is_scheme = |scheme: &str| {
            scheme.starts_with(|c: char| c.is_ascii_alphabetic()) && only(scheme, b"+-.")
        };
        let (scheme, rest) = text
            .split_once(':')
            .filter(|(scheme, _)| is_scheme(scheme))
            .unwrap_or(("", text));
        let (mut path, query) = rest
            .split_once('?')
            .map_or((rest, None), |(path, query)| (path, Some(query.to_owned())));
        let mut url = Self {
            scheme: scheme.to_ascii_lowercase(),
            query,
            ..Self::default()
        };
        if !path.starts_with('/') {
            if scheme.is_empty() {
                return Err("invalid URI for request".to_owned());
            }
            return Ok(Self {
                opaque: path.to_owned(),
                ..url
            });
        }
        let may_have_authority = !scheme.is_empty() || (!is_request && !path.starts_with("///"));
        if let Some(rest) = path.strip_prefix("//").filter(|_| may_have_authority) {
            let authority;
            (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
            url.set_authority(authority)?;
        }
        check_escapes(path)?;
        url.escaped_path = escape_path(path);
        Ok(url)
    }

    fn set_authority(&mut self, authority: &str) -> Result<(), String> {
        let (user, host) = authority
            .rsplit_once('@')
            .map_or((None, authority), |(user, host)| (Some(user), host));
        check_host(host, matches!(&*self.scheme, "http" | "https"))?;
        self.host = decode(host);
        if let Some(user) = user {
            if !only(user, USER) {
                return Err("net/url: invalid userinfo".to_owned());
            }
            user.splitn(2, ':').try_for_each(check_escapes)?;
            self.user = Some(decode(user));
        }
        Ok(())
    }
}

fn check_host(host: &str, single_port: bool) -> Result<(), String> {
    let check_port = |port: &str| match port.strip_prefix(':') {
        Some(digits) if is_digits(digits) => Ok(()),
        None if port.is_empty() => Ok(()),
        _ => Err(format!("invalid port {} after host", quote(port))),
    };
    match host.rfind('[') {
        None => {
            let colon = if single_port {
                host.find(':')
            } else {
                host.rfind(':')
            };
            check_port(&host[colon.unwrap_or(host.len())..])?;
            check_host_characters(host)
        }
        Some(0) => {
            let (literal, port) = host[1..].rsplit_once(']').ok_or("missing ']' in host")?;
            check_port(port)?;
            check_host_characters(literal)?;
            match ip::parse_address(&decode(literal)) {
                Ok((address, _)) if address.is_ipv6() => Ok(()),
                Ok(_) => Err("invalid IP-literal".to_owned()),
                Err(problem) => Err(format!("invalid host: {problem}")),
            }
        }
        Some(_) => Err("invalid IP-literal".to_owned()),
    }
}

/// In a host, only `%` itself and bytes beyond ASCII may be escaped.
fn check_host_characters(host: &str) -> Result<(), String> {
    for (at, byte) in host.bytes().enumerate() {
        if byte == b'%' {
            let escape = escape_at(host, at)?;
            if escape[1] < b'8' && escape != b"%25" {
                return Err(format!("invalid URL escape {}", quote(escape)));
            }
        } else if byte.is_ascii() && !byte.is_ascii_alphanumeric() && !HOST.contains(&byte) {
            return Err(format!("invalid character {} in host name", quote([byte])));
        }
    }
    Ok(())
}

fn check_escapes(text: &str) -> Result<(), String> {
    text.match_indices('%')
        .try_for_each(|(at, _)| escape_at(text, at).map(drop))
}

fn escape_at(text: &str, at: usize) -> Result<&[u8], String> {
    let escape = &text.as_bytes()[at..text.len().min(at + 3)];
    match escape {
        [_, high, low] if high.is_ascii_hexdigit() && low.is_ascii_hexdigit() => Ok(escape),
        _ => Err(format!("invalid URL escape {}", quote(escape))),
    }
}

/// The path as written if that is a valid encoding, and re-encoded otherwise.
fn escape_path(path: &str) -> String {
    if only(path, &[PATH, ENCODED_PATH].concat()) {
        return path.to_owned();
    }
    let mut escaped = String::new();
    for byte in percent_decode_str(path) {
        if byte.is_ascii_alphanumeric() || PATH.contains(&byte) {
            escaped.push(byte.into());
        } else {
            let _ = write!(escaped, "%{byte:02X}");
        }
    }
    escaped
}

fn decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

/// Whether the text has only letters, digits and these characters.
fn only(text: &str, others: &[u8]) -> bool {
    text.bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || others.contains(&byte))
}

fn is_digits(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

fn failure(text: &str, problem: &str) -> String {
    format!("parse {}: {problem}", quote(text))
}
