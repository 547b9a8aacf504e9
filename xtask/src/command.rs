//! Runs the child processes of tasks.

use std::process::Command;

use anyhow::{Context as _, ensure};

/// Runs a command with this process's stdout and stderr.
pub(crate) fn run_visibly(command: &mut Command) -> anyhow::Result<()> {
    let line = describe(command);
    crate::say(&format!("== {line}"))?;
    let status = command.status();
    let status = status.with_context(|| format!("failed to start `{line}`"))?;
    ensure!(status.success(), "`{line}` failed ({status})");
    Ok(())
}

/// Runs a command and returns its stdout. If it fails, the error holds all its output.
pub(crate) fn run_quietly(command: &mut Command) -> anyhow::Result<String> {
    let line = describe(command);
    let output = command.output();
    let output = output.with_context(|| format!("failed to start `{line}`"))?;
    let [stdout, stderr] = [&output.stdout, &output.stderr].map(|all| String::from_utf8_lossy(all));
    let status = output.status;
    ensure!(
        status.success(),
        "`{line}` failed ({status})\n{stdout}{stderr}"
    );
    Ok(stdout.into_owned())
}

fn describe(command: &Command) -> String {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    let words: Vec<_> = words.map(|word| word.to_string_lossy()).collect();
    words.join(" ")
}
