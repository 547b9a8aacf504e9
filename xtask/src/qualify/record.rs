//! The committed record: the latest result of each shard.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use anyhow::Context as _;
use serde::{Deserialize, Serialize};

/// The record's path in the workspace.
pub(super) const FILE: &str = "tests/qualify/record.yaml";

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
    /// It has passed under a key under which it had failed.
    Flaky,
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
    /// The key of the last failure. It outlives other results, so that undoing an edit does not hide a flaky shard.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) failed_key: Option<String>,
}

impl Record {
    pub(super) fn read(workspace: &Path) -> anyhow::Result<Self> {
        let context = || format!("failed to read {FILE}");
        let text = match fs::read_to_string(workspace.join(FILE)) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Self::default()),
            text => text.with_context(context)?,
        };
        Ok(Self(serde_norway::from_str(&text).with_context(context)?))
    }

    /// The file's content. It has a line for each shard, so that the records of two machines can be merged.
    pub(super) fn text(&self) -> anyhow::Result<String> {
        let mut text = HEADER.to_owned();
        for (id, entry) in &self.0 {
            text += &format!("{id}: {}\n", serde_json::to_string(entry)?);
        }
        Ok(text)
    }

    /// Adds a result in the light of the previous one. A failure is remembered only if it `can_be_flaky`.
    pub(super) fn add(&mut self, id: String, mut entry: Entry, can_be_flaky: bool) {
        shorten(&mut entry.problems);
        let previous = self.0.entry(id).or_default();
        let has_run = previous.key == entry.key && previous.outcome != Outcome::CouldNotRun;
        entry.failed_key.clone_from(&previous.failed_key);
        match entry.outcome {
            Outcome::CouldNotRun if has_run => return,
            Outcome::Failed if can_be_flaky => entry.failed_key = Some(entry.key.clone()),
            Outcome::Passed if entry.failed_key.as_ref() == Some(&entry.key) => {
                entry.outcome = Outcome::Flaky;
                if has_run {
                    entry.problems.clone_from(&previous.problems);
                }
            }
            _ => {}
        }
        *previous = entry;
    }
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
