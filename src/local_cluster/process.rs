//! The processes that outlive a command, and threads in other namespaces.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context;
use rustix::process::{Pid, Signal, kill_process};

use super::state::Home;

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

    /// An entry of its directory in `/proc`.
    pub(crate) fn entry(&self, name: &str) -> PathBuf {
        format!("/proc/{}/{name}", self.pid()).into()
    }
}

/// The PID, the start time and the boot, which no later process has in common with this one. None for a zombie.
fn identity(pid: u32) -> Option<String> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();
    let (state, started) = (*fields.first()?, fields.get(19)?);
    let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
    (!matches!(state, "Z" | "X")).then(|| format!("{pid} {started} {boot}"))
}

/// This binary with a hidden subcommand for a cluster, and its stderr in `log`. The previous log is kept beside it.
pub(crate) fn helper(home: &Home, subcommand: &str, log: &Path) -> anyhow::Result<Command> {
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

/// The error with which a `pintle` command has ended, in its output.
pub(crate) fn last_error(output: &[u8]) -> String {
    let text = String::from_utf8_lossy(output);
    let errors = text.lines().filter_map(|line| {
        let (source, message) = line.split_once(": ")?;
        (source == "error" || source.starts_with("pintle")).then_some(message)
    });
    // Those of a node's init follow that of the command that it ran.
    let mut errors = errors.filter(|it| *it != super::init::START_FAILED);
    let last = errors.next_back().or_else(|| text.lines().next_back());
    last.unwrap_or("it printed nothing").to_owned()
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
