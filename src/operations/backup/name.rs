//! Names of snapshot files and S3 objects. A name identifies its cluster and member, so that retention needs only a
//! listing.
//!
//! ```text
//! pintle-20260102T150405.000Z-scheduled-<cluster ID>-<store member ID>.snapshot
//! ```

#[cfg(test)]
mod tests;

use std::path::Path;
use std::{fmt, fs, io};

use anyhow::Context;
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;
use serde::{Deserialize, Serialize};

pub(super) use crate::state::certificates::cluster_id;

/// The beginning of every name.
pub(super) const PREFIX: &str = "pintle-";
/// The end of every name.
pub(super) const SUFFIX: &str = ".snapshot";
const TIME: &str = "%Y%m%dT%H%M%S%.3fZ";

/// What caused a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Kind {
    Manual,
    Scheduled,
}

/// The parts of a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Name {
    pub(crate) created: Timestamp,
    pub(crate) kind: Kind,
    pub(crate) cluster: String,
    /// A restored server has a new one, so that it never deletes the snapshots of the original.
    pub(crate) member: String,
}

impl Name {
    /// Parses a name. Any other spelling, such as that of a renamed copy, is not one.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let parts = text.strip_prefix(PREFIX)?.strip_suffix(SUFFIX)?;
        let [time, kind, cluster, member] = parts.split('-').collect::<Vec<_>>()[..] else {
            return None;
        };
        let mut kinds = [Kind::Manual, Kind::Scheduled].into_iter();
        let time = DateTime::strptime(TIME, time).ok()?;
        let name = Self {
            created: Offset::UTC.to_timestamp(time).ok()?,
            kind: kinds.find(|it| it.as_str() == kind)?,
            cluster: cluster.to_owned(),
            member: member.to_owned(),
        };
        (name.to_string() == text).then_some(name)
    }

    /// Whether this is a scheduled snapshot of that server.
    pub(super) fn is_scheduled_by(&self, cluster: &str, member: &str) -> bool {
        self.kind == Kind::Scheduled && self.cluster == cluster && self.member == member
    }

    /// Selects the names that retention deletes, given that `self` is the server's current scheduled snapshot, and that
    /// `names` are in the order in which they were taken. Their times are only as good as the clock was.
    pub(super) fn expired(&self, mut names: Vec<Self>, keep: usize) -> Vec<Self> {
        names.retain(|it| it != self && it.is_scheduled_by(&self.cluster, &self.member));
        names.truncate(names.len().saturating_sub(keep.saturating_sub(1)));
        names
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (time, kind) = (self.created.strftime(TIME), self.kind.as_str());
        let (cluster, member) = (&self.cluster, &self.member);
        write!(f, "{PREFIX}{time}-{kind}-{cluster}-{member}{SUFFIX}")
    }
}

impl Kind {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Manual => "manual",
            Self::Scheduled => "scheduled",
        }
    }
}

/// The ID of the cluster in a data directory, if that has an intact CA certificate.
pub(crate) fn cluster_of(data_dir: &Path) -> anyhow::Result<Option<String>> {
    let path = data_dir.join("pki/ca.crt");
    match fs::read(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        read => {
            let ca = read.with_context(|| format!("failed to read {}", path.display()))?;
            Ok(cluster_id(&String::from_utf8_lossy(&ca)))
        }
    }
}

/// A store's member or cluster ID as text.
pub(super) fn store_id(id: u64) -> String {
    format!("{id:016x}")
}
