//! The list of tests that are expected to fail or to skip themselves, and the comparison of results with it.

#[cfg(test)]
mod tests;

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, ensure};
use rustix::thread::{CapabilitySet, capability_is_in_bounding_set};
use serde::{Deserialize, Serialize};

use crate::results::{State, Test};
use crate::run_quietly;

/// The list's path in the workspace.
pub(crate) const FILE: &str = "tests/qualify/expected.yaml";

/// Entries of the list.
#[derive(Clone, Default, Deserialize, Serialize)]
pub(crate) struct Expected(pub(crate) Vec<Entry>);

/// Tests that do not pass. Its serialized form has only the fields that decide about a suite's result.
#[derive(Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Entry {
    #[serde(skip_serializing)]
    pub(crate) suites: Vec<String>,
    pub(crate) outcome: Outcome,
    /// A part of the test's name, in which `*` stands for any text.
    #[serde(default)]
    test: String,
    /// The same for its message.
    #[serde(default)]
    message: String,
    /// The entry applies only on a machine that lacks this.
    without: Option<Feature>,
    #[serde(skip_serializing)]
    pub(crate) reason: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Outcome {
    Failed,
    Skipped,
    /// The e2e suite is told not to run the test.
    Omitted,
}

#[derive(Clone, Copy, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Feature {
    CgroupV1,
    CgroupV2,
    CapSysResource,
    Sctp,
    Dummy,
    NfsServer,
}

impl Expected {
    pub(crate) fn read(workspace: &Path) -> anyhow::Result<Self> {
        let text = fs::read_to_string(workspace.join(FILE));
        let parsed = text.map_err(Into::into).and_then(|text| Self::parse(&text));
        parsed.with_context(|| format!("failed to read {FILE}"))
    }

    pub(crate) fn parse(text: &str) -> anyhow::Result<Self> {
        let expected: Self = serde_norway::from_str(text)?;
        for (number, entry) in (1..).zip(&expected.0) {
            let is_specific = |pattern: &str| !pattern.trim_matches(['*', ' ']).is_empty();
            let is_skip = entry.outcome == Outcome::Skipped;
            ensure!(
                is_specific(&entry.test) || is_skip && is_specific(&entry.message),
                "entry {number} names no test"
            );
            ensure!(
                !entry.reason.trim().is_empty(),
                "entry {number} has no reason"
            );
        }
        Ok(expected)
    }

    /// The entries of one suite.
    pub(crate) fn of(&self, suite: &str) -> Self {
        let has_suite = |entry: &&Entry| entry.suites.iter().any(|it| it == suite);
        Self(self.0.iter().filter(has_suite).cloned().collect())
    }

    /// The entries that apply on this machine.
    pub(crate) fn on_this_machine(mut self) -> Self {
        self.0
            .retain(|entry| !entry.without.is_some_and(Feature::is_present));
        self
    }

    /// Describes each failure and skip that is not listed, and each pass of a listed test.
    pub(crate) fn surprises<'a>(&self, tests: impl IntoIterator<Item = &'a Test>) -> Vec<String> {
        let describe = |test: &Test| {
            let what = match test.state {
                State::Passed if self.0.iter().any(|it| it.forbids_pass(test)) => "unexpected pass",
                State::Passed => return None,
                _ if self.0.iter().any(|it| it.covers(test)) => return None,
                State::Failed => "failure",
                State::Skipped => "unexpected skip",
            };
            Some(join(&[what, &test.name, &test.message]))
        };
        tests.into_iter().filter_map(describe).collect()
    }

    /// Fails if there is a [surprise](Self::surprises), or if every test skipped itself.
    pub(crate) fn check(&self, tests: &[Test]) -> anyhow::Result<()> {
        let surprises = self.surprises(tests);
        ensure!(
            surprises.is_empty(),
            "these results differ from {FILE}:\n{}",
            surprises.join("\n")
        );
        ensure!(!tests.is_empty(), "no test matches the selection");
        ensure!(
            tests.iter().any(|test| test.state != State::Skipped),
            "every test skipped itself"
        );
        Ok(())
    }

    /// The labels of the expected failures and skips that did not occur.
    pub(crate) fn unmet<'a>(&self, tests: impl Iterator<Item = &'a Test> + Clone) -> Vec<String> {
        let entries = self.0.iter().filter(|it| it.outcome != Outcome::Omitted);
        let unmet = entries.filter(|entry| !tests.clone().any(|test| entry.covers(test)));
        unmet.map(Entry::label).collect()
    }

    /// Regular expressions for the names of the omitted tests.
    pub(crate) fn omitted(&self) -> impl Iterator<Item = String> {
        let translate = |character: char| match character {
            '*' => ".*".to_owned(),
            _ if character.is_ascii_punctuation() => format!(r"\{character}"),
            _ => character.to_string(),
        };
        let omitted = self.0.iter().filter(|it| it.outcome == Outcome::Omitted);
        omitted.map(move |entry| entry.test.chars().map(translate).collect())
    }
}

impl Entry {
    pub(crate) fn label(&self) -> String {
        join(&[&self.test, &self.message])
    }

    fn covers(&self, test: &Test) -> bool {
        let has_outcome = matches!(
            (self.outcome, test.state),
            (Outcome::Failed, State::Failed) | (Outcome::Skipped, State::Skipped)
        );
        has_outcome && contains(&test.name, &self.test) && contains(&test.message, &self.message)
    }

    /// A skip that is listed by its message says nothing about the tests that do not print it.
    fn forbids_pass(&self, test: &Test) -> bool {
        (self.outcome == Outcome::Failed || self.message.is_empty())
            && contains(&test.name, &self.test)
    }
}

impl Feature {
    fn is_present(self) -> bool {
        let exists = |path: &str| Path::new(path).exists();
        let has_module = |name: &str| {
            exists(&format!("/sys/module/{name}"))
                || run_quietly(Command::new("modprobe").args(["--dry-run", name])).is_ok()
        };
        match self {
            Self::CgroupV2 => exists("/sys/fs/cgroup/cgroup.controllers"),
            Self::CapSysResource => {
                capability_is_in_bounding_set(CapabilitySet::SYS_RESOURCE) == Ok(true)
            }
            Self::CgroupV1 => exists("/sys/fs/cgroup/devices/devices.list"),
            Self::Sctp => has_module("sctp"),
            Self::Dummy => has_module("dummy"),
            Self::NfsServer => exists("/usr/sbin/rpc.nfsd") && has_module("nfsd"),
        }
    }
}

/// Whether the text has the pieces between the pattern's stars, in their order.
fn contains(text: &str, pattern: &str) -> bool {
    let mut pieces = pattern.split('*');
    pieces
        .try_fold(text, |rest, piece| Some(rest.split_once(piece)?.1))
        .is_some()
}

fn join(parts: &[&str]) -> String {
    Vec::from_iter(parts.iter().copied().filter(|part| !part.is_empty())).join(": ")
}
