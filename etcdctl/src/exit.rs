//! Exit codes, and the error type with which a command ends early.
//!
//! The codes are etcdctl's. Scripts test them, so they are part of the contract.

use std::fmt::Display;
use std::io;

use thiserror::Error;

/// The command succeeded.
pub(crate) const SUCCESS: u8 = 0;
/// The server rejected, or any error without a code of its own.
pub(crate) const ERROR: u8 = 1;
/// No connection, or a lease that cannot be kept alive.
pub(crate) const BAD_CONNECTION: u8 = 2;
/// A transaction or watch line on stdin that cannot be read.
pub(crate) const INVALID_INPUT: u8 = 3;
/// A known flag with a value, or an output format, that is not supported.
pub(crate) const BAD_FEATURE: u8 = 4;
/// A stream ended prematurely.
pub(crate) const INTERRUPTED: u8 = 5;
/// The arguments are invalid.
pub(crate) const BAD_ARGS: u8 = 128;
/// stdout was closed by its reader: what a shell reports for a death by SIGPIPE.
pub(crate) const PIPE: u8 = 141;

/// Why a command ended early.
#[derive(Debug, Error)]
pub(crate) enum Failure {
    /// Printed as `Error: <text>`.
    #[error("{text}")]
    Message {
        /// The exit code.
        code: u8,
        /// The text after `Error: `.
        text: String,
    },
    /// The error has already been printed to stderr.
    #[error("exit code {0}")]
    Silent(u8),
    /// stdout or stderr cannot be written.
    #[error("cannot write output: {0}")]
    Output(#[from] io::Error),
}

impl Failure {
    /// A failure with exit code `code` that prints `Error: <text>`.
    pub(crate) fn new(code: u8, text: impl Display) -> Self {
        Self::Message {
            code,
            text: text.to_string(),
        }
    }

    /// Creates a failure for invalid arguments.
    pub(crate) fn args(text: impl Display) -> Self {
        Self::new(BAD_ARGS, text)
    }

    /// A value or format that is not supported.
    pub(crate) fn feature(text: impl Display) -> Self {
        Self::new(BAD_FEATURE, text)
    }
}

/// The result of a command.
pub(crate) type Done = Result<(), Failure>;
