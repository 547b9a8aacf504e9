//! Calls of `systemctl` and `journalctl`.

use std::path::Path;
use std::process::{Output, Stdio};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use tokio::process::Command;

/// Exists if systemd is the init system.
const RUNNING: &str = "/run/systemd/system";

/// Checks that this process can manage system units.
pub(super) fn check() -> anyhow::Result<()> {
    ensure!(
        Path::new(RUNNING).is_dir(),
        "this machine does not run systemd: have its init system run `pintle up` or `pintle join`, and \
         `pintle service stop-pods` at shutdown"
    );
    ensure!(
        rustix::process::geteuid().is_root(),
        "managing the service requires root: run this with sudo"
    );
    Ok(())
}

/// Runs `systemctl` to its end.
pub(super) fn run(arguments: &[&str]) -> anyhow::Result<()> {
    run_within(arguments, Duration::MAX).map(drop)
}

/// Runs `systemctl`, and returns false if its job is still going on after `limit`.
pub(super) fn run_within(arguments: &[&str], limit: Duration) -> anyhow::Result<bool> {
    match output("systemctl", arguments, limit)? {
        Some(output) if !output.status.success() => {
            let stderr = String::from_utf8_lossy(&output.stderr);
            let cause = stderr.lines().next().unwrap_or_default();
            bail!("`systemctl {}` failed: {cause}", arguments.join(" "))
        }
        output => Ok(output.is_some()),
    }
}

/// The process of a unit, if it has one.
pub(super) fn main_pid(unit: &str) -> Option<u32> {
    let arguments = ["show", "--property=MainPID", "--value", unit];
    let output = output("systemctl", &arguments, Duration::MAX).ok()??;
    String::from_utf8_lossy(&output.stdout).trim().parse().ok()
}

/// The error with which `pintle` has last exited in a unit, since a Unix time.
pub(super) fn last_error(unit: &str, since: i64) -> Option<String> {
    // The journal may not have read the message yet.
    let _ = output("journalctl", &["--sync"], Duration::from_secs(10));
    let (unit, since) = (format!("--unit={unit}"), format!("--since=@{since}"));
    let arguments = [unit.as_str(), since.as_str(), "--output=cat", "--lines=50"];
    let output = output("journalctl", &arguments, Duration::MAX).ok()??;
    let text = String::from_utf8_lossy(&output.stdout);
    let found = text.lines().rfind(|line| line.starts_with("pintle "));
    found.map(str::to_owned)
}

fn output(program: &str, arguments: &[&str], limit: Duration) -> anyhow::Result<Option<Output>> {
    crate::admin::block_on(async {
        let mut command = Command::new(program);
        command
            .args(arguments)
            .stdin(Stdio::null())
            .kill_on_drop(true);
        let output = tokio::time::timeout(limit, command.output()).await.ok();
        output
            .transpose()
            .with_context(|| format!("failed to run {program}"))
    })
}
