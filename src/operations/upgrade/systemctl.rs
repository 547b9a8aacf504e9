//! `systemctl` for an upgrade. Unlike that of [`osutil::systemd::systemctl`], it can be called within an async runtime, and
//! outlasts a Ctrl-C: an interrupted `stop` would leave the service stopped.

use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};

use anyhow::{Context as _, ensure};

/// Runs it to its end, and returns what it has printed.
pub(super) fn run(arguments: &[&str]) -> anyhow::Result<String> {
    let mut command = Command::new("systemctl");
    command
        .args(arguments)
        .stdin(Stdio::null())
        .process_group(0);
    let output = command.output().context("failed to run systemctl")?;
    ensure!(
        output.status.success(),
        "`systemctl {}` failed: {}",
        arguments.join(" "),
        String::from_utf8_lossy(&output.stderr).trim()
    );
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// The process of a unit, if it has one.
pub(super) fn main_pid(unit: &str) -> Option<u32> {
    property(unit, "MainPID")
        .parse()
        .ok()
        .filter(|pid| *pid != 0)
}

/// Whether a unit's process has exited with a failure, whether or not systemd is going to start it again.
pub(super) fn has_crashed(unit: &str) -> bool {
    let state = property(unit, "SubState");
    state == "failed" || state.starts_with("auto-restart")
}

/// Whether a unit has been started, and not stopped on purpose since.
pub(super) fn is_meant_to_run(unit: &str) -> bool {
    matches!(
        &*property(unit, "ActiveState"),
        "activating" | "active" | "failed"
    )
}

/// Empty if systemd does not tell.
fn property(unit: &str, name: &str) -> String {
    run(&["show", "--property", name, "--value", unit]).unwrap_or_default()
}
