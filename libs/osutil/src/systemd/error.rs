//! The error of all modules.

use std::io;
use std::path::PathBuf;

/// Why a unit could not be written or controlled.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A file cannot be read or written.
    #[error("failed to {step} {}: {cause}", path.display())]
    Io {
        /// What was being done, as a verb.
        step: &'static str,
        /// The file.
        path: PathBuf,
        /// The system's error.
        cause: io::Error,
    },
    /// systemd has refused a command.
    #[error("`systemctl {arguments}` failed: {cause}")]
    Systemctl {
        /// Its arguments.
        arguments: String,
        /// What it printed.
        cause: String,
    },
    /// The program's path cannot stand in a unit.
    #[error(
        "systemd cannot run {0:?}, whose path has special characters: move it to /usr/local/bin"
    )]
    Program(String),
    /// The data directory's path cannot stand in a unit.
    #[error(
        "a unit cannot name the data directory {0:?}: choose a path without double quotes, backslashes and control characters"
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
