//! The error of all modules.

use std::io;
use std::path::PathBuf;

/// Why a unit could not be written or controlled.
#[doc(hidden)]
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("failed to {step} {}: {cause}", path.display())]
    Io {
        step: &'static str,
        path: PathBuf,
        cause: io::Error,
    },
    #[error("`systemctl {arguments}` failed: {cause}")]
    Systemctl { arguments: String, cause: String },
    #[error(
        "systemd cannot run {0:?}, whose path has special characters: move it to /usr/local/bin"
    )]
    Program(String),
    #[error(
        "a unit cannot name the data directory {0:?}: choose a path without quotes, backslashes and control characters"
    )]
    Directory(String),
}

impl Error {
    pub(crate) fn io(
        step: &'static str,
        path: impl Into<PathBuf>,
    ) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        move |cause| Self::Io { step, path, cause }
    }
}
