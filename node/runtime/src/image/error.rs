//! Errors of image pull, import and storage.
//!
//! The messages reach users in pod events, so they follow containerd's, which people search for.

use std::io;
use std::path::{Path, PathBuf};

use super::digest::Digest;

/// An error of the image store.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A file operation failed.
    #[error("failed to {what} {path}: {source}")]
    Io {
        /// The operation that failed.
        what: &'static str,
        /// The file's path.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// An image reference is invalid.
    #[error("failed to parse image reference {reference:?}: {why}")]
    Reference {
        /// The invalid reference.
        reference: String,
        /// The rule that it breaks.
        why: api::image::Invalid,
    },
    /// No image has this name or id.
    #[error("image {0:?}: not found")]
    NotFound(String),
    /// The file is not a valid image archive.
    #[error("failed to import {path}: {why}")]
    Archive {
        /// The archive's path.
        path: PathBuf,
        /// A description of the problem.
        why: String,
    },
    /// A manifest or config is invalid or unsupported.
    #[error("{0}")]
    Unusable(String),
    /// A pull failed.
    #[error("failed to pull and unpack image \"{reference}\": {source}")]
    Pull {
        /// The fully qualified reference.
        reference: String,
        /// The cause of the failure.
        source: Box<Error>,
    },
    /// Resolving a reference failed.
    #[error("failed to resolve reference \"{reference}\": {source}")]
    Resolve {
        /// The fully qualified reference.
        reference: String,
        /// The cause of the failure.
        source: Box<Error>,
    },
    /// The registry does not have the content.
    #[error("{0}: not found")]
    Missing(String),
    /// The registry denied access.
    #[error(
        "pull access denied, repository does not exist or may require authorization: authorization failed"
    )]
    Denied,
    /// The registry is unreachable, unavailable or throttling.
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
        /// The expected digest.
        expected: String,
    },
    /// A layer cannot be unpacked.
    #[error("failed to extract layer {digest}: {source}")]
    Layer {
        /// Its diff ID.
        digest: String,
        /// The underlying I/O error.
        source: io::Error,
    },
}

impl Error {
    /// Whether the error means that the image does not exist.
    #[must_use]
    pub fn is_not_found(&self) -> bool {
        match self {
            Self::Pull { source, .. } | Self::Resolve { source, .. } => source.is_not_found(),
            Self::Missing(_) | Self::NotFound(_) => true,
            _ => false,
        }
    }

    pub(crate) fn is_disk_full(&self) -> bool {
        match self {
            Self::Pull { source, .. } => source.is_disk_full(),
            Self::Io { source, .. } | Self::Layer { source, .. } => {
                source.kind() == io::ErrorKind::StorageFull
            }
            _ => false,
        }
    }

    /// Names the layer, config or manifest that could not be fetched.
    pub(crate) fn fetching(self, what: &str, digest: &Digest) -> Self {
        let context = format!("failed to fetch {what} {digest}");
        match self {
            Self::Missing(cause) => Self::Missing(format!("{context}: {cause}")),
            Self::Silent(cause) => Self::Silent(format!("{context}: {cause}")),
            Self::Unusable(cause) => Self::Unusable(format!("{context}: {cause}")),
            Self::Registry(_) | Self::Denied => Self::Registry(format!("{context}: {self}")),
            other => other,
        }
    }

    /// Adds the operation and path to an I/O error, for `map_err`.
    pub(crate) fn io(what: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Io {
            what,
            path: path.to_owned(),
            source,
        }
    }

    /// Fails if the digests differ.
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
