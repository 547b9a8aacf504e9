//! A server's problems: what its monitor finds and `pintle status` lists.
//!
//! ```text
//! disk, quota, membership, backups ─▶ up::monitor ─▶ metrics, Events
//!   │                                      └─▶ record, in the store ─▶ `pintle status` on every server
//!   └─────────────────────────────────────────────────────────────────▶ `pintle status` on this machine
//! ```

pub(crate) mod disk;
pub(crate) mod membership;
pub(crate) mod quota;
pub(crate) mod record;

use std::time::Duration;

use tonic::{Response, Status};

/// For one request to a store member.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

/// A kind of problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reason {
    BackupFailed,
    DiskFull,
    SplitMembership,
    StoreAlmostFull,
}

/// The result of one check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Condition {
    /// The check has not completed, so its last result still counts.
    Unknown,
    Healthy,
    /// With a description for the operator.
    Failing(String),
}

impl Reason {
    pub(crate) const ALL: [Self; 4] = [
        Self::BackupFailed,
        Self::DiskFull,
        Self::SplitMembership,
        Self::StoreAlmostFull,
    ];

    /// Its name in Events, metrics and the store.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::BackupFailed => "BackupFailed",
            Self::DiskFull => "DiskFull",
            Self::SplitMembership => "SplitMembership",
            Self::StoreAlmostFull => "StoreAlmostFull",
        }
    }
}

impl Condition {
    /// Failing if either is.
    pub(crate) fn and(self, other: &Self) -> Self {
        match (self, other) {
            (Self::Failing(one), Self::Failing(other)) => Self::Failing(format!("{one}; {other}")),
            (_, Self::Failing(_)) | (Self::Healthy, _) => other.clone(),
            (this, _) => this,
        }
    }

    /// Failing if there is any message.
    pub(crate) fn of(messages: &[String]) -> Self {
        match messages {
            [] => Self::Healthy,
            _ => Self::Failing(messages.join("; ")),
        }
    }
}

/// Waits for a store member's response, but not for long.
async fn within<T>(request: impl Future<Output = tonic::Result<Response<T>>>) -> tonic::Result<T> {
    match tokio::time::timeout(REQUEST_TIMEOUT, request).await {
        Ok(response) => response.map(Response::into_inner),
        Err(_) => Err(Status::deadline_exceeded("request timed out")),
    }
}
