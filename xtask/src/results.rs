//! The results of single tests, as suites print them and `cargo xtask qualify` reads them.
//!
//! Besides the output of libtest and nextest, these lines count. A tab separates a name from its message.
//!
//! ```text
//! == testing                 the set-up is over
//! ok: NAME
//! FAILED: NAME    MESSAGE
//! SKIPPED: NAME    MESSAGE   a test has left out some or all of its checks
//! == note: TEXT              for the record
//! ```

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::fmt;

use crate::say;

const START: &str = "== testing";
const NOTE: &str = "== note: ";

/// How a test ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum State {
    Failed,
    Skipped,
    Passed,
}

/// The result of one test. It is displayed as the line that announces it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Test {
    pub(crate) state: State,
    pub(crate) name: String,
    pub(crate) message: String,
}

/// What a suite's output says so far.
#[derive(Default)]
pub(crate) struct Results {
    /// A set, because a test that runs itself again in new namespaces is reported twice.
    pub(crate) tests: BTreeSet<Test>,
    pub(crate) has_started: bool,
    pub(crate) notes: Vec<String>,
    /// The number of test binaries that have started and not printed their totals.
    open_binaries: usize,
    has_failed_binary: bool,
    uses_nextest: bool,
    /// The test whose name libtest has printed without a result.
    running: Option<String>,
}

/// Announces that the set-up is over.
pub(crate) fn announce_start() -> anyhow::Result<()> {
    say(START)
}

/// Announces a fact that the result depends on.
pub(crate) fn announce_note(text: &str) -> anyhow::Result<()> {
    say(&format!("{NOTE}{text}"))
}

/// Runs a check, and announces it as one test.
pub(crate) fn check(name: &str, run: impl FnOnce() -> anyhow::Result<()>) -> anyhow::Result<()> {
    announce_start()?;
    let outcome = run();
    Test::of(name, outcome.is_ok()).announce()?;
    outcome
}

impl Test {
    pub(crate) fn new(state: State, name: &str, message: &str) -> Self {
        let one_line = |text: &str| Vec::from_iter(text.split_whitespace()).join(" ");
        Self {
            state,
            name: one_line(name),
            message: one_line(message),
        }
    }

    /// A test that has passed or failed.
    pub(crate) fn of(name: &str, has_passed: bool) -> Self {
        let state = if has_passed {
            State::Passed
        } else {
            State::Failed
        };
        Self::new(state, name, "")
    }

    pub(crate) fn announce(&self) -> anyhow::Result<()> {
        say(&self.to_string())
    }
}

impl fmt::Display for Test {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, message, .. } = self;
        match self.state {
            State::Passed => write!(f, "ok: {name}"),
            State::Failed => write!(f, "FAILED: {name}\t{message}"),
            State::Skipped => write!(f, "SKIPPED: {name}\t{message}"),
        }
    }
}

impl Results {
    /// Reads the next line of output.
    pub(crate) fn read(&mut self, line: &str) {
        let line = line.trim_end_matches(['\r', '\n']);
        // nextest indents the output of tests.
        if let Some(rest) = line.trim_start().strip_prefix("SKIPPED: ") {
            let (name, message) = rest.split_once('\t').unwrap_or((rest, ""));
            self.add(State::Skipped, name, message);
        } else if let Some(name) = line.strip_prefix("ok: ") {
            self.add(State::Passed, name, "");
        } else if let Some(rest) = line.strip_prefix("FAILED: ") {
            let (name, message) = rest.split_once('\t').unwrap_or((rest, ""));
            self.add(State::Failed, name, message);
        } else if let Some(note) = line.strip_prefix(NOTE) {
            self.notes.push(note.to_owned());
        } else if line == START {
            self.has_started = true;
        } else {
            self.read_nextest(line.trim());
            self.read_libtest(line.trim());
        }
    }

    pub(crate) fn count(&self, state: State) -> usize {
        self.tests.iter().filter(|test| test.state == state).count()
    }

    /// Whether failed tests account for a non-zero exit status: every test binary ran to its end, and one failed.
    pub(crate) fn explain_failure(&self) -> bool {
        self.has_failed_binary && self.open_binaries == 0 && self.count(State::Failed) > 0
    }

    fn add(&mut self, state: State, name: &str, message: &str) {
        self.tests.insert(Test::new(state, name, message));
    }

    fn read_libtest(&mut self, line: &str) {
        let named = line
            .strip_prefix("test ")
            .and_then(|it| it.split_once(" ..."));
        if let Some((name, rest)) = named {
            self.running = Some(name.to_owned());
            // With one thread, what the test prints comes between its name and its result.
            return self.read(rest.trim_start());
        }
        if self.uses_nextest {
            return;
        }
        if counts_tests(line, "running") {
            self.has_started = true;
            self.open_binaries += 1;
        } else if let Some(totals) = line.strip_prefix("test result: ") {
            self.open_binaries = self.open_binaries.saturating_sub(1);
            self.has_failed_binary |= totals.starts_with("FAILED");
        }
        let (state, message) = match line.split(',').next() {
            Some("ok") => (State::Passed, ""),
            Some("FAILED") => (State::Failed, ""),
            Some("ignored") => (State::Skipped, line),
            _ => return,
        };
        if let Some(name) = self.running.take() {
            self.add(state, &name, message);
        }
    }

    /// Reads a line such as `PASS [ 0.5s] (1/9) store wal::reopens`.
    fn read_nextest(&mut self, line: &str) {
        if counts_tests(line, "Starting") {
            self.has_started = true;
            self.uses_nextest = true;
        }
        let Some((status, rest)) = line.split_once(" [") else {
            return;
        };
        let Some((_, name)) = rest.split_once("s] ").filter(|_| self.uses_nextest) else {
            return;
        };
        let name = name.split_once(") ").map_or(name, |(_, name)| name);
        let status = status.trim_end_matches(" + LEAK");
        match status.rsplit(' ').next().unwrap_or_default() {
            "PASS" | "LEAK" => self.add(State::Passed, name, ""),
            "FAIL" | "TIMEOUT" | "TMT" => self.add(State::Failed, name, ""),
            signal if signal.starts_with("SIG") => self.add(State::Failed, name, signal),
            _ => {}
        }
    }
}

/// Whether the line begins like `running 3 tests`.
fn counts_tests(line: &str, verb: &str) -> bool {
    let words = Vec::from_iter(line.split(' ').take(3));
    matches!(words[..], [first, count, "test" | "tests"] if first == verb && count.parse::<u64>().is_ok())
}
