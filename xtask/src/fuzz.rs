//! `cargo xtask fuzz`: builds `tests/fuzz` with coverage instrumentation, and runs its targets under libFuzzer.
//!
//! ```text
//! target/fuzz/build              cargo's target directory
//! target/fuzz/<target>/corpus    the seeds, and the inputs that reached new code; later runs continue from it
//! target/fuzz/<target>/findings  inputs that caused a panic, a timeout or too large an allocation
//! target/fuzz/<target>/log       libFuzzer's output of the last run
//! ```

#[cfg(test)]
mod tests;

use std::fs::{self, File};
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, ensure};
use clap::ValueEnum;

use crate::results::{self, Test};
use crate::{cargo, run_visibly, say};

/// What one input may take. It is at most 8 KiB long.
const LIMITS: [&str; 3] = ["-max_len=8192", "-timeout=20", "-rss_limit_mb=1024"];

/// The options of `cargo xtask fuzz`.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// The targets to run, one after the other; all by default. `layer` needs root
    targets: Vec<Target>,
    /// How long each target runs
    #[arg(long, default_value_t = 600, value_parser = clap::value_parser!(u32).range(1..))]
    seconds: u32,
    /// Use the fuzzer as it was last built
    #[arg(long)]
    no_build: bool,
    /// Run the inputs in `findings` once, instead of fuzzing
    #[arg(long)]
    replay: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Target {
    Spdy,
    Layer,
    Yaml,
    Protobuf,
    Cel,
    Snapshot,
    Token,
}

/// Runs every selected target, and fails if any found a fault.
pub(crate) fn run(workspace: &Path, options: &Options) -> anyhow::Result<()> {
    let output = workspace.join("target/fuzz");
    if !options.no_build {
        build(workspace, &output.join("build"))?;
    }
    let targets = match options.targets.as_slice() {
        [] => Target::value_variants(),
        targets => targets,
    };
    results::announce_start()?;
    let mut failed = Vec::new();
    for &target in targets {
        let has_passed = fuzz(&output, target, options)?;
        Test::of(&target.name(), has_passed).announce()?;
        if !has_passed {
            failed.push(target.name());
        }
    }
    ensure!(
        failed.is_empty(),
        "fuzz targets failed: {}",
        failed.join(", ")
    );
    Ok(())
}

impl Target {
    fn name(self) -> String {
        let value = self.to_possible_value().expect("no target is hidden");
        value.get_name().to_owned()
    }
}

fn build(workspace: &Path, directory: &Path) -> anyhow::Result<()> {
    let mut build = cargo();
    build.args(["build", "--package", "fuzz", "--features", "engine"]);
    build.arg("--target-dir").arg(directory);
    // The dev profile would leave libFuzzer unoptimized, and it runs at every comparison.
    build.env("CXXFLAGS", "-O2");
    build.env("RUSTC_WRAPPER", workspace.join("tests/fuzz/instrument.sh"));
    run_visibly(build.current_dir(workspace))
}

/// Runs one target, and returns whether it passed.
fn fuzz(output: &Path, target: Target, options: &Options) -> anyhow::Result<bool> {
    let name = target.name();
    let directory = output.join(&name);
    for part in ["corpus", "findings"] {
        let path = directory.join(part);
        fs::create_dir_all(&path)
            .with_context(|| format!("failed to create {}", path.display()))?;
    }
    let mut command = fuzzer(&output.join("build/debug/fuzzer"), target);
    if options.replay {
        command.args(["-runs=0", "findings"]);
    } else {
        command.args([&format!("-max_total_time={}", options.seconds), "corpus"]);
    }
    let path = directory.join("log");
    let log =
        File::create(&path).with_context(|| format!("failed to create {}", path.display()))?;
    let status = command.current_dir(&directory).stderr(log).status();
    let status = status.with_context(|| format!("failed to start the fuzzer for {name}"))?;
    let log = fs::read(&path).with_context(|| format!("failed to read {}", path.display()))?;
    let log = String::from_utf8_lossy(&log);
    match summary(&log).filter(|_| status.success()) {
        Some(summary) => say(&format!("{name}: {summary}")).map(|()| true),
        None => {
            let (fault, path) = (after_progress(&log), path.display());
            say(&format!("{name}: FAILED ({status}), see {path}\n{fault}")).map(|()| false)
        }
    }
}

/// The fuzzer's command. Its paths are relative, because the layer target makes its working directory the root.
fn fuzzer(program: &Path, target: Target) -> Command {
    let mut command = Command::new(program);
    if target == Target::Layer {
        command = Command::new("unshare");
        command
            .args(["--pid", "--net", "--kill-child"])
            .arg(program);
    }
    command.env("PINTLE_FUZZ_TARGET", target.name());
    command.args(LIMITS).arg("-artifact_prefix=findings/");
    command
}

/// The statistics of a completed run.
fn summary(log: &str) -> Option<String> {
    let word_after = |marker| log.rsplit_once(marker)?.1.split_whitespace().next();
    let (runs, seconds) = (word_after("\nDone ")?, word_after(" runs in ")?);
    let edges = word_after(" cov: ")?;
    Some(format!(
        "{runs} executions in {seconds} s, {edges} edges covered"
    ))
}

/// What follows libFuzzer's last line of progress.
fn after_progress(log: &str) -> &str {
    log.rsplit_once(" exec/s: ")
        .and_then(|(_, rest)| rest.split_once('\n'))
        .map_or(log, |(_, rest)| rest)
}
