//! Image references, normalized as containerd and Docker do: `busybox` is `docker.io/library/busybox:latest`.
//!
//! `oci_spec::distribution::Reference` is not used: it rejects IPv6 registries (`[::1]:5000/a`), reads `Registry/a` as a
//! Docker Hub repository, and does not have containerd's error messages, which appear in pod events.

#[cfg(test)]
mod tests;

use std::fmt;

use super::Error;
use super::digest::{Digest, is_hex};

const HUB: &str = "docker.io";
/// The longest name, without tag and digest.
const MAX_NAME_LENGTH: usize = 255;

/// A fully qualified image reference. Given both a tag and a digest, the tag is dropped.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Reference {
    /// The registry's name, which for `docker.io` differs from its endpoint.
    pub(crate) host: String,
    /// The path of the repository.
    pub(crate) repository: String,
    pub(crate) version: Version,
}

/// A tag or a digest.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Version {
    Tag(String),
    Digest(Digest),
}

impl Reference {
    pub(crate) fn parse(text: &str) -> Result<Self, Error> {
        parse(text).map_err(|error| Error::Reference {
            reference: text.to_owned(),
            why: error,
        })
    }

    /// The same repository, at this digest.
    pub(crate) fn at(&self, digest: &Digest) -> Self {
        Self {
            version: Version::Digest(digest.clone()),
            ..self.clone()
        }
    }
}

/// The fully qualified form of an image name, such as `docker.io/library/nginx:latest` for `nginx`.
///
/// # Errors
///
/// If the name is invalid.
pub fn qualified_name(name: &str) -> Result<String, Error> {
    Reference::parse(name).map(|reference| reference.to_string())
}

impl fmt::Display for Reference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.host, self.repository)?;
        match &self.version {
            Version::Tag(tag) => write!(f, ":{tag}"),
            Version::Digest(digest) => write!(f, "@{digest}"),
        }
    }
}

/// Whether a fully qualified reference has a digest rather than a tag.
pub(crate) fn is_digest(reference: &str) -> bool {
    reference.contains('@')
}

fn parse(text: &str) -> Result<Reference, &'static str> {
    const FORMAT: &str = "invalid reference format";
    if is_hex(text) {
        return Err(
            "invalid repository name, cannot specify 64-byte hexadecimal strings: invalid reference format",
        );
    }
    let (rest, digest) = match text.split_once('@') {
        Some((rest, digest)) => (rest, Some(Digest::parse(digest).ok_or(FORMAT)?)),
        None => (text, None),
    };
    // A colon before the last slash belongs to the host's port.
    let (name, tag) = match rest.rsplit_once(':') {
        Some((name, tag)) if !tag.contains('/') => (name, Some(tag)),
        _ => (rest, None),
    };
    if tag.is_some_and(|tag| !is_tag(tag)) {
        return Err(FORMAT);
    }
    let (host, repository) = match name.split_once('/') {
        Some((host, repository)) if is_host(host) => (host, repository),
        _ => (HUB, name),
    };
    let host = if host == "index.docker.io" { HUB } else { host };
    if repository.bytes().any(|byte| byte.is_ascii_uppercase()) {
        return Err("invalid reference format: repository name must be lowercase");
    }
    if !repository.split('/').all(is_component) || !is_authority(host) {
        return Err(FORMAT);
    }
    let repository = if host == HUB && !repository.contains('/') {
        format!("library/{repository}")
    } else {
        repository.to_owned()
    };
    if host.len() + 1 + repository.len() > MAX_NAME_LENGTH {
        return Err("repository name must not be more than 255 characters");
    }
    let version = match digest {
        Some(digest) => Version::Digest(digest),
        None => Version::Tag(tag.unwrap_or("latest").to_owned()),
    };
    Ok(Reference {
        host: host.to_owned(),
        repository,
        version,
    })
}

/// Whether a name's first component is a registry rather than part of the repository.
fn is_host(part: &str) -> bool {
    part == "localhost"
        || part.contains(['.', ':'])
        || part.bytes().any(|byte| byte.is_ascii_uppercase())
}

/// A hostname or IP address, with an optional port.
fn is_authority(host: &str) -> bool {
    let (name, port) = match host.rsplit_once(':') {
        Some((name, port)) if !port.contains(']') => (name, Some(port)),
        _ => (host, None),
    };
    let port = port.is_none_or(|port| port.parse::<u16>().is_ok());
    let ipv6 = name
        .strip_prefix('[')
        .and_then(|name| name.strip_suffix(']'))
        .is_some_and(|name| name.parse::<std::net::Ipv6Addr>().is_ok());
    let named = name.split('.').all(|label| {
        !label.is_empty()
            && !label.starts_with('-')
            && !label.ends_with('-')
            && label
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
    });
    port && (ipv6 || named)
}

/// 1 to 128 word characters, dots and hyphens, none of the latter two in front.
fn is_tag(tag: &str) -> bool {
    (1..=128).contains(&tag.len())
        && !tag.starts_with(['.', '-'])
        && tag
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'.' | b'-'))
}

/// Letters and digits, with single dots, one or two underscores, or any number of hyphens between them.
fn is_component(component: &str) -> bool {
    let alphanumeric = |byte: &u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
    let bytes = component.as_bytes();
    if !bytes.first().is_some_and(alphanumeric) || !bytes.last().is_some_and(alphanumeric) {
        return false;
    }
    bytes
        .split(alphanumeric)
        .filter(|between| !between.is_empty())
        .all(|between| {
            matches!(between, b"." | b"_" | b"__") || between.iter().all(|byte| *byte == b'-')
        })
}
