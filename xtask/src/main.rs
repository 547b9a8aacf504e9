//! The project's own tasks, started as `cargo xtask <task>`: one file per task.

mod bench;
mod checkout;
mod ci;
mod codegen;
mod failures;
mod kinds;
mod peers;
mod upgrade;

use std::io::Write;
use std::path::PathBuf;
use std::process::Command;

use clap::Parser;

/// The project's own tasks.
#[derive(Parser)]
enum Task {
    /// Check, build and test everything; installs what that needs
    Ci,
    /// Mend what a machine can mend: formatting, and what clippy proposes
    Fix,
    /// Write the files that are made from the code
    Codegen {
        /// Only see whether they are as they should be
        #[arg(long)]
        check: bool,
    },
    /// Distil the tables of built-in kinds from the modules of Kubernetes
    Kinds,
    /// Measure our server beside the real etcd; arguments go to the load generator
    Bench {
        /// For example `quick`; the whole table by default
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
    /// Install the real etcd's programs, which the tests compare ours with
    Peers,
    /// Build the last release, and upgrade a cluster with running pods from it to this build (as root)
    Upgrade,
}

fn main() -> anyhow::Result<()> {
    let workspace = workspace();
    match Task::parse() {
        Task::Ci => ci::run(&workspace),
        Task::Fix => ci::fix(&workspace),
        Task::Codegen { check } => codegen::run(&workspace, check),
        Task::Kinds => kinds::run(&workspace),
        Task::Bench { arguments } => bench::run(&workspace, &arguments),
        Task::Peers => peers::run(&workspace),
        Task::Upgrade => upgrade::run(&workspace),
    }
}

/// The workspace's root: the folder above this package.
fn workspace() -> PathBuf {
    let package = PathBuf::from(env!("CARGO_MANIFEST_DIR"));
    package.parent().map_or(package.clone(), PathBuf::from)
}

/// Cargo, as all steps have to run it: with other settings it would build everything again.
fn cargo() -> Command {
    let mut cargo = Command::new(env!("CARGO"));
    // What cargo told of this package, build scripts of dependencies (ring's) would take for a change.
    for (name, _) in std::env::vars_os() {
        let is_ours = name.to_str().is_some_and(|name| {
            name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")
        });
        if is_ours {
            cargo.env_remove(name);
        }
    }
    // Where nobody builds a second time, what would make that faster only takes time and room. So do the tables
    // of lines: a panic says its own, and a backtrace still has the functions.
    if std::env::var_os("CI").is_some() {
        cargo.env("CARGO_INCREMENTAL", "0");
        cargo.env("CARGO_PROFILE_DEV_DEBUG", "0");
    }
    cargo
}

/// Tells the person at the terminal what takes the time.
fn say(text: &str) -> anyhow::Result<()> {
    Ok(writeln!(std::io::stderr(), "{text}")?)
}
