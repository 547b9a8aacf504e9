//! `cargo xtask ci`: the gate. It builds everything, then runs the tests and the linters side by side.
//!
//! ```text
//! format ─▶ Rust programs and tests ─┬▶ test binaries, two at a time
//!           etcd and kubectl (Go) ───┴▶ linters, at the lowest priority ─▶ generated files
//! ```
//!
//! Many tests wait for timeouts, and the linters use the CPU time that this leaves.

use std::panic::resume_unwind;
use std::path::Path;
use std::thread::{self, ScopedJoinHandle};
use std::time::Instant;

use crate::{codegen, lint, peers, say, test_binaries};

/// Runs all checks and tests.
pub(crate) fn run(workspace: &Path) -> anyhow::Result<()> {
    let start = Instant::now();
    let reached = |stage: &str| say(&format!("== {stage} after {} s", start.elapsed().as_secs()));
    lint::format(workspace)?;
    peers::install_packages()?;
    let binaries = thread::scope(|scope| {
        let peers = scope.spawn(|| peers::build_programs(workspace));
        let binaries = test_binaries::build(workspace);
        join(peers).and(binaries)
    })?;
    reached("built")?;
    thread::scope(|scope| {
        let lints = scope.spawn(|| {
            lint::run(workspace)?;
            codegen::run(workspace, true)?;
            reached("linted")
        });
        let tests = test_binaries::run(workspace, binaries).and_then(|()| reached("tested"));
        match (join(lints), tests) {
            (Err(lints), Err(tests)) => Err(anyhow::anyhow!("{lints:#}\n{tests:#}")),
            (lints, tests) => lints.and(tests),
        }
    })?;
    reached("passed")
}

fn join<T>(thread: ScopedJoinHandle<'_, T>) -> T {
    thread.join().unwrap_or_else(|panic| resume_unwind(panic))
}
