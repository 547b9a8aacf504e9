//! The process between a run and each of its commands, which sees to it that nothing outlives them.
//!
//! Its stdin is a pipe from the run, which the kernel closes however the run ends. It is a subreaper, so processes
//! that leave their group or session still become its children, and it ends only when it has none.

use std::fs::{self, File};
use std::io;
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use rustix::process::{
    Pid, Signal, WaitOptions, WaitStatus, getpid, kill_process, kill_process_group,
    set_child_subreaper, wait,
};

use crate::process::{catch_interrupts, check_interrupt};

/// It is locked as long as a supervisor runs. The path is relative to the workspace.
pub(super) const LOCK: &str = "target/qualify/supervisor.lock";

/// For a suite to delete its clusters after SIGTERM.
const GRACE_PERIOD: Duration = Duration::from_secs(90);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The command that starts a supervisor. In a group of its own, it survives a signal to the run's group.
pub(super) fn command(script: &str) -> Command {
    // Unlike the program's path, this still works after cargo has replaced the file.
    let mut command = Command::new("/proc/self/exe");
    command
        .arg0("xtask")
        .arg("qualify")
        .arg(format!("--supervise={script}"));
    command.stdin(Stdio::piped()).process_group(0);
    command
}

/// Runs a shell command until it exits or stdin ends, and then ends all that it has started.
pub(super) fn run(script: &str) -> anyhow::Result<()> {
    let lock = File::create(LOCK).with_context(|| format!("failed to create {LOCK}"))?;
    lock.lock()
        .with_context(|| format!("failed to lock {LOCK}"))?;
    set_child_subreaper(Some(getpid())).context("failed to become a subreaper")?;
    catch_interrupts()?;
    let stdin = thread::spawn(|| io::copy(&mut io::stdin(), &mut io::sink()));
    let mut shell = Command::new("sh");
    shell
        .args(["-ec", script])
        .stdin(Stdio::null())
        .process_group(0);
    let shell = Pid::from_child(&shell.spawn().context("failed to start sh")?);

    let mut status = None;
    while status.is_none() && !stdin.is_finished() && check_interrupt().is_ok() {
        thread::sleep(POLL_INTERVAL);
        status = reap(shell);
    }
    if status.is_none() {
        terminate(shell);
    }
    kill_descendants(shell).context("failed to list processes")?;
    let status = status.context("the command was stopped")?;
    ensure!(status.exit_status() == Some(0), "the command failed");
    Ok(())
}

/// Sends SIGTERM to the shell's group, and gives its members time to clean up.
fn terminate(shell: Pid) {
    // The shell has not been reaped, so the ID is still that of its group.
    let _ = kill_process_group(shell, Signal::TERM);
    let start = Instant::now();
    while rustix::process::test_kill_process_group(shell).is_ok() && start.elapsed() < GRACE_PERIOD
    {
        thread::sleep(POLL_INTERVAL);
        reap(shell);
    }
}

/// Kills one generation after the other. The ID of a child cannot be reused before it is reaped here.
fn kill_descendants(shell: Pid) -> io::Result<()> {
    loop {
        let children = children()?;
        if children.is_empty() {
            return Ok(());
        }
        for child in children {
            let _ = kill_process(child, Signal::KILL);
        }
        thread::sleep(POLL_INTERVAL);
        reap(shell);
    }
}

/// Reaps the children that have exited, and returns the shell's status if it is one of them.
fn reap(shell: Pid) -> Option<WaitStatus> {
    let mut found = None;
    while let Ok(Some((child, status))) = wait(WaitOptions::NOHANG) {
        if child == shell {
            found = Some(status);
        }
    }
    found
}

fn children() -> io::Result<Vec<Pid>> {
    let own = format!("\nPPid:\t{}\n", std::process::id());
    let child = |entry: fs::DirEntry| {
        let pid = Pid::from_raw(entry.file_name().to_str()?.parse().ok()?)?;
        let status = fs::read(entry.path().join("status")).ok()?;
        String::from_utf8_lossy(&status)
            .contains(&own)
            .then_some(pid)
    };
    Ok(fs::read_dir("/proc")?.flatten().filter_map(child).collect())
}
