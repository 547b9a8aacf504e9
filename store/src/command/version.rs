//! Encoding of replicated cluster version and downgrade changes.

use prost::{Message, Oneof};

use super::DecodeError;
use crate::cluster::Version;

/// A replicated change of the cluster version.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct VersionChange {
    #[prost(oneof = "Kind", tags = "1, 2, 3")]
    kind: Option<Kind>,
}

#[derive(Clone, PartialEq, Eq, Oneof)]
enum Kind {
    #[prost(string, tag = "1")]
    Cluster(String),
    #[prost(string, tag = "2")]
    Down(String),
    #[prost(bool, tag = "3")]
    Cancel(bool),
}

/// The kind of version change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VersionStep {
    /// Sets the cluster version.
    Cluster(Version),
    /// Starts a downgrade.
    Down(Version),
    /// Finishes or cancels a downgrade.
    Cancel,
}

impl From<VersionStep> for VersionChange {
    fn from(step: VersionStep) -> Self {
        let kind = match step {
            VersionStep::Cluster(version) => Kind::Cluster(version.to_string()),
            VersionStep::Down(version) => Kind::Down(version.to_string()),
            VersionStep::Cancel => Kind::Cancel(true),
        };
        Self { kind: Some(kind) }
    }
}

impl VersionChange {
    /// Returns the decoded change.
    ///
    /// # Errors
    /// It was written by a newer release, or damaged.
    pub fn step(&self) -> Result<VersionStep, DecodeError> {
        let read = |text: &str| Version::parse(text).ok_or(DecodeError::VersionChange);
        match &self.kind {
            Some(Kind::Cluster(text)) => Ok(VersionStep::Cluster(read(text)?)),
            Some(Kind::Down(text)) => Ok(VersionStep::Down(read(text)?)),
            Some(Kind::Cancel(_)) => Ok(VersionStep::Cancel),
            None => Err(DecodeError::VersionChange),
        }
    }
}
