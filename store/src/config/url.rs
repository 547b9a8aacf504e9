//! Parses the comma-separated URLs of the listen and advertise flags, such as `http://127.0.0.1:2379`.
//!
//! Accepts only what etcd accepts: one of four schemes, host and port, no path. The error texts are etcd's, because
//! users search for them.

use std::fmt;

use gocompat::net::split_host_port;
use gocompat::url::{self, Form};

/// Why etcd does not accept a URL.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// It is no URL.
    #[error(transparent)]
    Syntax(#[from] url::Error),
    /// Its scheme is another one.
    #[error("URL scheme must be http, https, unix, or unixs: {0}")]
    Scheme(String),
    /// It lacks a port, or has several.
    #[error("URL address does not have the form \"host:port\": {0}")]
    Address(String),
    /// It has a path.
    #[error("URL must not contain a path: {0}")]
    Path(String),
}

/// The scheme of a URL, which selects the transport.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scheme {
    /// Plain TCP.
    Http,
    /// TLS over TCP.
    Https,
    /// A Unix socket.
    Unix,
    /// TLS over a Unix socket.
    Unixs,
}

/// A validated URL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Url {
    /// The scheme.
    pub scheme: Scheme,
    /// `host:port`, an IPv6 address in brackets; for Unix sockets the part before the path.
    pub authority: String,
    /// The path of a Unix socket's URL.
    path: String,
    /// The formatted URL.
    text: String,
}

impl Url {
    /// Parses and validates one URL.
    ///
    /// # Errors
    /// The input is invalid; the message is etcd's.
    pub fn parse(text: &str) -> Result<Self, Error> {
        let text = text.trim();
        let parts = url::split(text, Form::Reference).map_err(|problem| problem.of(text))?;
        url::check_host(parts.host).map_err(|problem| problem.of(text))?;
        let scheme = match parts.scheme.to_ascii_lowercase().as_str() {
            "http" => Scheme::Http,
            "https" => Scheme::Https,
            "unix" => Scheme::Unix,
            "unixs" => Scheme::Unixs,
            _ => return Err(Error::Scheme(text.into())),
        };
        let url = Self {
            scheme,
            authority: parts.host.into(),
            path: parts.path.into(),
            text: text.into(),
        };
        if url.is_unix() {
            return Ok(url);
        }
        if split_host_port(parts.host).is_none() {
            return Err(Error::Address(url.text));
        }
        if !parts.path.is_empty() {
            return Err(Error::Path(url.text));
        }
        Ok(url)
    }

    /// Parses a comma-separated list, sorted and deduplicated.
    ///
    /// # Errors
    /// etcd's message for the first invalid URL.
    pub fn parse_list(text: &str) -> Result<Vec<Self>, Error> {
        let mut urls = text
            .split(',')
            .map(Self::parse)
            .collect::<Result<Vec<_>, _>>()?;
        urls.sort_by(|a, b| a.text.cmp(&b.text));
        urls.dedup();
        Ok(urls)
    }

    /// Whether this names a Unix socket.
    #[must_use]
    pub fn is_unix(&self) -> bool {
        matches!(self.scheme, Scheme::Unix | Scheme::Unixs)
    }

    /// Returns whether the scheme uses TLS.
    #[must_use]
    pub fn is_tls(&self) -> bool {
        matches!(self.scheme, Scheme::Https | Scheme::Unixs)
    }

    /// Returns `host:port`, or the path of a Unix socket.
    #[must_use]
    pub fn address(&self) -> String {
        match self.is_unix() {
            true => format!("{}{}", self.authority, self.path),
            false => self.authority.clone(),
        }
    }

    /// Whether the kernel is to choose the port.
    #[must_use]
    pub(crate) fn has_any_port(&self) -> bool {
        !self.is_unix() && split_host_port(&self.authority).is_some_and(|(_, port)| port == "0")
    }

    /// The host without brackets; empty if there is none.
    #[must_use]
    pub fn host(&self) -> &str {
        split_host_port(&self.authority).map_or(&self.authority, |(host, _)| host)
    }

    /// The URL as written.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.text
    }
}

impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// Joins URLs the way etcd prints them.
#[must_use]
pub fn join(urls: &[Url]) -> String {
    urls.iter().map(Url::as_str).collect::<Vec<_>>().join(",")
}
