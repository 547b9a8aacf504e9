//! `cargo xtask ci`: the gate.
//!
//! ```text
//! packages ─▶ tools ─▶ format ─┬▶ build (Rust) ─┬▶ elections ─▶ tests
//!                              └▶ peers (Go) ───┼▶ clippy, at the lowest priority
//!                                               └▶ scripts ─▶ guards, likewise
//! ```
//!
//! Tests that depend on elections mostly wait, and run before the heavy ones. The linters use the CPU time that they
//! leave. Each step is a process of its own, so that its CPU time can be recorded.

mod nextest;
mod notice;
mod owner;
mod times;

use std::panic::resume_unwind;
use std::path::Path;
use std::process::Command;
use std::thread::{self, ScopedJoinHandle};
use std::time::Instant;

use anyhow::{Context as _, ensure};
use clap::ValueEnum;

use self::nextest::Selection;
use self::owner::Owner;
use crate::partition::Partition;
use crate::{
    cargo, codegen, lint, peers, process, promises, run_visibly, say, structure, test_binaries,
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
    #[arg(long)]
    step: Option<Step>,
    /// The run before sudo has said what the gate gets
    #[arg(long, hide = true)]
    announced: bool,
}

#[derive(Clone, Copy, ValueEnum)]
enum Step {
    Packages,
    Tools,
    Format,
    Build,
    Peers,
    Clients,
    Elections,
    Tests,
    Clippy,
    Scripts,
    Guards,
}

/// Steps that run in this order, with a niceness.
type Sequence = (&'static [Step], u8);

const BUILDS: [Sequence; 2] = [(&[Step::Build], 0), (&[Step::Peers], 0)];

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
        return step.run(workspace, options);
    }
    if !options.announced {
        notice::give(workspace)?;
    }
    if !peers::is_root()? {
        return owner::run_again_as_root("--announced");
    }
    // After Ctrl-C, root's files still have to be handed over.
    process::catch_interrupts()?;
    let owner = Owner::of(workspace)?;
    let start = Instant::now();
    times::clear(workspace)?;
    let gate = Gate { workspace, owner };
    let outcome = gate.run_steps(options).and(gate.hand_over());
    say(&times::report(workspace))?;
    outcome?;
    say(&format!("== passed after {} s", start.elapsed().as_secs()))
}

struct Gate<'a> {
    workspace: &'a Path,
    /// The user who has started it through sudo.
    owner: Option<Owner>,
}

impl Gate<'_> {
    fn run_steps(&self, options: &Options) -> anyhow::Result<()> {
        self.spawn(Step::Packages, 0)?;
        self.hand_over()?;
        self.spawn(Step::Tools, 0)?;
        self.spawn(Step::Format, 0)?;
        self.side_by_side(&BUILDS)?;
        if options.long {
            self.spawn(Step::Clients, 0)?;
            return self.side_by_side(&[(&[Step::Elections, Step::Tests], 0)]);
        }
        if options.partition.is_some() {
            return self.side_by_side(&[(&[Step::Elections, Step::Tests, Step::Guards], 0)]);
        }
        self.side_by_side(&CHECKS)
    }

    fn hand_over(&self) -> anyhow::Result<()> {
        self.owner.as_ref().map_or(Ok(()), Owner::take_files)
    }

    /// Steps run also after one has failed.
    fn side_by_side(&self, sequences: &[Sequence]) -> anyhow::Result<()> {
        let failures = |&(steps, niceness): &Sequence| -> Vec<String> {
            let errors = steps
                .iter()
                .filter_map(|step| self.spawn(*step, niceness).err());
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

    /// Runs a step in a child process, and records its times.
    fn spawn(&self, step: Step, niceness: u8) -> anyhow::Result<()> {
        process::check_interrupt()?;
        let value = step.to_possible_value().expect("no step is hidden");
        let name = value.get_name();
        let mut command = Command::new(self.workspace.join(".config/timed.sh"));
        command.args(["nice", "-n", &niceness.to_string()]);
        if let Some(owner) = &self.owner {
            owner.prepare(&mut command, step.needs_root());
        }
        // The build may replace this program's file, and then `current_exe` names a deleted one.
        let status = command
            .args(std::env::args_os())
            .args(["--step", name])
            .envs(
                step.runs_compilers()
                    .then_some(COMPILER_SETTINGS)
                    .into_iter()
                    .flatten(),
            )
            .env("PINTLE_TIMED", name)
            .env("PINTLE_TIMES", self.workspace.join(times::STEPS))
            .status()
            .with_context(|| format!("failed to start the step {name}"))?;
        ensure!(status.success(), "`cargo xtask ci --step {name}` failed");
        Ok(())
    }
}

impl Step {
    /// `Scripts` shares Go's caches with the tests that run beside it.
    fn needs_root(self) -> bool {
        matches!(
            self,
            Self::Packages | Self::Elections | Self::Tests | Self::Scripts
        )
    }

    fn runs_compilers(self) -> bool {
        matches!(
            self,
            Self::Build | Self::Peers | Self::Clippy | Self::Scripts
        )
    }

    fn run(self, workspace: &Path, options: &Options) -> anyhow::Result<()> {
        match self {
            Self::Format => lint::format(workspace),
            Self::Packages => peers::debian::provide(workspace),
            Self::Tools => {
                lint::install_components()?;
                nextest::install(workspace).map(drop)
            }
            Self::Build => {
                for tests in test_binaries::tests() {
                    let mut build = cargo();
                    build.args(test_binaries::programs()).args(tests);
                    run_visibly(build.args(["--example", "flags"]).current_dir(workspace))?;
                }
                nextest::list_binaries(workspace)
            }
            Self::Peers => peers::build_programs(workspace),
            Self::Clients => peers::compile_clients(workspace),
            Self::Elections | Self::Tests => {
                let selection = Selection {
                    is_long: options.long,
                    has_elections: matches!(self, Self::Elections),
                };
                nextest::run(workspace, selection, options.partition)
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
