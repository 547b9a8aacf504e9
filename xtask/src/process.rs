//! Background processes, and the handling of Ctrl-C in tasks that must clean up.
//!
//! After [`catch_interrupts`], a signal only makes the waits of this module return an error, so destructors run.
//! Background processes have process groups of their own: the terminal does not signal them, their owners do.

use std::fs::File;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use rustix::process::{Pid, Signal, kill_process_group};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};

const POLL_INTERVAL: Duration = Duration::from_millis(200);

static INTERRUPTED: LazyLock<Arc<AtomicBool>> = LazyLock::new(Arc::default);

/// A running process. Dropping it kills its process group.
pub(crate) struct Process(Child);

/// From now on, SIGINT, SIGTERM and SIGHUP do not end this process but fail its waits.
pub(crate) fn catch_interrupts() -> anyhow::Result<()> {
    for signal in [SIGINT, SIGTERM, SIGHUP] {
        signal_hook::flag::register(signal, Arc::clone(&INTERRUPTED))?;
    }
    Ok(())
}

/// Fails after an interrupt.
pub(crate) fn check_interrupt() -> anyhow::Result<()> {
    ensure!(!INTERRUPTED.load(Ordering::Relaxed), "interrupted");
    Ok(())
}

/// Polls until `poll` returns a value. Fails after `timeout`, or on an interrupt.
pub(crate) fn wait_for<T>(
    what: &str,
    timeout: Duration,
    mut poll: impl FnMut() -> anyhow::Result<Option<T>>,
) -> anyhow::Result<T> {
    let start = Instant::now();
    loop {
        check_interrupt()?;
        if let Some(value) = poll()? {
            return Ok(value);
        }
        ensure!(start.elapsed() < timeout, "timed out waiting for {what}");
        sleep(POLL_INTERVAL);
    }
}

impl Process {
    /// Starts a command without stdin.
    pub(crate) fn start(command: &mut Command) -> anyhow::Result<Self> {
        let child = command.stdin(Stdio::null()).process_group(0).spawn();
        let program = command.get_program().display();
        Ok(Self(
            child.with_context(|| format!("failed to start {program}"))?,
        ))
    }

    /// Starts a command whose stdout and stderr go to the file `log`.
    pub(crate) fn start_logged(command: &mut Command, log: &Path) -> anyhow::Result<Self> {
        let file =
            File::create(log).with_context(|| format!("failed to create {}", log.display()))?;
        Self::start(command.stdout(file.try_clone()?).stderr(file))
    }

    /// The exit status, if it has exited.
    pub(crate) fn status(&mut self) -> anyhow::Result<Option<ExitStatus>> {
        Ok(self.0.try_wait()?)
    }

    /// Waits until it exits, for at most `timeout`, also after an interrupt. Returns the exit status if it did.
    pub(crate) fn finish(&mut self, timeout: Duration) -> Option<ExitStatus> {
        let start = Instant::now();
        while self.is_running() && start.elapsed() < timeout {
            sleep(POLL_INTERVAL);
        }
        self.status().ok().flatten()
    }

    /// Sends a signal to its process group, unless it has exited: the ID could be another group's by now.
    pub(crate) fn signal(&mut self, signal: Signal) {
        if self.is_running() {
            let _ = kill_process_group(Pid::from_child(&self.0), signal);
        }
    }

    fn is_running(&mut self) -> bool {
        matches!(self.0.try_wait(), Ok(None))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.signal(Signal::KILL);
        let _ = self.0.wait();
    }
}
