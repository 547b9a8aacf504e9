//! Development tasks, run as `cargo xtask <task>`.

mod audit;
mod bench;
mod checkout;
mod ci;
mod codegen;
mod command;
mod conda;
mod conformance;
mod critest;
mod expected;
mod first_day;
mod fuzz;
mod guest;
mod images;
mod install;
mod isolation;
mod kinds;
mod lint;
mod local_cluster;
mod needs;
mod netns;
mod operators;
mod package;
mod partition;
mod peers;
mod process;
mod promises;
mod qualify;
mod quick;
mod releases;
mod results;
mod rust_version;
mod source;
mod structure;
mod suite;
mod test_binaries;
mod test_target;
mod upgrade;

use std::io::Write;
use std::path::PathBuf;
use std::process::Command;

use clap::Parser;

use command::{run_quietly, run_visibly};

/// Development tasks of Pintle.
#[derive(Parser)]
enum Task {
    /// Run the gate: get what it lacks, then build, lint and test; it asks for sudo
    Ci(ci::Options),
    /// Run the tests that need neither root, Go nor Debian packages
    Quick,
    /// Run a test suite that is too slow for the gate
    Test {
        #[command(subcommand)]
        suite: suite::Suite,
    },
    /// Run Kubernetes' conformance tests against a local cluster (as root)
    Conformance(conformance::Options),
    /// Run the node's tests in a qemu guest with systemd and cgroup v2 (as root)
    Guest(guest::Options),
    /// Fuzz the parsers that outsiders reach, guided by coverage
    Fuzz(fuzz::Options),
    /// Run the linters for Rust, Go, Python, shell, workflows and dependencies
    Lint,
    /// Apply clippy's suggestions, and format
    Fix,
    /// Check the dependencies against the RustSec advisory database
    Audit {
        /// Arguments for `cargo audit`, such as `--db DIR --no-fetch`
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
    /// Build a tarball, a .deb and an image, of Pintle and of the store alone, with checksums
    Package(package::Package),
    /// Generate the flag references under docs/
    Codegen {
        /// Fail if they are out of date, instead of writing them
        #[arg(long)]
        check: bool,
    },
    /// Check that the commands, flags and variables match the lists in xtask/promised
    Promises(promises::Options),
    /// Check for import cycles, files that no target compiles, and tests that no target runs
    Structure,
    /// Generate the tables of built-in kinds from Kubernetes' Go modules
    Kinds,
    /// Benchmark Pintle against the real programs; arguments go to the load generator
    Bench {
        /// For example `quick`; the whole table by default
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
    /// Install the real etcd and kubectl, and the Debian packages that tests need
    Peers,
    /// Upgrade clusters with running pods from the last release to this build (as root)
    Upgrade,
    /// Run every suite on the packaged binary, and record whether these sources can be released
    Qualify(qualify::Options),
}

fn main() -> anyhow::Result<()> {
    let workspace = workspace();
    peers::go::put_on_path(&workspace)?;
    match Task::parse() {
        Task::Ci(options) => ci::run(&workspace, &options),
        Task::Quick => quick::run(&workspace),
        Task::Test { suite } => suite::run(&workspace, &suite),
        Task::Conformance(options) => conformance::run(&workspace, &options),
        Task::Guest(options) => guest::run(&workspace, &options),
        Task::Fuzz(options) => fuzz::run(&workspace, &options),
        Task::Lint => {
            lint::format(&workspace)?;
            peers::debian::provide(&workspace)?;
            peers::go::provide(&workspace)?;
            lint::run(&workspace)
        }
        Task::Fix => lint::fix(&workspace),
        Task::Audit { arguments } => audit::run(&workspace, &arguments),
        Task::Package(package) => package::run(&workspace, package),
        Task::Codegen { check } => codegen::run(&workspace, check),
        Task::Promises(options) => promises::run(&workspace, &options),
        Task::Structure => structure::check(&workspace),
        Task::Kinds => kinds::run(&workspace),
        Task::Bench { arguments } => bench::run(&workspace, &arguments),
        Task::Peers => peers::run(&workspace),
        Task::Upgrade => upgrade::run(&workspace),
        Task::Qualify(options) => qualify::run(&workspace, &options),
    }
}

/// The root of the workspace: the parent of this package's directory.
fn workspace() -> PathBuf {
    let package = PathBuf::from(env!("CARGO_MANIFEST_DIR"));
    package.parent().map_or(package.clone(), PathBuf::from)
}

/// A cargo command with the environment that all steps share; a different one would cause a rebuild.
fn cargo() -> Command {
    let mut cargo = Command::new(env!("CARGO"));
    // `cargo run` sets these for xtask. Build scripts of dependencies (ring's) would see them as a change.
    for (name, _) in std::env::vars_os() {
        let is_ours = name.to_str().is_some_and(|name| {
            name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")
        });
        if is_ours {
            cargo.env_remove(name);
        }
    }
    // CI builds once, so incremental state only costs time. So do line tables: a panic reports its own line, and a
    // backtrace still has function names.
    if std::env::var_os("CI").is_some() {
        cargo.env("CARGO_INCREMENTAL", "0");
        cargo.env("CARGO_PROFILE_DEV_DEBUG", "0");
    }
    cargo
}

/// Prints a progress message.
fn say(text: &str) -> anyhow::Result<()> {
    Ok(writeln!(std::io::stderr(), "{text}")?)
}
