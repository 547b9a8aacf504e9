//! Patch types: JSON patch ([`json`]), JSON merge patch ([`merge`]) and strategic merge patch ([`strategic`]).
//! Server-side apply is in [`crate::apply`].

pub mod json;
pub mod merge;
pub mod strategic;

mod depth;

pub(crate) use depth::{MAX_DEPTH, is_deep};

/// A patch that cannot be applied. The texts are those that Kubernetes' API server returns.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PatchError {
    /// A malformed patch: HTTP status 400.
    #[error("{0}")]
    Malformed(String),
    /// A patch that exceeds a limit: HTTP status 413.
    #[error("{0}")]
    TooLarge(String),
    /// A patch that cannot be applied to the object: HTTP status 422.
    #[error("{0}")]
    Unfit(String),
    /// HTTP status 500, which Kubernetes also returns for some client errors.
    #[error("{0}")]
    Failed(String),
}

impl PatchError {
    /// The HTTP status Kubernetes responds with.
    #[must_use]
    pub fn status(&self) -> u16 {
        match self {
            Self::Malformed(_) => 400,
            Self::TooLarge(_) => 413,
            Self::Unfit(_) => 422,
            Self::Failed(_) => 500,
        }
    }

    fn too_deep() -> Self {
        Self::Malformed(format!("nested deeper than {MAX_DEPTH} levels"))
    }
}
