//! The error of a flag whose value cannot be used.

use std::path::Path;

use reconcile::process::Failure;

/// A flag names a file or directory that cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("--{flag} {}: {source}", path.display())]
pub(crate) struct PathFlagError {
    flag: String,
    path: Box<Path>,
    source: Failure,
}

impl PathFlagError {
    pub(crate) fn new(flag: &str, path: &Path, source: impl Into<Failure>) -> Self {
        Self {
            flag: flag.to_owned(),
            path: path.into(),
            source: source.into(),
        }
    }
}
