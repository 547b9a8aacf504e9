//! A run: which shards are due and in what order, their set-ups, and the saving of each result.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant, UNIX_EPOCH};

use anyhow::{Context as _, ensure};

use super::execution::{End, Execution};
use super::keys::{Keys, definition};
use super::record::{self, Entry, Outcome, Record};
use super::status::{self, Standing, Summary};
use super::table::{Job, Table};
use super::{page, supervisor};
use crate::checkout::git;
use crate::needs;
use crate::{process, say};

/// It has the logs, the locks, and the output of each set-up.
const DIRECTORY: &str = "target/qualify";
/// Over more commits that change the product, no pass is kept.
const FIXES_MAX: usize = 3;

/// The only run in a checkout.
pub(super) struct Runner<'a> {
    workspace: &'a Path,
    table: &'a Table,
    keys: &'a Keys,
    record: Record,
    failed_setups: BTreeSet<&'a str>,
    /// Shards that could not run. The record may still have an earlier pass for them.
    pub(super) blocked: usize,
    _lock: File,
}

impl<'a> Runner<'a> {
    pub(super) fn open(
        workspace: &'a Path,
        table: &'a Table,
        keys: &'a Keys,
    ) -> anyhow::Result<Self> {
        let directory = workspace.join(DIRECTORY);
        let context = || format!("failed to write to {}", directory.display());
        fs::create_dir_all(directory.join("logs")).with_context(context)?;
        let lock = File::create(directory.join("run.lock")).with_context(context)?;
        lock.try_lock()
            .with_context(|| format!("failed to lock {DIRECTORY}: is another run in progress?"))?;
        let supervisor = File::create(workspace.join(supervisor::LOCK)).with_context(context)?;
        if supervisor.try_lock().is_err() {
            say("== waiting for the shard of a killed run to stop")?;
            supervisor.lock().with_context(context)?;
        }
        let mut record = Record::read(workspace)?;
        record
            .0
            .retain(|id, _| table.jobs().any(|job| job.id() == *id));
        Ok(Self {
            workspace,
            table,
            keys,
            record,
            failed_setups: BTreeSet::new(),
            blocked: 0,
            _lock: lock,
        })
    }

    /// Runs those of the shards that are due and fit into the budget.
    pub(super) fn run(
        &mut self,
        jobs: &[Job<'a>],
        budget: Option<Duration>,
        again: bool,
    ) -> anyhow::Result<()> {
        let start = Instant::now();
        process::catch_interrupts()?;
        let mut due = self.due(jobs, again);
        due.retain(|job| budget.is_none_or(|budget| status::duration(*job, &self.record) < budget));
        let runnable = self.check_needs(due)?;
        self.save()?;
        for job in runnable {
            let duration = status::duration(job, &self.record);
            let fits = || budget.is_none_or(|budget| start.elapsed() + duration <= budget);
            if !fits() {
                continue;
            }
            let entry = match job.suite.setup.as_deref() {
                Some(name) if !self.set_up(name, job)? => {
                    Entry::could_not_run(format!("the set-up {name} failed"))
                }
                _ if !fits() => continue,
                _ => self.test(job)?,
            };
            for problem in &entry.problems {
                say(&format!("   {problem}"))?;
            }
            self.add(job, entry)?;
            self.save()?;
            say(&format!(
                "== {}: {}",
                job.id(),
                Standing::of(job, self.keys, &self.record)
            ))?;
            process::check_interrupt()?;
        }
        Ok(())
    }

    /// Lets stale passes stand for the current sources, and marks them as predating this commit.
    pub(super) fn keep_passes(&mut self, touched: &[Job<'_>]) -> anyhow::Result<()> {
        let fix = commit(self.workspace)?;
        ensure!(
            !fix.ends_with('+'),
            "commit the fix first, since the record names its commit"
        );
        for job in self.table.jobs() {
            let id = job.id();
            let key = self.keys.of(job);
            let Some(entry) = self.record.0.get_mut(&id) else {
                continue;
            };
            let has_run_on_fix = entry.key == key && entry.predates.is_none();
            if entry.outcome != Outcome::Passed || has_run_on_fix {
                continue;
            }
            let is_touched = job.suite.after_every_fix || touched.iter().any(|it| it.id() == id);
            let is_redefined = entry.definition != definition(self.table, job)?;
            let is_too_old = fixes_since(self.workspace, self.table, &entry.commit)? > FIXES_MAX;
            if is_touched || is_redefined || is_too_old || !entry.open.is_empty() {
                entry.key.clear();
                // Otherwise the next fix could keep it.
                entry.definition.clear();
                say(&format!("== {id}: must run again"))?;
            } else {
                key.clone_into(&mut entry.key);
                entry.predates = Some(fix.clone());
            }
        }
        self.save()
    }

    /// The shards to run: first those that have failed, then those without a result, then the oldest.
    fn due(&self, jobs: &[Job<'a>], again: bool) -> Vec<Job<'a>> {
        let mut due = jobs.to_vec();
        due.retain(|job| {
            let standing = Standing::of(*job, self.keys, &self.record);
            again || !matches!(standing, Standing::Passed | Standing::Flaky)
        });
        due.sort_by_key(|job| match self.record.0.get(&job.id()) {
            Some(entry) => (
                entry.outcome != Outcome::Failed && entry.open.is_empty(),
                entry.time,
            ),
            None => (true, 0),
        });
        due
    }

    /// Names all that is missing, and returns the shards that can run without it.
    fn check_needs(&mut self, jobs: Vec<Job<'a>>) -> anyhow::Result<Vec<Job<'a>>> {
        let mut runnable = Vec::new();
        let mut blocked = BTreeMap::<String, BTreeSet<&str>>::new();
        for job in jobs {
            let missing = Vec::from_iter(
                self.table
                    .needs(job.suite)
                    .into_iter()
                    .filter_map(needs::missing),
            );
            if missing.is_empty() {
                runnable.push(job);
                continue;
            }
            self.add(
                job,
                Entry::could_not_run(format!("it needs {}", missing.join(", "))),
            )?;
            for need in missing {
                blocked.entry(need).or_default().insert(&job.suite.name);
            }
        }
        for (need, suites) in blocked {
            say(&format!(
                "missing: {need}, for {}",
                Vec::from_iter(suites).join(", ")
            ))?;
        }
        Ok(runnable)
    }

    /// Runs a set-up unless its output is current, and returns whether that is there now.
    fn set_up(&mut self, name: &'a str, job: Job<'_>) -> anyhow::Result<bool> {
        let setup = &self.table.setups[name];
        let out = self.output_of(name);
        let stamp = out.join("key");
        let key = self.keys.of_setup(name);
        let is_complete = || setup.exports.values().all(|path| out.join(path).exists());
        if is_complete() && fs::read_to_string(&stamp).is_ok_and(|built| built == key) {
            return Ok(true);
        }
        if self.failed_setups.contains(name) {
            return Ok(false);
        }
        let context = || format!("failed to replace {}", out.display());
        if out.exists() {
            fs::remove_dir_all(&out).with_context(context)?;
        }
        fs::create_dir_all(&out).with_context(context)?;
        let mut command = self.command(&setup.run);
        let execution = self.execute(
            job,
            &format!("setup/{name}"),
            command.env("OUT", &out),
            None,
        )?;
        process::check_interrupt()?;
        if execution.end != End::Success || !is_complete() {
            self.failed_setups.insert(name);
            return Ok(false);
        }
        replace(&stamp, key)?;
        Ok(true)
    }

    fn test(&self, job: Job<'_>) -> anyhow::Result<Entry> {
        let suite = job.suite;
        let mut command = self.command(&job.shard.run);
        if let Some(name) = &suite.setup {
            for (variable, path) in &self.table.setups[name].exports {
                command.env(variable, self.output_of(name).join(path));
            }
        }
        let timeout = (!suite.is_build).then(|| self.table.timeout(suite));
        let mut execution = self.execute(job, &job.id(), &mut command, timeout)?;
        let expected = self.table.expected.of(&suite.name).on_this_machine();
        if !execution.has_unexpected_failure(&expected) {
            process::check_interrupt()?;
        }
        if suite.is_build {
            execution.count_as_test(&suite.name);
        }
        Ok(execution.verdict(&expected))
    }

    /// Runs a command for a shard. Its log gets a new number, so that a rerun keeps the log of a failure.
    fn execute(
        &self,
        job: Job<'_>,
        name: &str,
        command: &mut Command,
        timeout: Option<Duration>,
    ) -> anyhow::Result<Execution> {
        let stem = name.replace('/', "-");
        let mut logs = (1..=u32::MAX).map(|number| format!("{DIRECTORY}/logs/{stem}.{number}.log"));
        let log = logs
            .find(|log| !self.workspace.join(log).exists())
            .context("failed to name the log")?;
        self.keys.check_unchanged(self.workspace, job)?;
        say(&format!("== {name}: running, see {log}"))?;
        let execution = Execution::run(command, &self.workspace.join(log), timeout)?;
        self.keys.check_unchanged(self.workspace, job)?;
        Ok(execution)
    }

    fn command(&self, script: &str) -> Command {
        let mut command = supervisor::command(script);
        for (name, _) in std::env::vars_os() {
            let text = name.to_string_lossy().into_owned();
            if text.starts_with("PINTLE_") && !self.table.inherited.contains(&text) {
                command.env_remove(name);
            }
        }
        command.current_dir(self.workspace).envs([
            ("CARGO_TERM_COLOR", "never"),
            // nextest would hide the tests that pass, and with them their skips.
            ("NEXTEST_STATUS_LEVEL", "pass"),
            ("NEXTEST_SUCCESS_OUTPUT", "immediate"),
        ]);
        command
    }

    fn output_of(&self, setup: &str) -> PathBuf {
        self.workspace.join(DIRECTORY).join(setup)
    }

    fn add(&mut self, job: Job<'_>, mut entry: Entry) -> anyhow::Result<()> {
        self.blocked += usize::from(entry.outcome == Outcome::CouldNotRun);
        // A compiler is not flaky: if it passes on the same sources, the machine was at fault. Its exit status counts
        // as one failure, so any further one is that of a doctest.
        let needs_cause = !job.suite.is_build || entry.failed > 1;
        entry.key = self.keys.of(job).to_owned();
        entry.definition = definition(self.table, job)?;
        entry.commit = commit(self.workspace)?;
        entry.time = UNIX_EPOCH.elapsed()?.as_secs();
        self.record.add(job.id(), entry, needs_cause);
        Ok(())
    }

    fn save(&self) -> anyhow::Result<()> {
        replace(&self.workspace.join(record::FILE), &self.record.text()?)?;
        let jobs = Vec::from_iter(self.table.jobs());
        let summaries = Summary::of_suites(&jobs, self.keys, &self.record);
        replace(
            &self.workspace.join(page::FILE),
            &page::text(&summaries, &self.table.expected),
        )
    }
}

/// The checked-out commit, with `+` if more than the results differ from it.
fn commit(workspace: &Path) -> anyhow::Result<String> {
    let commit = git(workspace, &["rev-parse", "--short=8", "HEAD"])?;
    let [record, page] = [record::FILE, page::FILE].map(|file| format!(":!{file}*"));
    let changes = git(
        workspace,
        &[
            "--no-optional-locks",
            "status",
            "--porcelain",
            "--",
            &record,
            &page,
        ],
    )?;
    Ok(if changes.is_empty() {
        commit
    } else {
        commit + "+"
    })
}

/// How many commits have changed the product after a recorded one.
fn fixes_since(workspace: &Path, table: &Table, commit: &str) -> anyhow::Result<usize> {
    let range = record::since(commit);
    let mut arguments = vec!["rev-list", "--count", &range, "--"];
    arguments.extend(table.product.iter().map(String::as_str));
    Ok(git(workspace, &arguments)?.parse()?)
}

/// Replaces a file atomically.
fn replace(path: &Path, text: &str) -> anyhow::Result<()> {
    let mut temporary = path.as_os_str().to_owned();
    temporary.push(".new");
    let write = || {
        let mut file = File::create(&temporary)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        fs::rename(&temporary, path)
    };
    write().with_context(|| format!("failed to write {}", path.display()))
}
