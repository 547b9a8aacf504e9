//! What a salvage has saved, and what it could not.

use std::collections::BTreeSet;
use std::fmt;

use bytes::Bytes;

/// The result of a salvage.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Report {
    /// The revision at which the new member starts.
    pub revision: i64,
    /// The number of saved keys, including the stale ones.
    pub keys: usize,
    /// The number of saved leases.
    pub leases: usize,
    /// The number of saved users.
    pub users: usize,
    /// The number of saved roles.
    pub roles: usize,
    /// Whether clients of the result must log in.
    pub authentication: Authentication,
    /// Keys that were left out because their value is damaged.
    pub lost: BTreeSet<Bytes>,
    /// Keys that are absent, but may have existed.
    pub maybe_lost: BTreeSet<Bytes>,
    /// Keys that were saved, but may have had another value or have been deleted.
    pub stale: BTreeSet<Bytes>,
    /// The number of damaged values that were not current.
    pub lost_versions: usize,
    /// Leases that keys name, and that were granted anew.
    pub replaced_leases: BTreeSet<i64>,
    /// The losses that name no keys.
    pub gaps: Vec<Gap>,
    /// The number of flipped bits that were put right.
    pub corrected_bits: usize,
}

impl Report {
    /// Whether the result has everything that the member had.
    pub fn is_complete(&self) -> bool {
        self.severity() == (false, 0, 0)
    }

    /// Whether changes to leases, users, roles and v2 keys may be missing.
    pub fn may_lack_metadata(&self) -> bool {
        self.gaps
            .iter()
            .any(|gap| !matches!(gap, Gap::Revisions(..)))
    }

    /// Orders results from better to worse.
    pub(super) fn severity(&self) -> (bool, usize, usize) {
        let named = self.lost.len() + self.maybe_lost.len() + self.stale.len();
        (!self.gaps.is_empty(), named, self.lost_versions)
    }
}

/// A loss of writes whose keys cannot be known. Both bounds of a range are included.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Gap {
    /// The writes of these revisions.
    Revisions(i64, i64),
    /// These log entries.
    Entries(u64, u64),
    /// The checkpoint.
    Checkpoint,
    /// The end of the log.
    End,
}

impl fmt::Display for Gap {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Revisions(first, last) => write!(
                out,
                "the checkpoint has lost writes between the revisions {first} and {last}"
            ),
            Self::Entries(first, last) => {
                write!(out, "the WAL has lost the entries {first} to {last}")
            }
            Self::Checkpoint => out.write_str(
                "the last checkpoint cannot be identified, so writes may be missing from it",
            ),
            Self::End => out.write_str(
                "the end of the WAL is damaged or missing, with an unknown number of writes",
            ),
        }
    }
}

/// The state of authentication in the result.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Authentication {
    /// It was off.
    #[default]
    Off,
    /// It was on.
    On,
    /// Its state is lost, and it was turned on as a precaution.
    TurnedOn,
    /// Its state is lost, and it is off.
    OffButUnknown,
}

impl fmt::Display for Authentication {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::Off => "Authentication is off, as it was.",
            Self::On => "Authentication is on.",
            Self::TurnedOn => "Authentication was turned ON, since a lost write may have enabled it; --allow-auth-off leaves it off.",
            Self::OffButUnknown => "Authentication is OFF, but may have been on. If so, enable it before clients can reach the member.",
        })
    }
}
