//! The committed record: the latest result of each shard, and its failures whose cause no commit has named.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use anyhow::Context as _;
use serde::{Deserialize, Serialize};

use crate::checkout::git;

/// The record's path in the workspace.
pub(super) const FILE: &str = "tests/qualify/record.yaml";

/// The trailer by which a commit names the cause of a shard's earlier failures.
pub(super) const TRAILER: &str = "Cause-of";

const HEADER: &str = "# Written by `cargo xtask qualify`; see docs/contribute/releasing.md.\n";
/// How many of a shard's problems are kept. Its log has all.
const PROBLEMS_MAX: usize = 5;
const PROBLEM_LENGTH_MAX: usize = 240;

/// The results by the ID of their shard.
#[derive(Default)]
pub(super) struct Record(pub(super) BTreeMap<String, Entry>);

#[derive(Clone, Copy, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Outcome {
    Passed,
    Failed,
    /// A need was missing, or the set-up failed.
    #[default]
    CouldNotRun,
}

/// The result of a shard.
#[derive(Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct Entry {
    pub(super) outcome: Outcome,
    pub(super) key: String,
    /// The part of the key that must stay the same for a pass to be kept after a fix.
    pub(super) definition: String,
    pub(super) commit: String,
    /// The last fix after which this pass was kept without another run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) predates: Option<String>,
    /// When it ended, in seconds since 1970.
    pub(super) time: u64,
    /// Its duration without set-up.
    pub(super) seconds: u64,
    pub(super) passed: usize,
    pub(super) failed: usize,
    pub(super) skipped: usize,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) problems: Vec<String>,
    /// The suite's expected failures and skips that did not occur in this shard.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) unmet: Vec<String>,
    /// What the shard has said of its inputs that are not among the sources.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) notes: Vec<String>,
    /// They outlive later results, since a rare fault passes most runs.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) open: Vec<Failure>,
}

/// A failure whose cause is not known.
#[derive(Clone, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Failure {
    pub(super) commit: String,
    pub(super) problems: Vec<String>,
}

impl Record {
    /// Leaves out the failures that a later commit has explained.
    pub(super) fn read(workspace: &Path) -> anyhow::Result<Self> {
        let context = || format!("failed to read {FILE}");
        let text = match fs::read_to_string(workspace.join(FILE)) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Self::default()),
            text => text.with_context(context)?,
        };
        let mut record = Self(serde_norway::from_str(&text).with_context(context)?);
        for (id, entry) in &mut record.0 {
            entry.open.retain(|it| !it.is_explained(workspace, id));
        }
        Ok(record)
    }

    /// The file's content. It has a line for each shard, so that the records of two machines can be merged.
    pub(super) fn text(&self) -> anyhow::Result<String> {
        let mut text = HEADER.to_owned();
        for (id, entry) in &self.0 {
            text += &format!("{id}: {}\n", serde_json::to_string(entry)?);
        }
        Ok(text)
    }

    /// Adds a result in the light of the previous one. A failure stays open only if it `needs_cause`.
    pub(super) fn add(&mut self, id: String, mut entry: Entry, needs_cause: bool) {
        shorten(&mut entry.problems);
        let previous = self.0.entry(id).or_default();
        let has_run = previous.key == entry.key && previous.outcome != Outcome::CouldNotRun;
        if entry.outcome == Outcome::CouldNotRun && has_run {
            return;
        }
        entry.open = std::mem::take(&mut previous.open);
        let failure = Failure {
            commit: entry.commit.clone(),
            problems: entry.problems.clone(),
        };
        if entry.outcome == Outcome::Failed && needs_cause && !entry.open.contains(&failure) {
            entry.open.push(failure);
        }
        *previous = entry;
    }
}

impl Failure {
    /// False also if the checkout lacks the commit that failed.
    fn is_explained(&self, workspace: &Path, shard: &str) -> bool {
        let format = format!("--format=%(trailers:key={TRAILER},valueonly)");
        let named = git(workspace, &["log", &format, &since(&self.commit)]);
        named.is_ok_and(|named| named.split_whitespace().any(|it| it == shard))
    }
}

/// Git's name for the commits after a recorded one.
pub(super) fn since(commit: &str) -> String {
    format!("{}..HEAD", commit.trim_end_matches('+'))
}

impl Entry {
    /// The commit that was tested, and the fix that it lacks.
    pub(super) fn origin(&self) -> String {
        match &self.predates {
            Some(fix) => format!("{} (before {fix})", self.commit),
            None => self.commit.clone(),
        }
    }

    pub(super) fn could_not_run(problem: String) -> Self {
        Self {
            problems: vec![problem],
            ..Self::default()
        }
    }
}

fn shorten(problems: &mut Vec<String>) {
    let more = problems.len().saturating_sub(PROBLEMS_MAX);
    problems.truncate(PROBLEMS_MAX);
    for problem in problems.iter_mut() {
        // YAML forbids some control characters that JSON leaves unescaped.
        let printable = problem.chars().filter(|it| !it.is_control());
        *problem = printable.take(PROBLEM_LENGTH_MAX).collect();
    }
    if more > 0 {
        problems.push(format!("and {more} more"));
    }
}
