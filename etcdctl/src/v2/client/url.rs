//! The URLs of the v2 client, formatted as in Go, and path cleaning as in Go's `path` package.

use std::fmt;

use gocompat::url::{self, Error, Form, Problem, escape_path, hostname_and_port};

/// A parsed URL.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Url {
    /// The scheme, in lower case.
    pub(crate) scheme: String,
    /// The text after the scheme, if it is not a path: `mailto:opaque`.
    opaque: String,
    /// The user info before the `@`.
    user: Option<String>,
    /// The host, including the port.
    pub(crate) host: String,
    /// The unescaped path.
    pub(crate) path: Vec<u8>,
    /// The raw query.
    pub(crate) query: Option<String>,
}

impl Url {
    /// Parses an absolute or relative URL.
    pub(crate) fn parse(text: &str) -> Result<Self, Error> {
        parse(text).map_err(|problem| problem.of(text))
    }

    /// The host without its port and brackets. An empty one means this machine.
    pub(crate) fn hostname(&self) -> &str {
        match hostname_and_port(&self.host) {
            ("", _) => "localhost",
            (name, _) => name,
        }
    }

    /// Returns the address to dial, with `port` as the default port.
    pub(crate) fn address(&self, port: &str) -> String {
        match hostname_and_port(&self.host) {
            (_, "") => format!("{}:{port}", self.host.trim_end_matches(':')),
            ("", port) => format!("localhost:{port}"),
            _ => self.host.clone(),
        }
    }

    /// Path and query, as a request has them.
    pub(crate) fn request_uri(&self) -> String {
        let mut uri = match self.path.as_slice() {
            [] => "/".to_owned(),
            path => escape_path(path),
        };
        if let Some(query) = &self.query {
            uri.push('?');
            uri.push_str(query);
        }
        uri
    }
}

fn parse(text: &str) -> Result<Url, Problem> {
    let parts = url::split(text, Form::Reference)?;
    url::check_host(parts.host)?;
    // Outside brackets, `%` cannot begin a zone.
    if !parts.host.starts_with('[') {
        url::check_host_characters(parts.host)?;
    }
    let (opaque, path) = match parts.is_opaque {
        true => (parts.path, ""),
        false => ("", parts.path),
    };
    Ok(Url {
        scheme: parts.scheme.to_ascii_lowercase(),
        opaque: opaque.to_owned(),
        user: parts.user.map(str::to_owned),
        host: parts.host.to_owned(),
        path: url::unescape(path.as_bytes())?,
        query: parts.query.map(str::to_owned),
    })
}

impl fmt::Display for Url {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.scheme.is_empty() {
            write!(out, "{}:", self.scheme)?;
        }
        if !self.opaque.is_empty() {
            out.write_str(&self.opaque)?;
        } else {
            let has_location = !self.host.is_empty() || self.user.is_some();
            if has_location || (!self.scheme.is_empty() && !self.path.is_empty()) {
                out.write_str("//")?;
            }
            if let Some(user) = &self.user {
                write!(out, "{user}@")?;
            }
            out.write_str(&self.host)?;
            if !self.host.is_empty() && !self.path.is_empty() && !self.path.starts_with(b"/") {
                out.write_str("/")?;
            }
            out.write_str(&escape_path(&self.path))?;
        }
        match &self.query {
            Some(query) => write!(out, "?{query}"),
            None => Ok(()),
        }
    }
}

/// Returns the shortest equivalent path: no empty segments, `.`, `..` or trailing slash.
pub(crate) fn clean(path: &[u8]) -> Vec<u8> {
    let is_rooted = path.starts_with(b"/");
    let mut parts: Vec<&[u8]> = Vec::new();
    for part in path.split(|byte| *byte == b'/') {
        match part {
            b"" | b"." => {}
            b".." => match parts.last() {
                Some(last) if *last != b".." => {
                    parts.pop();
                }
                _ if is_rooted => {}
                _ => parts.push(part),
            },
            _ => parts.push(part),
        }
    }
    let joined = parts.join(&b'/');
    match (is_rooted, joined.is_empty()) {
        (true, _) => [&b"/"[..], &joined].concat(),
        (false, true) => b".".to_vec(),
        (false, false) => joined,
    }
}

/// Returns a key's absolute, clean path. A trailing slash is kept.
pub(crate) fn canonical(path: &[u8]) -> Vec<u8> {
    if path.is_empty() {
        return b"/".to_vec();
    }
    let rooted = match path.starts_with(b"/") {
        true => path.to_vec(),
        false => [b"/", path].concat(),
    };
    let mut cleaned = clean(&rooted);
    if rooted.ends_with(b"/") && cleaned != b"/" {
        cleaned.push(b'/');
    }
    cleaned
}
