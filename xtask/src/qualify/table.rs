//! The table of suites. docs/contribute/releasing.md describes its fields.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use serde::{Deserialize, Serialize};

use crate::expected::{self, Expected};

const FILE: &str = "tests/qualify/suites.yaml";

/// A shard that takes longer should be split.
const SHARD_MINUTES: u64 = 15;

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct Table {
    /// After this time of testing, a shard is killed.
    timeout_seconds: u64,
    /// The only `PINTLE_` variables that commands inherit. Others could shrink a suite, or replace its binary.
    #[serde(default)]
    pub(super) inherited: Vec<String>,
    /// Git's pathspecs for the sources that every result depends on.
    pub(super) product: Vec<String>,
    /// Lists of pathspecs, whose names can stand in `sources`.
    #[serde(default)]
    pub(super) groups: BTreeMap<String, Vec<String>>,
    #[serde(default)]
    pub(super) setups: BTreeMap<String, Setup>,
    pub(super) suites: Vec<Suite>,
    #[serde(skip)]
    pub(super) expected: Expected,
}

/// A command that runs once for all suites that name it, and writes to `$OUT`.
#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Setup {
    #[serde(default, skip_serializing)]
    pub(super) needs: Vec<String>,
    #[serde(default, skip_serializing)]
    pub(super) sources: Vec<String>,
    pub(super) run: String,
    /// Variables for these suites, with paths in `$OUT`.
    pub(super) exports: BTreeMap<String, PathBuf>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct Suite {
    pub(super) name: String,
    /// With fewer passing tests in all its shards, it has shrunk.
    #[serde(default)]
    pub(super) least_passed: usize,
    #[serde(default)]
    pub(super) needs: Vec<String>,
    pub(super) setup: Option<String>,
    #[serde(default)]
    pub(super) sources: Vec<String>,
    /// Its work is to compile: all its time is set-up, and its exit status is its one test.
    #[serde(default)]
    pub(super) is_build: bool,
    /// Its passes are never kept across a fix.
    #[serde(default)]
    pub(super) after_every_fix: bool,
    /// Time that each shard has beyond the usual limit and timeout, because its purpose is to last.
    #[serde(default)]
    extra_minutes: u64,
    pub(super) shards: Vec<Shard>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Shard {
    /// The only shard of a suite needs none.
    name: Option<String>,
    /// An estimate for two cores, without set-up.
    pub(super) minutes: u64,
    pub(super) run: String,
}

/// A shard with its suite.
#[derive(Clone, Copy)]
pub(super) struct Job<'a> {
    pub(super) suite: &'a Suite,
    pub(super) shard: &'a Shard,
}

impl Table {
    /// Reads the table and the expected failures.
    pub(super) fn read(workspace: &Path) -> anyhow::Result<Self> {
        let context = || format!("failed to read {FILE}");
        let text = fs::read_to_string(workspace.join(FILE)).with_context(context)?;
        let mut table: Self = serde_norway::from_str(&text).with_context(context)?;
        table.expected = Expected::read(workspace)?;
        table.validate().with_context(context)?;
        Ok(table)
    }

    pub(super) fn jobs(&self) -> impl Iterator<Item = Job<'_>> {
        let suites = self.suites.iter();
        suites.flat_map(|suite| suite.shards.iter().map(move |shard| Job { suite, shard }))
    }

    /// The shards with these names or in these suites; all if there is no name.
    pub(super) fn select(&self, names: &[String]) -> anyhow::Result<Vec<Job<'_>>> {
        let is_named = |job: &Job<'_>, name: &str| job.suite.name == name || job.id() == name;
        for name in names {
            ensure!(
                self.jobs().any(|job| is_named(&job, name)),
                "no suite or shard is named {name}: see --status and {FILE}"
            );
        }
        let is_selected =
            |job: &Job<'_>| names.is_empty() || names.iter().any(|it| is_named(job, it));
        Ok(self.jobs().filter(is_selected).collect())
    }

    /// What a suite and its set-up need.
    pub(super) fn needs<'a>(&'a self, suite: &'a Suite) -> BTreeSet<&'a str> {
        let of_setup = suite.setup.iter().flat_map(|name| &self.setups[name].needs);
        suite
            .needs
            .iter()
            .chain(of_setup)
            .map(String::as_str)
            .collect()
    }

    /// The time of testing after which a shard of this suite is killed.
    pub(super) fn timeout(&self, suite: &Suite) -> Duration {
        Duration::from_secs(self.timeout_seconds + suite.extra_minutes * 60)
    }

    fn validate(&self) -> anyhow::Result<()> {
        let mut names = BTreeSet::new();
        for suite in &self.suites {
            let name = &suite.name;
            ensure!(names.insert(name), "two suites are named {name}");
            ensure!(!suite.shards.is_empty(), "{name} has no shard");
            if let Some(setup) = &suite.setup {
                ensure!(
                    self.setups.contains_key(setup),
                    "no set-up is named {setup}"
                );
            }
        }
        let mut ids = BTreeSet::new();
        for job in self.jobs() {
            ensure!(ids.insert(job.id()), "two shards are named {}", job.id());
        }
        for name in self.expected.0.iter().flat_map(|entry| &entry.suites) {
            ensure!(
                names.contains(name),
                "it lacks the suite {name} of {}",
                expected::FILE
            );
        }
        Ok(())
    }
}

impl Job<'_> {
    /// If it takes longer, it should be split.
    pub(super) fn max_minutes(&self) -> u64 {
        SHARD_MINUTES + self.suite.extra_minutes
    }

    /// Its name in the record and on the command line.
    pub(super) fn id(&self) -> String {
        match &self.shard.name {
            Some(shard) => format!("{}/{shard}", self.suite.name),
            None => self.suite.name.clone(),
        }
    }
}
