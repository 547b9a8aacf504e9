//! Names of snapshot files and S3 objects. A name identifies its cluster and member, so that retention needs only a
//! listing.
//!
//! ```text
//! pintle-20260102T150405.000Z-scheduled-<cluster ID>-<store member ID>.snapshot
//! ```

#[cfg(test)]
mod tests;

use std::fmt;

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;
use serde::{Deserialize, Serialize};

/// The beginning of every name.
pub(crate) const PREFIX: &str = "pintle-";
/// The end of every name.
pub const SUFFIX: &str = ".snapshot";
const TIME: &str = "%Y%m%dT%H%M%S%.3fZ";

/// What caused a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// A command.
    Manual,
    /// The schedule.
    Scheduled,
}

/// The parts of a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Name {
    /// When it was taken.
    pub created: Timestamp,
    /// Why.
    pub kind: Kind,
    /// The ID of a Kubernetes cluster, or of a store that runs alone.
    pub cluster: String,
    /// A restored server has a new one, so that it never deletes the snapshots of the original.
    pub member: String,
}

impl Name {
    /// Parses a name. Any other spelling, such as that of a renamed copy, is not one.
    pub fn parse(text: &str) -> Option<Self> {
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
    pub fn is_scheduled_by(&self, cluster: &str, member: &str) -> bool {
        self.kind == Kind::Scheduled && self.cluster == cluster && self.member == member
    }

    /// Selects the names that retention deletes, given that `self` is the server's current scheduled snapshot, and that
    /// `names` are in the order in which they were taken. Their times are only as good as the clock was.
    pub fn expired(&self, mut names: Vec<Self>, keep: usize) -> Vec<Self> {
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
    /// As in a name.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Manual => "manual",
            Self::Scheduled => "scheduled",
        }
    }
}

/// A store's member or cluster ID as text.
pub fn store_id(id: u64) -> String {
    format!("{id:016x}")
}
