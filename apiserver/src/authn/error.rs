//! Authentication errors.

use crate::tokens::TokenError;

/// An authentication failure, or an invalid authenticator configuration.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AuthnError {
    /// The credentials are invalid (401). The message is for the log and for the status of a TokenReview.
    #[error("{0}")]
    Rejected(String),
    /// A CA bundle or token file is invalid.
    #[error("{0}")]
    Config(String),
}

impl AuthnError {
    pub(crate) fn rejected(cause: impl std::fmt::Display) -> Self {
        Self::Rejected(cause.to_string())
    }
}

impl From<TokenError> for AuthnError {
    fn from(error: TokenError) -> Self {
        Self::rejected(error)
    }
}
