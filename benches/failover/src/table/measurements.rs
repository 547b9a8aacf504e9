//! The measurements of a row, and how per-member samples are aggregated so that both sides can be compared.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Row;

/// A kind of measurement. Less is better, except for [`Measurement::Done`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Measurement {
    /// Requests that failed or timed out.
    Failed,
    /// The longest time between two successes, in milliseconds.
    Pause,
    /// Leases that ended although their client renewed them, or before their TTL.
    Lost,
    /// The longest time by which a lease outlived its TTL, in milliseconds.
    Overdue,
    /// Leases that outlived their TTL by more than a change of leader explains.
    Late,
    /// Unrenewed leases that still exist at the end.
    Unexpired,
    /// Times that a lock or an election had two holders.
    Overlap,
    /// Events that a watch skipped, repeated or never got, and stale reads.
    Gap,
    /// Client connections that ended.
    Dropped,
    /// Long-running etcdctl commands that ended or failed.
    Ended,
    /// HTTP probes without a response.
    Unanswered,
    /// Members that exited by themselves.
    Exited,
    /// Growth of a member's resident memory up to its peak, in MiB.
    Memory,
    /// Growth of a member's data directory, in MiB.
    Disk,
    /// Work that a load completed, which shows that it ran.
    Done,
}

/// Each measurement's values, by client and by the role of the member.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Measurements(BTreeMap<Measurement, BTreeMap<String, u64>>);

/// The result of one row on one side.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Outcome {
    /// The row's name.
    pub row: String,
    /// Whether it ran with authentication and TLS.
    pub secure: bool,
    /// Whether it got as far as the fault.
    pub injected: bool,
    /// What was measured.
    #[serde(rename = "figures")]
    pub measurements: Measurements,
    /// The first warning that names the cause.
    pub warning: Option<String>,
    /// Why the row could not be completed.
    pub error: Option<String>,
}

/// One client's measurement.
#[derive(Debug, Deserialize)]
pub(super) struct Sample {
    #[serde(rename = "figure")]
    pub(super) measurement: Measurement,
    pub(super) name: String,
    /// The member that the client uses or started at, or -1.
    member: isize,
    value: u64,
}

/// The members' roles when a row starts.
#[derive(Debug, Clone, Copy)]
pub(super) struct Roles {
    pub(super) leader: usize,
    /// The member that the fault hits.
    pub(super) faulty: Option<usize>,
    /// A follower that the fault spares.
    pub(super) healthy: usize,
}

/// The end of the name of a value that was taken at the member with the fault.
pub const AT_FAULTY: &str = " at the faulty member";

impl Measurement {
    /// Whether values combine by their maximum rather than their sum.
    pub(super) fn is_peak(self) -> bool {
        matches!(
            self,
            Measurement::Pause | Measurement::Overdue | Measurement::Memory | Measurement::Disk
        )
    }

    pub(super) fn combine(self, values: impl Iterator<Item = u64>) -> u64 {
        match self.is_peak() {
            true => values.max().unwrap_or(0),
            false => values.sum(),
        }
    }
}

impl Measurements {
    /// The named values of one measurement.
    pub fn of(&self, measurement: Measurement) -> impl Iterator<Item = (&str, u64)> {
        let values = self.0.get(&measurement).into_iter().flatten();
        values.map(|(name, value)| (name.as_str(), *value))
    }

    /// One value; 0 if nothing was recorded.
    #[must_use]
    pub fn get(&self, measurement: Measurement, name: &str) -> u64 {
        let value = self.0.get(&measurement).and_then(|values| values.get(name));
        value.copied().unwrap_or(0)
    }

    /// The sum of a measurement's counts, or the greatest of its peaks.
    #[must_use]
    pub(crate) fn total(&self, measurement: Measurement) -> u64 {
        measurement.combine(self.of(measurement).map(|(_, value)| value))
    }

    pub(super) fn add(&mut self, measurement: Measurement, name: &str, value: u64) {
        let values = self.0.entry(measurement).or_default();
        let entry = values.entry(name.to_owned()).or_default();
        *entry = measurement.combine([*entry, value].into_iter());
    }

    /// Adds samples under their members' roles, since the members' numbers differ between runs.
    pub(super) fn extend(&mut self, roles: Roles, samples: Vec<Sample>) {
        for sample in samples {
            let target = match usize::try_from(sample.member) {
                Err(_) => "",
                Ok(member) if Some(member) == roles.faulty => AT_FAULTY,
                Ok(member) if member == roles.leader => " at the leader",
                Ok(_) => " at a follower",
            };
            self.add(sample.measurement, &(sample.name + target), sample.value);
        }
    }
}

impl Outcome {
    pub(super) fn new(row: &Row) -> Outcome {
        Outcome {
            row: row.name(),
            secure: row.secure,
            ..Outcome::default()
        }
    }
}

impl Sample {
    pub(super) fn new(
        measurement: Measurement,
        name: &str,
        member: Option<usize>,
        value: u64,
    ) -> Sample {
        Sample {
            measurement,
            name: name.to_owned(),
            member: member.map_or(-1, usize::cast_signed),
            value,
        }
    }
}
