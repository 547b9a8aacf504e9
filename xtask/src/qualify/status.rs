//! Where each shard and suite stands, given the record and the current keys.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use super::keys::Keys;
use super::record::{Entry, Failure, Outcome, Record, TRAILER};
use super::table::Job;

/// The worst comes first. A suite stands as its worst shard does.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Standing {
    Failed,
    /// It has passed, and has an open failure.
    Flaky,
    CouldNotRun,
    NotRun,
    /// Its result has another key.
    Stale,
    Passed,
}

/// The selected shards of one suite.
pub(super) struct Summary {
    standing: Standing,
    /// The values of [`COLUMNS`].
    pub(super) cells: [String; COLUMNS.len()],
    pub(super) notes: Vec<String>,
    /// Whether every shard has run on the present product, so that no result was kept over a fix.
    pub(super) is_fresh: bool,
    /// The time for the shards that have not passed.
    remaining: Duration,
}

pub(super) const COLUMNS: [&str; 8] = [
    "suite", "result", "shards", "passed", "failed", "skipped", "minutes", "commit",
];

/// How long a shard took when it passed, or else its estimate.
pub(super) fn duration(job: Job<'_>, record: &Record) -> Duration {
    Duration::from_secs(measured_seconds(job, record).unwrap_or(job.shard.minutes * 60))
}

/// The table for a terminal.
pub(super) fn text(summaries: &[Summary]) -> String {
    let row = |[suite, result, numbers @ .., commit]: [&str; COLUMNS.len()]| {
        let numbers = numbers.map(|number| format!("{number:>8}")).concat();
        format!("{suite:<23} {result:<13}{numbers}  {commit}")
            .trim_end()
            .to_owned()
            + "\n"
    };
    let mut text = row(COLUMNS);
    for summary in summaries {
        text += &row(summary.cells.each_ref().map(String::as_str));
        text.extend(summary.notes.iter().map(|note| format!("    {note}\n")));
    }
    let remaining = minutes(summaries.iter().map(|it| it.remaining).sum());
    if remaining > 0 {
        text += &format!(
            "About {remaining} min of tests remain, without set-up; ~ marks an estimate.\n"
        );
    }
    text
}

impl Standing {
    pub(super) fn of(job: Job<'_>, keys: &Keys, record: &Record) -> Self {
        match record.0.get(&job.id()) {
            None => Self::NotRun,
            Some(entry) if entry.key != keys.of(job) => Self::Stale,
            Some(entry) if entry.outcome == Outcome::Passed && !entry.open.is_empty() => {
                Self::Flaky
            }
            Some(entry) => entry.outcome.into(),
        }
    }
}

impl From<Outcome> for Standing {
    fn from(outcome: Outcome) -> Self {
        match outcome {
            Outcome::Passed => Self::Passed,
            Outcome::Failed => Self::Failed,
            Outcome::CouldNotRun => Self::CouldNotRun,
        }
    }
}

impl fmt::Display for Standing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Failed => "failed",
            Self::Flaky => "flaky",
            Self::CouldNotRun => "could-not-run",
            Self::NotRun => "not-run",
            Self::Stale => "stale",
            Self::Passed => "passed",
        })
    }
}

impl Summary {
    pub(super) fn of_suites(jobs: &[Job<'_>], keys: &Keys, record: &Record) -> Vec<Self> {
        let suites = jobs.chunk_by(|one, next| one.suite.name == next.suite.name);
        suites.map(|jobs| Self::new(jobs, keys, record)).collect()
    }

    pub(super) fn is_green(&self) -> bool {
        self.standing == Standing::Passed
    }

    fn new(jobs: &[Job<'_>], keys: &Keys, record: &Record) -> Self {
        let suite = jobs[0].suite;
        let standing_of = |job: &Job<'_>| Standing::of(*job, keys, record);
        let entries = Vec::from_iter(jobs.iter().filter_map(|job| record.0.get(&job.id())));
        let mut standing = jobs
            .iter()
            .map(standing_of)
            .fold(Standing::Passed, Ord::min);
        let mut notes = Vec::from_iter(jobs.iter().flat_map(|job| notes(*job, keys, record)));
        if standing == Standing::Passed && jobs.len() == suite.shards.len() {
            let is_unmet = |label: &&String| entries.iter().all(|it| it.unmet.contains(label));
            for label in entries[0].unmet.iter().filter(is_unmet) {
                standing = Standing::Failed;
                notes.push(format!(
                    "{}: expected, but in no shard: {label}",
                    suite.name
                ));
            }
            let passed: usize = entries.iter().map(|it| it.passed).sum();
            if passed < suite.least_passed {
                standing = Standing::Failed;
                notes.push(format!(
                    "{}: {passed} tests have passed, and at least {} must",
                    suite.name, suite.least_passed
                ));
            }
        }
        let open = Vec::from_iter(
            jobs.iter()
                .filter(|job| standing_of(job) != Standing::Passed),
        );
        let count = |field: fn(&Entry) -> usize| {
            entries
                .iter()
                .copied()
                .map(field)
                .sum::<usize>()
                .to_string()
        };
        let is_measured = jobs
            .iter()
            .all(|job| measured_seconds(*job, record).is_some());
        let total = minutes(jobs.iter().map(|job| duration(*job, record)).sum());
        let commits = BTreeSet::from_iter(entries.iter().map(|entry| entry.origin()));
        let is_fresh = |job: &Job<'_>| {
            let entry = record.0.get(&job.id());
            entry.is_some_and(|it| it.key == keys.of(*job) && it.predates.is_none())
        };
        Self {
            standing,
            is_fresh: jobs.iter().all(is_fresh),
            cells: [
                suite.name.clone(),
                standing.to_string(),
                format!("{}/{}", jobs.len() - open.len(), suite.shards.len()),
                count(|entry| entry.passed),
                count(|entry| entry.failed),
                count(|entry| entry.skipped),
                format!("{}{total}", if is_measured { "" } else { "~" }),
                Vec::from_iter(commits).join(" "),
            ],
            notes,
            remaining: open.iter().map(|job| duration(**job, record)).sum(),
        }
    }
}

fn notes(job: Job<'_>, keys: &Keys, record: &Record) -> Vec<String> {
    let id = job.id();
    let Some(entry) = record.0.get(&id) else {
        return Vec::new();
    };
    let open = entry.open.iter().map(|Failure { commit, problems }| {
        let problems = problems.join("; ");
        format!("{id}: {problems}; open since {commit}, until a commit has the trailer `{TRAILER}: {id}`")
    });
    let mut notes = Vec::from_iter(open);
    if entry.key != keys.of(job) {
        notes.push(format!(
            "{id}: {} at {}, before a change",
            Standing::from(entry.outcome),
            entry.commit
        ));
        return notes;
    }
    let is_listed = entry
        .open
        .last()
        .is_some_and(|it| it.problems == entry.problems);
    let problems = entry.problems.iter().filter(|_| !is_listed);
    notes.extend(problems.chain(&entry.notes).map(|it| format!("{id}: {it}")));
    let max_minutes = job.max_minutes();
    if entry.seconds > max_minutes * 60 && !job.suite.is_build {
        notes.push(format!(
            "{id}: it took more than {max_minutes} minutes, and should be split"
        ));
    }
    notes
}

fn measured_seconds(job: Job<'_>, record: &Record) -> Option<u64> {
    let entry = record.0.get(&job.id())?;
    (entry.outcome == Outcome::Passed).then_some(entry.seconds)
}

fn minutes(duration: Duration) -> u64 {
    duration.as_secs().div_ceil(60)
}
