//! Errors of image pull, import and storage.
//!
//! The messages reach users in pod events, so they follow containerd's, which people search for.

use std::io;
use std::path::{Path, PathBuf};

use super::digest::Digest;

/// Why an image is not there.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A file operation failed.
    #[error("failed to {what} {path}: {source}")]
    Io {
        /// The operation that failed.
        what: &'static str,
        /// The file's path.
        path: PathBuf,
        /// What came of it.
        source: io::Error,
    },
    /// A reference is not written as references are.
    #[error("failed to parse image reference {reference:?}: {why}")]
    Reference {
        /// As it was given.
        reference: String,
        /// The rule that it breaks.
        why: &'static str,
    },
    /// No image has this name or id.
    #[error("image {0:?}: not found")]
    NotFound(String),
    /// The archive is none of an image.
    #[error("failed to import {path}: {why}")]
    Archive {
        /// Where it was read.
        path: PathBuf,
        /// A description of the problem.
        why: String,
    },
    /// What describes an image cannot be used.
    #[error("{0}")]
    Unusable(String),
    /// No image came from a registry.
    #[error("failed to pull and unpack image \"{reference}\": {source}")]
    Pull {
        /// The complete reference.
        reference: String,
        /// The cause of the failure.
        source: Box<Error>,
    },
    /// No registry knows a reference.
    #[error("failed to resolve reference \"{reference}\": {source}")]
    Resolve {
        /// The complete reference.
        reference: String,
        /// The cause of the failure.
        source: Box<Error>,
    },
    /// A registry does not have it.
    #[error("{0}: not found")]
    Missing(String),
    /// A registry does not give it to us.
    #[error(
        "pull access denied, repository does not exist or may require authorization: authorization failed"
    )]
    Denied,
    /// A registry cannot be reached, or has no time for us.
    #[error("{0}")]
    Silent(String),
    /// A registry returned an unexpected response.
    #[error("{0}")]
    Registry(String),
    /// Content does not match its digest.
    #[error("unexpected commit digest {actual}, expected {expected}: failed precondition")]
    Digest {
        /// The digest of the received content.
        actual: String,
        /// What it should be.
        expected: String,
    },
    /// A layer cannot be unpacked.
    #[error("failed to extract layer {digest}: {source}")]
    Layer {
        /// Its digest when unpacked.
        digest: String,
        /// The underlying I/O error.
        source: io::Error,
    },
}

impl Error {
    /// Whether the image does not exist, as far as anybody knows.
    #[must_use]
    pub fn is_not_found(&self) -> bool {
        match self {
            Self::Pull { source, .. } | Self::Resolve { source, .. } => source.is_not_found(),
            Self::Missing(_) | Self::NotFound(_) => true,
            _ => false,
        }
    }

    /// To be used with `map_err`.
    pub(crate) fn io(what: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Io {
            what,
            path: path.to_owned(),
            source,
        }
    }

    /// Content is as expected, or this.
    pub(crate) fn compare(actual: &Digest, expected: &Digest) -> Result<(), Self> {
        if actual == expected {
            return Ok(());
        }
        Err(Self::Digest {
            actual: actual.to_string(),
            expected: expected.to_string(),
        })
    }
}
