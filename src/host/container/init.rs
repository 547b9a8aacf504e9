//! Process 1 of a PID namespace: runs Pintle as its child, passes signals on to it, and reaps orphans.
//!
//! The server cannot do that itself, since reaping any child would take the exit statuses of its own subprocesses.
//! When process 1 exits the kernel kills all pods, so a stop signal has the effect of a machine's shutdown.

use std::ffi::OsString;
use std::fs;
use std::os::unix::process::CommandExt as _;
use std::process::{Command, ExitCode};
use std::time::Duration;

use anyhow::Context;
use procfs::process::{Process, all_processes};
use rustix::mount::{MountPropagationFlags, mount_change};
use rustix::process::{Pid, Signal, WaitOptions, WaitStatus, getpid, kill_process, wait};
use signal_hook::consts::{SIGCHLD, SIGHUP, SIGINT, SIGQUIT, SIGTERM};
use signal_hook::iterator::Signals;

/// Set for the child of [`run`].
const CHILD: &str = "PINTLE_UNDER_INIT";
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Whether this process is the first of its PID namespace.
pub(crate) fn is_first() -> bool {
    getpid().is_init()
}

/// Whether the end of this process is also the end of its machine.
pub(crate) fn is_child() -> bool {
    std::env::var_os(CHILD).is_some()
}

/// This binary with other arguments.
pub(crate) fn pintle(arguments: impl IntoIterator<Item = OsString>) -> Command {
    // By its own path the process keeps its name.
    let program = std::env::current_exe().ok().filter(|path| path.exists());
    let mut command = Command::new(program.unwrap_or_else(|| "/proc/self/exe".into()));
    command.args(arguments);
    command
}

/// Runs `command` as process 1 does, and returns its exit code.
pub(crate) fn run(mut command: Command) -> anyhow::Result<ExitCode> {
    share_mounts();
    // In a process group of its own, the child gets a terminal's Ctrl-C only from here.
    command.env(CHILD, "1").process_group(0);
    let code = supervise(|| spawn(&mut command))?;
    // `pintle down` has just stopped the server, and is not done.
    while has_entered_command() {
        while let Ok(Some(_)) = wait(WaitOptions::NOHANG) {}
        std::thread::sleep(POLL_INTERVAL);
    }
    Ok(code)
}

/// Starts a child that [`supervise`] will reap.
pub(crate) fn spawn(command: &mut Command) -> anyhow::Result<Pid> {
    let child = command.spawn().context("failed to execute pintle again")?;
    Ok(Pid::from_child(&child))
}

/// Reaps all children until the one that `start` returns has exited. That one gets the first stop signal as SIGTERM,
/// and further ones as SIGINT, which makes a server stop without waiting for its pods.
pub(crate) fn supervise(start: impl FnOnce() -> anyhow::Result<Pid>) -> anyhow::Result<ExitCode> {
    let mut stop = Signal::TERM;
    let translate = |_| std::mem::replace(&mut stop, Signal::INT);
    await_children(|| Ok(vec![start()?]), translate)
}

/// Waits for the children that `start` returns, and passes stop signals on as they are. Returns the code of one that
/// has failed, or success.
pub(crate) fn stand_in_for(
    start: impl FnOnce() -> anyhow::Result<Vec<Pid>>,
) -> anyhow::Result<ExitCode> {
    await_children(start, |signal| signal)
}

fn await_children(
    start: impl FnOnce() -> anyhow::Result<Vec<Pid>>,
    mut translate: impl FnMut(Signal) -> Signal,
) -> anyhow::Result<ExitCode> {
    let signals = Signals::new([SIGCHLD, SIGHUP, SIGINT, SIGQUIT, SIGTERM]);
    let mut signals = signals.context("failed to handle signals")?;
    let mut children = start()?;
    let mut code = ExitCode::SUCCESS;
    loop {
        while let Some((pid, status)) =
            wait(WaitOptions::NOHANG).context("failed to wait for a child process")?
        {
            if children.contains(&pid) && code == ExitCode::SUCCESS {
                code = exit_code(status);
            }
            children.retain(|child| *child != pid);
            if children.is_empty() {
                return Ok(code);
            }
        }
        let stops = signals.wait().filter(|signal| *signal != SIGCHLD);
        for signal in stops.filter_map(Signal::from_named_raw).map(&mut translate) {
            for child in &children {
                // The child is not reaped yet, so it exists.
                let _ = kill_process(*child, signal);
            }
        }
    }
}

/// The code that a shell would report.
fn exit_code(status: WaitStatus) -> ExitCode {
    let killed = status.terminating_signal().map(|signal| 128 + signal);
    let code = status.exit_status().or(killed);
    ExitCode::from(code.and_then(|code| code.try_into().ok()).unwrap_or(1))
}

/// Lets mounts propagate to and from pods, as systemd does on a machine. An unprivileged container may not, and has
/// no pods.
fn share_mounts() {
    // Without a `/proc` of its own, the PID namespace may be using the host's mounts.
    if fs::read_link("/proc/self").is_ok_and(|own| own.as_os_str() == "1") {
        let _ = mount_change(
            "/",
            MountPropagationFlags::SHARED | MountPropagationFlags::REC,
        );
    }
}

/// Whether another `pintle` runs that has entered the PID namespace from outside, and so has no parent in it.
fn has_entered_command() -> bool {
    let Ok(own) = Process::myself().and_then(|it| it.stat()) else {
        return false;
    };
    let processes = all_processes().into_iter().flatten().flatten();
    let mut stats = processes.filter_map(|it| it.stat().ok());
    stats.any(|it| it.pid > 1 && it.ppid == 0 && it.comm == own.comm && it.state != 'Z')
}
