//! Image references, normalized as containerd and Docker do: `busybox` is `docker.io/library/busybox:latest`.

#[cfg(test)]
mod tests;

use std::fmt;

use api::image::{DOCKER_HUB, Invalid, Name};

use super::Error;
use super::digest::Digest;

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

fn parse(text: &str) -> Result<Reference, Invalid> {
    let mut name = Name::parse(text)?;
    if name.host == "index.docker.io" {
        name.host = DOCKER_HUB;
    }
    let version = match name.digest {
        // The store knows only SHA-256.
        Some(digest) => Version::Digest(Digest::parse(digest).ok_or(Invalid::Format)?),
        None => Version::Tag(name.tag.unwrap_or("latest").to_owned()),
    };
    Ok(Reference {
        host: name.host.to_owned(),
        repository: name.repository().split_off(name.host.len() + 1),
        version,
    })
}
