//! The hidden subcommands that run a cluster's relay and its nodes: their start, and their errors.

use std::fs::{self, File};
use std::path::Path;
use std::process::Command;

use anyhow::Context;

use super::state::Home;

/// The error of a node's init.
pub(crate) const START_FAILED: &str = "the node failed to start";

/// This binary with a hidden subcommand for a cluster, and its stderr in `log`. The previous log is kept beside it.
pub(crate) fn command(home: &Home, subcommand: &str, log: &Path) -> anyhow::Result<Command> {
    // There is none at the first start.
    let _ = fs::rename(log, log.with_extension("log.1"));
    let file = File::options().append(true).create(true).open(log);
    let file = file.with_context(|| format!("failed to write {}", log.display()))?;
    let mut command = Command::new(std::env::current_exe().context("failed to find this binary")?);
    command
        .args(["cluster", "--state-dir"])
        .arg(home.state_dir());
    command.args([subcommand, home.name.as_str()]);
    command.env_clear().current_dir("/");
    command.envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
    command.stdout(file.try_clone()?).stderr(file);
    Ok(command)
}

/// The error with which a `pintle` command has ended, in its output.
pub(crate) fn last_error(output: &[u8]) -> String {
    let text = String::from_utf8_lossy(output);
    let errors = text.lines().filter_map(|line| {
        let (source, message) = line.split_once(": ")?;
        (source == "error" || source.starts_with("pintle")).then_some(message)
    });
    // Those of a node's init follow that of the command that it ran.
    let mut errors = errors.filter(|it| *it != START_FAILED);
    let last = errors.next_back().or_else(|| text.lines().next_back());
    last.unwrap_or("it printed nothing").to_owned()
}
