//! The failure table as saved JSON and as Markdown.

use std::fmt::Write as _;

use serde::{Deserialize, Serialize};

use super::measurements::{AT_FAULTY, Measurement, Outcome};
use super::misses;

/// What a run saves. A side that did not run has no outcomes.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Results {
    /// The schedule's seed.
    pub(crate) seed: u64,
    /// The number of leases on one stream.
    pub(crate) leases: usize,
    /// The interval of each probe.
    pub(crate) pace_ms: u64,
    /// Pintle's rows.
    pub(crate) ours: Vec<Outcome>,
    /// etcd's rows.
    pub(crate) theirs: Vec<Outcome>,
}

const HEADER: &str = "| fault | failed requests | longest pause, ms | the same at the faulty member | leases lost | \
    leases late | lock overlaps | watch gaps | etcdctl ended | dropped connections | memory, MiB | disk, MiB | warning |\n\
    |---|---|---|---|---|---|---|---|---|---|---|---|---|\n";

impl Results {
    /// Adds another run of the same schedule. Its rows replace those of the same name and side.
    ///
    /// # Errors
    /// If the runs are not comparable.
    pub(crate) fn merge(&mut self, other: Results) -> anyhow::Result<()> {
        let same =
            (self.seed, self.leases, self.pace_ms) == (other.seed, other.leases, other.pace_ms);
        anyhow::ensure!(same, "the runs differ in their seed or load");
        for (old, new) in [
            (&mut self.ours, other.ours),
            (&mut self.theirs, other.theirs),
        ] {
            old.retain(|outcome| find(&new, &outcome.row).is_none());
            old.extend(new);
        }
        Ok(())
    }

    /// The misses of each row that both sides ran.
    #[must_use]
    pub(crate) fn verdicts(&self) -> Vec<(&str, Vec<String>)> {
        let pairs = self
            .ours
            .iter()
            .filter_map(|ours| Some((ours, find(&self.theirs, &ours.row)?)));
        let mut verdicts: Vec<_> = pairs
            .map(|(ours, theirs)| (ours.row.as_str(), misses(ours, theirs)))
            .collect();
        verdicts.sort();
        verdicts
    }
}

/// The table, with Pintle's and etcd's value in each cell, and the verdict.
#[must_use]
pub(crate) fn markdown(results: &Results) -> String {
    let (seed, leases) = (results.seed, results.leases);
    let mut text = format!(
        "Each cell is Pintle / etcd. Seed {seed}, {leases} leases on one stream; * marks authentication and TLS.\n\n{HEADER}"
    );
    let all = results.ours.iter().chain(&results.theirs);
    let mut rows: Vec<_> = all.map(|outcome| (&outcome.row, outcome.secure)).collect();
    rows.sort();
    rows.dedup();
    // Writing to a string does not fail.
    for (row, secure) in rows {
        let [ours, theirs] =
            [&results.ours, &results.theirs].map(|side| find(side, row).map(cells));
        let _ = write!(text, "| {row}{} |", if secure { " *" } else { "" });
        for column in 0..COLUMNS {
            let [ours, theirs] =
                [&ours, &theirs].map(|side| side.as_ref().map_or("-", |cells| &cells[column]));
            let _ = write!(text, " {ours} / {theirs} |");
        }
        text.push('\n');
    }
    let verdicts = results.verdicts();
    if !verdicts.is_empty() {
        let passed = verdicts
            .iter()
            .filter(|(_, misses)| misses.is_empty())
            .count();
        let _ = writeln!(
            text,
            "\n{passed} of {} rows have no miss.\n",
            verdicts.len()
        );
    }
    for (row, misses) in verdicts {
        for miss in misses {
            let _ = writeln!(text, "- {row}: {miss}");
        }
    }
    text
}

const COLUMNS: usize = 12;

fn cells(outcome: &Outcome) -> [String; COLUMNS] {
    let measurements = &outcome.measurements;
    if measurements.total(Measurement::Done) == 0 {
        return std::array::from_fn(|_| "error".to_owned());
    }
    let part = |measurement: Measurement, faulty: bool| {
        let values = measurements
            .of(measurement)
            .filter(|(name, _)| name.ends_with(AT_FAULTY) == faulty);
        measurement.combine(values.map(|(_, value)| value))
    };
    let total = |measurement| measurements.total(measurement).to_string();
    [
        part(Measurement::Failed, false).to_string(),
        part(Measurement::Pause, false).to_string(),
        match part(Measurement::Pause, true) {
            0 => "-".to_owned(),
            pause => pause.to_string(),
        },
        total(Measurement::Lost),
        (measurements.total(Measurement::Late) + measurements.total(Measurement::Unexpired))
            .to_string(),
        total(Measurement::Overlap),
        total(Measurement::Gap),
        total(Measurement::Ended),
        part(Measurement::Dropped, false).to_string(),
        total(Measurement::Memory),
        total(Measurement::Disk),
        if outcome.warning.is_some() {
            "yes"
        } else {
            "no"
        }
        .to_owned(),
    ]
}

fn find<'a>(side: &'a [Outcome], row: &str) -> Option<&'a Outcome> {
    side.iter().find(|outcome| outcome.row == row)
}
