//! `cargo xtask ci`: everything that has to hold, in the order in which a failure shows soonest.
//! `cargo xtask fix` mends what a machine can mend.

use std::io::{self, BufRead, BufReader, Write};
use std::panic::resume_unwind;
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::thread;

use anyhow::{Context, ensure};

use crate::failures::Failures;

/// One run of cargo.
struct Step {
    name: &'static str,
    arguments: &'static [&'static str],
    /// Sets what it needs in its environment.
    prepare: fn(&mut Command) -> anyhow::Result<()>,
}

impl Step {
    const fn new(name: &'static str, arguments: &'static [&'static str]) -> Self {
        Self {
            name,
            arguments,
            prepare: |_| Ok(()),
        }
    }
}

const FORMAT: Step = Step::new("format", &["fmt", "--all", "--check"]);

const LINTS: Step = Step::new(
    "lints",
    &[
        "clippy",
        "--workspace",
        "--all-targets",
        "--",
        "-D",
        "warnings",
    ],
);

const DOCUMENTATION: Step = Step {
    name: "documentation",
    arguments: &["doc", "--workspace", "--no-deps", "--quiet"],
    prepare: |cargo| read_as_the_lints_did(cargo.env("RUSTDOCFLAGS", "-D warnings")),
};

/// The programs that tests start, and the tests themselves. Apart they would be built twice from tokio upward, since
/// tests ask for more of its features.
const BUILD: Step = Step::new(
    "programs",
    &["build", "--workspace", "--bins", "--tests", "--examples"],
);

/// The tests. Those of one package's library and those that start servers are told apart only by
/// where they live.
const TESTS: Step = Step {
    name: "tests",
    arguments: &["test", "--workspace", "--no-fail-fast"],
    prepare: |cargo| {
        cargo.env("GOFLAGS", crate::peers::flags_for_tests()?);
        Ok(())
    },
};

/// Runs all checks and tests.
pub(crate) fn run(workspace: &Path) -> anyhow::Result<()> {
    run_step(workspace, &FORMAT)?;
    crate::peers::install_packages()?;
    // Go waits for its modules, and cargo for one large package at a time: together they keep the cores busy.
    thread::scope(|scope| {
        let peers = scope.spawn(|| crate::peers::build_programs(workspace));
        check_and_build(workspace)?;
        peers.join().unwrap_or_else(|panic| resume_unwind(panic))
    })?;
    run_step(workspace, &TESTS)
}

/// All that needs none of the peers' programs.
fn check_and_build(workspace: &Path) -> anyhow::Result<()> {
    for step in &[LINTS, DOCUMENTATION, BUILD] {
        run_step(workspace, step)?;
    }
    crate::codegen::run(workspace, true)
}

/// Formats, and applies what clippy proposes.
pub(crate) fn fix(workspace: &Path) -> anyhow::Result<()> {
    let clippy = &[
        "clippy",
        "--fix",
        "--workspace",
        "--all-targets",
        "--allow-dirty",
        "--allow-staged",
    ];
    run_step(workspace, &Step::new("lints", clippy))?;
    run_step(workspace, &Step::new("format", &["fmt", "--all"]))
}

fn run_step(workspace: &Path, step: &Step) -> anyhow::Result<()> {
    let (name, arguments) = (step.name, step.arguments);
    crate::say(&format!("== {name}: cargo {}", arguments.join(" ")))?;
    let mut cargo = crate::cargo();
    cargo.args(arguments).current_dir(workspace);
    // Wherever cargo builds to, the real etcd's programs are found where they were put.
    if std::env::var_os("PINTLE_PEERS_DIR").is_none() {
        cargo.env("PINTLE_PEERS_DIR", workspace.join("target/peers/bin"));
    }
    (step.prepare)(&mut cargo)?;
    let (status, report) = follow(&mut cargo).with_context(|| format!("run cargo for {name}"))?;
    ensure!(status.success(), "{name} failed ({status})\n{report}");
    Ok(())
}

/// Runs cargo and passes on what it prints: how it ended, and what failed tests have said.
fn follow(cargo: &mut Command) -> io::Result<(ExitStatus, String)> {
    let mut child = cargo.stdout(Stdio::piped()).spawn()?;
    let printed = BufReader::new(child.stdout.take().expect("it is piped"));
    let mut failures = Failures::default();
    for line in printed.split(b'\n') {
        let line = line?;
        let line = String::from_utf8_lossy(&line);
        writeln!(io::stdout(), "{line}")?;
        failures.read(&line);
    }
    Ok((child.wait()?, failures.report))
}

/// Has cargo find what the lints have just read, which it takes for something else when another
/// compiler read it: without these settings of `cargo clippy` every package would be read again.
fn read_as_the_lints_did(cargo: &mut Command) -> anyhow::Result<()> {
    let rustc = Command::new("rustc").args(["--print", "sysroot"]).output();
    let sysroot = rustc.context("ask rustc where it is installed")?.stdout;
    let sysroot = String::from_utf8(sysroot).context("rustc's own path")?;
    let driver = Path::new(sysroot.trim_end()).join("bin/clippy-driver");
    cargo.env("RUSTC_WORKSPACE_WRAPPER", driver);
    cargo.env(
        "CLIPPY_ARGS",
        "-D__CLIPPY_HACKERY__warnings__CLIPPY_HACKERY__",
    );
    Ok(())
}
