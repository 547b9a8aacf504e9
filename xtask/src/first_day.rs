//! `cargo xtask test first-day`: README's commands, in a Debian that has only git, rustup's Rust, `build-essential` and sudo.

use std::path::Path;
use std::process::Command;

use crate::{peers, run_visibly};

/// The arguments of the suite.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// Debian's release
    #[arg(value_parser = ["bookworm", "trixie"])]
    release: String,
    /// Run README's test command and a plain `cargo test`, instead of its first pods
    #[arg(long)]
    gate: bool,
}

/// Tests `HEAD`. The system of a run that fails stays in `target/first-day`.
pub(crate) fn run(workspace: &Path, options: &Options) -> anyhow::Result<()> {
    peers::install(&[("/usr/bin/mmdebstrap", "mmdebstrap")])?;
    peers::run(workspace)?;
    let mut command = Command::new("unshare");
    command.args(["--mount", "--pid", "--mount-proc", "--fork", "--kill-child"]);
    command.args(["xtask/src/first_day/system.sh", &options.release]);
    run_visibly(
        command
            .arg(if options.gate { "gate" } else { "pods" })
            .current_dir(workspace),
    )
}
