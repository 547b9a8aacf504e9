//! What follows the shutdown of a server or a joined node: it ends, or executes itself again. Pods keep running.

use std::ffi::c_int;
use std::io;
use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::Context as _;
use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::flag;

/// The children of the process before it executed itself again, separated by spaces.
pub(super) const CHILDREN: &str = "PINTLE_INHERITED_CHILDREN";

/// What follows a shutdown.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Exit {
    Stop,
    Restart,
}

impl Exit {
    /// Returns for a stop, and replaces the process for a restart. A signal that has arrived cancels the restart.
    pub(crate) fn finish(self, signals: &StopSignals) -> anyhow::Result<()> {
        if matches!(self, Self::Stop) || !signals.begin_restart() {
            return Ok(());
        }
        // By its own path the process keeps its name; after an upgrade on disk that path is gone.
        let program = std::env::current_exe().ok().filter(|path| path.exists());
        let mut arguments = std::env::args_os();
        let error = Command::new(program.unwrap_or_else(|| "/proc/self/exe".into()))
            .arg0(arguments.next().unwrap_or_default())
            .args(arguments)
            .env(CHILDREN, children())
            .exec();
        Err(error).context("failed to restart")
    }
}

/// Keeps SIGTERM and SIGINT from getting lost while the process shuts down for a restart.
#[derive(Default)]
pub(crate) struct StopSignals {
    has_arrived: Arc<AtomicBool>,
    is_restarting: Arc<AtomicBool>,
}

impl StopSignals {
    /// From now on, neither signal ends the process by itself. The caller must already be listening for both.
    pub(crate) fn watch(&self) -> io::Result<()> {
        self.watch_for(SIGTERM)?;
        self.watch_for(SIGINT)
    }

    fn watch_for(&self, signal: c_int) -> io::Result<()> {
        flag::register(signal, self.has_arrived.clone())?;
        flag::register_conditional_default(signal, self.is_restarting.clone())?;
        Ok(())
    }

    /// Returns false if a signal has arrived. Otherwise a later one ends the process at once.
    fn begin_restart(&self) -> bool {
        if self.has_arrived.load(Ordering::SeqCst) {
            return false;
        }
        self.is_restarting.store(true, Ordering::SeqCst);
        !self.has_arrived.load(Ordering::SeqCst)
    }
}

/// Whether this process has restarted itself.
pub(crate) fn is_restart() -> bool {
    std::env::var_os(CHILDREN).is_some()
}

fn children() -> String {
    let threads = std::fs::read_dir("/proc/self/task")
        .into_iter()
        .flatten()
        .flatten();
    let lists =
        threads.filter_map(|thread| std::fs::read_to_string(thread.path().join("children")).ok());
    lists.collect()
}

#[cfg(test)]
mod tests {
    use signal_hook::consts::{SIGUSR1, SIGUSR2};
    use signal_hook::low_level::raise;

    use super::StopSignals;

    #[test]
    fn a_signal_cancels_a_restart() {
        let undisturbed = StopSignals::default();
        undisturbed.watch_for(SIGUSR1).unwrap();
        let signalled = StopSignals::default();
        signalled.watch_for(SIGUSR2).unwrap();

        raise(SIGUSR2).unwrap();
        assert!(undisturbed.begin_restart());
        assert!(!signalled.begin_restart());
    }
}
