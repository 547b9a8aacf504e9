//! The hidden subcommands that run a cluster's relay and its nodes: their start, and their errors.

#[cfg(test)]
mod tests;

use std::fs::{self, File};
use std::path::Path;
use std::process::Command;

use anyhow::Context;

use super::state::Home;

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

/// The error with which a `pintle` command has ended, in its output, with the indented lines that continue it.
pub(crate) fn last_error(output: &[u8]) -> String {
    let text = String::from_utf8_lossy(output);
    let lines: Vec<&str> = text.lines().filter(|it| !it.is_empty()).collect();
    for (index, line) in lines.iter().enumerate().rev() {
        if let Some((source, message)) = line.split_once(": ")
            && (source == "error" || source.starts_with("pintle"))
        {
            let rest = lines[index + 1..].iter();
            let mut parts = vec![message];
            parts.extend(rest.take_while(|it| it.starts_with(' ')));
            return parts.join("\n");
        }
    }
    let last = lines.last().copied();
    last.unwrap_or("it printed nothing").to_owned()
}
