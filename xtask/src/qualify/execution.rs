//! One command under its supervisor: its log, its time limits, and the verdict on it.

use std::fs::File;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use anyhow::Context as _;

use super::record::{Entry, Outcome};
use crate::expected::Expected;
use crate::process::check_interrupt;
use crate::results::{Results, State, Test};

/// It only ends a hang: a release build takes about an hour on two cores.
const SETUP_TIMEOUT: Duration = Duration::from_secs(4 * 60 * 60);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A command that has ended.
pub(super) struct Execution {
    pub(super) end: End,
    results: Results,
    /// The time since the end of the set-up, or else since the start.
    duration: Duration,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    Success,
    Failure,
    Timeout,
    Interrupt,
}

impl Execution {
    /// Runs a supervisor. `timeout` counts from the line that ends the set-up; without it, all is set-up.
    pub(super) fn run(
        command: &mut Command,
        log: &Path,
        timeout: Option<Duration>,
    ) -> anyhow::Result<Self> {
        let context = || format!("failed to create {}", log.display());
        let file = File::create(log).with_context(context)?;
        let reader = BufReader::new(File::open(log).with_context(context)?);
        let child = command.stdout(file.try_clone()?).stderr(file).spawn();
        let mut child = child.context("failed to start the supervisor")?;
        let execution = Self::follow(&mut child, reader, timeout);
        drop(child.stdin.take());
        child.wait().context("failed to wait for the supervisor")?;
        // An interrupt may have reached the command too, and is no failure of it.
        let mut execution = execution?;
        if check_interrupt().is_err() {
            execution.end = End::Interrupt;
        }
        Ok(execution)
    }

    pub(super) fn has_unexpected_failure(&self, expected: &Expected) -> bool {
        let tests = self.results.tests.iter();
        let failed = tests.filter(|test| test.state == State::Failed);
        !expected.surprises(failed).is_empty()
    }

    /// Counts the exit status as a test of this name.
    pub(super) fn count_as_test(&mut self, name: &str) {
        self.results.has_started = true;
        self.results
            .tests
            .insert(Test::of(name, self.end == End::Success));
    }

    pub(super) fn verdict(&self, expected: &Expected) -> Entry {
        let results = &self.results;
        let mut problems = expected.surprises(&results.tests);
        let passed = results.count(State::Passed);
        let failed = results.count(State::Failed);
        let is_in_setup = !results.has_started && results.tests.is_empty();
        match self.end {
            End::Failure if is_in_setup => return Entry::could_not_run("its set-up failed".into()),
            End::Timeout if is_in_setup => {
                return Entry::could_not_run("its set-up timed out".into());
            }
            End::Interrupt => problems.push("it was interrupted".into()),
            End::Timeout => problems.insert(0, "it timed out".into()),
            End::Failure if !results.explain_failure() => {
                problems.push("its command failed".into())
            }
            _ if passed + failed == 0 => problems.push("it ran no test".into()),
            _ => {}
        }
        Entry {
            outcome: if problems.is_empty() {
                Outcome::Passed
            } else {
                Outcome::Failed
            },
            seconds: self.duration.as_secs(),
            passed,
            failed,
            skipped: results.count(State::Skipped),
            problems,
            notes: results.notes.clone(),
            unmet: expected.unmet(results.tests.iter()),
            ..Entry::default()
        }
    }

    fn follow(
        child: &mut Child,
        mut log: BufReader<File>,
        mut timeout: Option<Duration>,
    ) -> anyhow::Result<Self> {
        let mut results = Results::default();
        let mut line = Vec::new();
        let mut start = Instant::now();
        let mut limit = SETUP_TIMEOUT;
        let end = loop {
            // The rest of the log stays unread, since the interrupt may make tests fail.
            if check_interrupt().is_err() {
                break End::Interrupt;
            }
            // The status is taken first, so that the log is complete if there is one.
            let status = child.try_wait()?;
            while log.read_until(b'\n', &mut line)? > 0 && line.ends_with(b"\n") {
                results.read(&String::from_utf8_lossy(&line));
                line.clear();
                if status.is_none() && start.elapsed() > limit {
                    break;
                }
                if let Some(timeout) = timeout.take_if(|_| results.has_started) {
                    start = Instant::now();
                    limit = timeout;
                }
            }
            match status {
                Some(status) if status.success() => break End::Success,
                Some(_) => break End::Failure,
                None if start.elapsed() > limit => break End::Timeout,
                None => std::thread::sleep(POLL_INTERVAL),
            }
        };
        results.read(&String::from_utf8_lossy(&line));
        Ok(Self {
            end,
            results,
            duration: start.elapsed(),
        })
    }
}
