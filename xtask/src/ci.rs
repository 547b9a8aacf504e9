//! `cargo xtask ci`: the gate.
//!
//! ```text
//! format ─┬▶ tools ─▶ build (Rust) ─┬▶ elections ─▶ tests
//!         └▶ peers (Go) ────────────┼▶ clippy, at the lowest priority
//!                                   └▶ scripts ─▶ guards, likewise
//! ```
//!
//! Tests that depend on elections mostly wait, and run before the heavy ones. The linters use the CPU time that they
//! leave. Each step is a process of its own, so that its CPU time can be recorded.

mod nextest;
mod times;

use std::panic::resume_unwind;
use std::path::Path;
use std::process::Command;
use std::thread::{self, ScopedJoinHandle};
use std::time::Instant;

use anyhow::{Context as _, ensure};
use clap::ValueEnum;

use self::nextest::Selection;
use crate::partition::Partition;
use crate::{
    cargo, codegen, lint, needs, peers, promises, run_visibly, say, structure, test_binaries,
};

/// The options of `cargo xtask ci`.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// Run the tests that are too long for the gate instead, and no linters
    #[arg(long)]
    long: bool,
    /// Run only one part of the tests, and no linters
    #[arg(long, value_name = "K/N")]
    partition: Option<Partition>,
    /// Run only this step; the earlier ones must have run
    #[arg(long, conflicts_with_all = ["long", "partition"])]
    step: Option<Step>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Step {
    Format,
    Tools,
    Build,
    Peers,
    Elections,
    Tests,
    Clippy,
    Scripts,
    Guards,
}

/// Steps that run in this order, with a niceness.
type Sequence = (&'static [Step], u8);

const BUILDS: [Sequence; 2] = [(&[Step::Tools, Step::Build], 0), (&[Step::Peers], 0)];

/// The linters are two sequences, since each has long stretches that use only one core.
const CHECKS: [Sequence; 3] = [
    (&[Step::Elections, Step::Tests], 0),
    (&[Step::Clippy], 19),
    (&[Step::Scripts, Step::Guards], 19),
];

/// These trade memory for about a tenth of the compilers' CPU time: huge pages in rustc, and fewer collections in Go.
/// Tests do not get them, since they would change the programs under test.
const COMPILER_SETTINGS: [(&str, &str); 2] = [
    ("MALLOC_CONF", "thp:always,metadata_thp:always"),
    ("GOGC", "400"),
];

/// Runs all checks and tests, and prints where the time went.
pub(crate) fn run(workspace: &Path, options: &Options) -> anyhow::Result<()> {
    if let Some(step) = options.step {
        return step.run(workspace);
    }
    needs::require("the gate", &["root", "cc", "make", "git", "go", "python3"])
        .context("failed to start; `cargo xtask quick` needs only a C compiler")?;
    crate::run_quietly(Command::new("python3").args(["-c", "import ensurepip"]))
        .context("the gate needs Python's venv module: on Debian, install python3-venv")?;
    let start = Instant::now();
    times::clear(workspace)?;
    let outcome = run_steps(workspace, options);
    say(&times::report(workspace))?;
    outcome?;
    say(&format!("== passed after {} s", start.elapsed().as_secs()))
}

fn run_steps(workspace: &Path, options: &Options) -> anyhow::Result<()> {
    Step::Format.spawn(workspace, 0)?;
    side_by_side(workspace, &BUILDS)?;
    if options.long {
        peers::compile_clients(workspace)?;
    }
    if options.long || options.partition.is_some() {
        let [elections, others] = [true, false].map(|has_elections| {
            let selection = Selection {
                is_long: options.long,
                has_elections,
            };
            nextest::run(workspace, selection, options.partition)
        });
        let guards = if options.long {
            Ok(())
        } else {
            Step::Guards.run(workspace)
        };
        return elections.and(others).and(guards);
    }
    side_by_side(workspace, &CHECKS)
}

/// Steps run also after one has failed.
fn side_by_side(workspace: &Path, sequences: &[Sequence]) -> anyhow::Result<()> {
    let failures = |&(steps, niceness): &Sequence| -> Vec<String> {
        let errors = steps
            .iter()
            .filter_map(|step| step.spawn(workspace, niceness).err());
        errors.map(|error| format!("{error:#}")).collect()
    };
    let all: Vec<String> = thread::scope(|scope| {
        let threads = Vec::from_iter(sequences.iter().map(|it| scope.spawn(|| failures(it))));
        let joined = threads.into_iter().map(ScopedJoinHandle::join);
        joined
            .flat_map(|result| result.unwrap_or_else(|panic| resume_unwind(panic)))
            .collect()
    });
    ensure!(all.is_empty(), "{}", all.join("\n"));
    Ok(())
}

impl Step {
    /// Runs the step in a child process, and records its times.
    fn spawn(self, workspace: &Path, niceness: u8) -> anyhow::Result<()> {
        let value = self.to_possible_value().expect("no step is hidden");
        let name = value.get_name();
        // The build may replace this program's file, and then `current_exe` names a deleted one.
        let xtask = std::env::args_os()
            .next()
            .context("failed to find this program")?;
        let status = Command::new(workspace.join(".config/timed.sh"))
            .args(["nice", "-n", &niceness.to_string()])
            .arg(xtask)
            .args(["ci", "--step", name])
            .envs(
                self.runs_compilers()
                    .then_some(COMPILER_SETTINGS)
                    .into_iter()
                    .flatten(),
            )
            .env("PINTLE_TIMED", name)
            .env("PINTLE_TIMES", workspace.join(times::STEPS))
            .status()
            .with_context(|| format!("failed to start the step {name}"))?;
        ensure!(status.success(), "`cargo xtask ci --step {name}` failed");
        Ok(())
    }

    fn runs_compilers(self) -> bool {
        matches!(
            self,
            Self::Build | Self::Peers | Self::Clippy | Self::Scripts
        )
    }

    fn run(self, workspace: &Path) -> anyhow::Result<()> {
        match self {
            Self::Format => lint::format(workspace),
            Self::Tools => {
                peers::install_packages()?;
                nextest::install(workspace).map(drop)
            }
            Self::Build => {
                let mut build = cargo();
                build.args(test_binaries::programs());
                build.args(["--tests", "--example", "flags"]);
                run_visibly(build.current_dir(workspace))?;
                nextest::list_binaries(workspace)
            }
            Self::Peers => peers::build_programs(workspace),
            Self::Elections | Self::Tests => {
                let selection = Selection {
                    is_long: false,
                    has_elections: matches!(self, Self::Elections),
                };
                nextest::run(workspace, selection, None)
            }
            Self::Clippy => lint::clippy(workspace),
            Self::Scripts => lint::changed_scripts(workspace),
            Self::Guards => {
                structure::check(workspace)?;
                codegen::run(workspace, true)?;
                promises::check(workspace)
            }
        }
    }
}
