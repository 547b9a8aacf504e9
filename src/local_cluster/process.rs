//! The processes that outlive a command, and threads in other namespaces.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use anyhow::Context;
use rustix::process::{Pid, Signal, kill_process};

/// A process that was running a moment ago.
pub(crate) struct Process {
    pid: Pid,
    identity: String,
}

impl Process {
    /// Writes the file from which [`Self::running`] finds a process.
    pub(crate) fn record(path: &Path, pid: u32) -> anyhow::Result<()> {
        // One that has exited already is found as not running.
        let identity = identity(pid).unwrap_or_default();
        fs::write(path, identity).with_context(|| format!("failed to write {}", path.display()))
    }

    pub(crate) fn running(path: &Path) -> Option<Self> {
        let identity = fs::read_to_string(path).ok()?;
        let pid = Pid::from_raw(identity.split(' ').next()?.parse().ok()?)?;
        Some(Self { pid, identity }).filter(Self::is_running)
    }

    pub(crate) fn is_running(&self) -> bool {
        identity(self.pid()).is_some_and(|it| it == self.identity)
    }

    pub(crate) fn pid(&self) -> u32 {
        self.pid.as_raw_nonzero().get().unsigned_abs()
    }

    pub(crate) fn signal(&self, signal: Signal) {
        if self.is_running() {
            // It may have exited since.
            let _ = kill_process(self.pid, signal);
        }
    }

    /// Resolves a path as the process does. Below `/proc/<pid>/root`, an absolute symlink would lead to the host.
    pub(crate) fn find(&self, path: impl AsRef<Path>) -> std::io::Result<beneath::Entry> {
        Ok(beneath::Root::file_system(&self.entry("root"))?.find(path)?)
    }

    /// An entry of its directory in `/proc`.
    pub(crate) fn entry(&self, name: &str) -> PathBuf {
        format!("/proc/{}/{name}", self.pid()).into()
    }
}

/// The PID, the start time and the boot, which no later process has in common with this one. None for a zombie.
fn identity(pid: u32) -> Option<String> {
    let stat = procfs::process::Process::new(pid.cast_signed())
        .and_then(|it| it.stat())
        .ok()?;
    let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
    (!matches!(stat.state, 'Z' | 'X')).then(|| format!("{pid} {} {boot}", stat.starttime))
}

/// Runs `work` on a thread of its own, which may change its namespaces. It can open sockets and start processes for
/// the caller's async runtime.
pub(crate) fn on_thread<T: Send>(work: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
    let runtime = tokio::runtime::Handle::current();
    let entered = move || {
        let _entered = runtime.enter();
        work()
    };
    let done = std::thread::scope(|scope| scope.spawn(entered).join());
    done.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}
