//! Errors of CRI calls, and their gRPC status codes.

use std::fmt::Display;

use tonic::{Code, Status};

use super::shim;

/// An error with its gRPC code.
#[derive(Debug, thiserror::Error)]
#[error("{text}")]
pub(crate) struct Error {
    code: Code,
    text: String,
}

impl Error {
    /// With containerd's message, which some tools match.
    pub(super) fn not_found(kind: &str, id: &str) -> Self {
        Self {
            code: Code::NotFound,
            text: format!("an error occurred when try to find {kind} {id:?}: not found"),
        }
    }

    pub(super) fn invalid(text: impl Display) -> Self {
        Self {
            code: Code::InvalidArgument,
            text: text.to_string(),
        }
    }

    pub(super) fn failed(text: impl Display) -> Self {
        Self {
            code: Code::Unknown,
            text: text.to_string(),
        }
    }

    pub(super) fn deadline_exceeded(text: impl Display) -> Self {
        Self {
            code: Code::DeadlineExceeded,
            text: text.to_string(),
        }
    }

    pub(super) fn is_not_found(&self) -> bool {
        self.code == Code::NotFound
    }
}

impl From<Error> for Status {
    fn from(error: Error) -> Self {
        Self::new(error.code, error.text)
    }
}

impl From<std::io::Error> for Error {
    fn from(error: std::io::Error) -> Self {
        Self::failed(error)
    }
}

impl From<shim::Error> for Error {
    fn from(error: shim::Error) -> Self {
        Self::failed(error)
    }
}

impl From<crate::HandlerError> for Error {
    fn from(error: crate::HandlerError) -> Self {
        Self::failed(error)
    }
}

impl From<crate::oci::gvisor::Unsupported> for Error {
    fn from(error: crate::oci::gvisor::Unsupported) -> Self {
        Self::invalid(error)
    }
}

impl From<crate::network::Error> for Error {
    fn from(error: crate::network::Error) -> Self {
        Self::failed(error)
    }
}
