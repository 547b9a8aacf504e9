//! Calls of `systemctl` and `journalctl`. None may be made from within an async runtime.

use std::path::Path;
use std::process::{Output, Stdio};
use std::time::Duration;

use tokio::process::Command;

use super::error::Error;

/// Whether systemd is the init system.
pub fn is_available() -> bool {
    Path::new("/run/systemd/system").is_dir()
}

/// Runs `systemctl` to its end.
pub fn run(arguments: &[&str]) -> Result<(), Error> {
    run_within(arguments, Duration::MAX).map(drop)
}

/// Runs `systemctl`, and returns false if its job is still going on after `limit`.
pub fn run_within(arguments: &[&str], limit: Duration) -> Result<bool, Error> {
    match output("systemctl", arguments, limit)? {
        Some(output) if !output.status.success() => {
            let stderr = String::from_utf8_lossy(&output.stderr);
            Err(Error::Systemctl {
                arguments: arguments.join(" "),
                cause: stderr.lines().next().unwrap_or_default().to_owned(),
            })
        }
        output => Ok(output.is_some()),
    }
}

/// The process of a unit, if it has one.
pub fn main_pid(unit: &str) -> Option<u32> {
    let arguments = ["show", "--property=MainPID", "--value", unit];
    let output = output("systemctl", &arguments, Duration::MAX).ok()??;
    let pid = String::from_utf8_lossy(&output.stdout).trim().parse();
    pid.ok().filter(|pid| *pid != 0)
}

/// The last lines that a unit has logged since a Unix time.
pub fn journal(unit: &str, since: i64) -> Option<String> {
    // The journal may not have read them yet.
    let _ = output("journalctl", &["--sync"], Duration::from_secs(10));
    let (unit, since) = (format!("--unit={unit}"), format!("--since=@{since}"));
    let arguments = [unit.as_str(), since.as_str(), "--output=cat", "--lines=50"];
    let output = output("journalctl", &arguments, Duration::MAX).ok()??;
    Some(String::from_utf8_lossy(&output.stdout).into_owned())
}

fn output(program: &str, arguments: &[&str], limit: Duration) -> Result<Option<Output>, Error> {
    let mut command = Command::new(program);
    command
        .args(arguments)
        .stdin(Stdio::null())
        .kill_on_drop(true);
    let output = async { tokio::time::timeout(limit, command.output()).await.ok() };
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    runtime
        .and_then(|runtime| runtime.block_on(output).transpose())
        .map_err(Error::io("run", program))
}
