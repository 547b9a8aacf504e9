//! Cluster version negotiation and downgrade validation.

#[cfg(test)]
mod tests;

use std::fmt;

use crate::version;

/// A version without its patch number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version {
    major: u64,
    minor: u64,
}

impl Version {
    /// Reads `3.7`, `3.7.1` or `3.7.1-rc.0+git`; the patch number and what follows are dropped.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let core = text.split(['-', '+']).next().unwrap_or_default();
        let mut numbers = core.split('.').map(|part| {
            let is_number = !part.is_empty() && part.bytes().all(|digit| digit.is_ascii_digit());
            part.parse().ok().filter(|_| is_number)
        });
        let (major, minor) = (numbers.next()??, numbers.next()??);
        let patch: Option<Option<u64>> = numbers.next();
        let is_whole = patch.is_none_or(|patch| patch.is_some()) && numbers.next().is_none();
        // Without a patch number nothing can follow it.
        let is_short = patch.is_none() && core.len() < text.len();
        (is_whole && !is_short).then_some(Self { major, minor })
    }

    /// Returns the only valid downgrade target.
    #[must_use]
    pub fn below(self) -> Option<Self> {
        let minor = self.minor.checked_sub(1)?;
        Some(Self { minor, ..self })
    }

    /// Formats the version as major and minor, such as `3.7`.
    #[must_use]
    pub fn short(self) -> String {
        format!("{}.{}", self.major, self.minor)
    }

    /// The version of this release.
    #[must_use]
    pub fn own() -> Self {
        Self::parse(version::CLUSTER).unwrap_or(Self { major: 3, minor: 0 })
    }
}

impl fmt::Display for Version {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}.{}.0", self.major, self.minor)
    }
}

/// The replicated cluster version and downgrade state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Versions {
    /// The cluster version.
    pub cluster: Version,
    /// The target of a downgrade in progress.
    pub target: Option<Version>,
}

impl Default for Versions {
    fn default() -> Self {
        Self {
            cluster: Version::own(),
            target: None,
        }
    }
}

/// A rejected downgrade request, with etcd's messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum DowngradeError {
    /// The target is not the previous minor version.
    #[error("etcdserver: invalid downgrade target version")]
    Target,
    /// A downgrade is already in progress.
    #[error("etcdserver: cluster has a downgrade job in progress")]
    InProgress,
    /// No downgrade is in progress.
    #[error("etcdserver: no inflight downgrade job")]
    None,
}

impl Versions {
    /// Validates a downgrade to `target`.
    ///
    /// # Errors
    /// The target is invalid, or a downgrade is in progress.
    pub(crate) fn validate_downgrade(&self, target: Version) -> Result<(), DowngradeError> {
        if self.cluster.below() != Some(target) {
            return Err(DowngradeError::Target);
        }
        match self.target {
            Some(_) => Err(DowngradeError::InProgress),
            None => Ok(()),
        }
    }

    /// Returns the desired cluster version, if it differs from the current one. Assumes that all members run this
    /// release.
    #[must_use]
    pub fn next(&self) -> Option<Version> {
        let wanted = self.target.unwrap_or_else(Version::own);
        (wanted != self.cluster).then_some(wanted)
    }
}
