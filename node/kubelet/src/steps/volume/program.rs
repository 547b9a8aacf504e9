//! Runs the host's programs for volumes, such as `mount` and `mkfs`.

use std::io;
use std::process::{Output, Stdio};

use rustix::process::{Pid, Signal, kill_process_group};
use tokio::process::Command;

pub(super) fn command(program: &str) -> Command {
    let inherited = std::env::var("PATH").unwrap_or_else(|_| "/usr/bin:/bin".to_owned());
    let mut command = Command::new(program);
    command.env("PATH", format!("{inherited}:/usr/sbin:/sbin"));
    command.stdin(Stdio::null());
    command
}

pub(super) async fn output(command: &mut Command) -> io::Result<Output> {
    let output = command.output().await;
    output.map_err(|error| not_started(command, &error))
}

/// Fails unless the program succeeds. It runs to its end even if the future is dropped.
pub(super) async fn run(command: &mut Command) -> io::Result<()> {
    let output = output(command).await?;
    check(command, &output)
}

/// As [`run`], but dropping the future kills the program and its children.
pub(super) async fn run_cancellable(command: &mut Command) -> io::Result<()> {
    command
        .process_group(0)
        .stdout(Stdio::null())
        .stderr(Stdio::piped());
    let child = command
        .spawn()
        .map_err(|error| not_started(command, &error))?;
    let mut group = ProcessGroup(child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?)));
    let output = child.wait_with_output().await?;
    group.0 = None;
    check(command, &output)
}

/// Killed when dropped.
struct ProcessGroup(Option<Pid>);

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        if let Some(leader) = self.0 {
            // It may have exited already.
            let _ = kill_process_group(leader, Signal::KILL);
        }
    }
}

fn not_started(command: &Command, error: &io::Error) -> io::Error {
    let program = command.as_std().get_program().display();
    io::Error::other(format!("failed to run {program}: {error}"))
}

fn check(command: &Command, Output { status, stderr, .. }: &Output) -> io::Result<()> {
    if status.success() {
        return Ok(());
    }
    let program = command.as_std().get_program().display();
    let cause = String::from_utf8_lossy(stderr.trim_ascii());
    Err(io::Error::other(format!(
        "{program} failed with {status}: {cause}"
    )))
}
