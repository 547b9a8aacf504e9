//! A `pintle` that is no child of the test, because `pintle upgrade` has started it.

use std::fs::{self, File};
use std::path::Path;

use harness::{Signal, wait_until};
use rustix::fs::AtFlags;

/// The process's directory in `/proc`, which no later process with its PID takes over.
pub(super) struct Detached(File);

impl Detached {
    /// The process that last locked a data directory, unless it has ended.
    pub(super) fn holder_of(data_dir: &Path) -> Option<Self> {
        let pid: u32 = fs::read_to_string(data_dir.join("pintle.lock"))
            .ok()?
            .parse()
            .ok()?;
        File::open(format!("/proc/{pid}")).ok().map(Self)
    }

    pub(super) fn is_running(&self) -> bool {
        rustix::fs::statat(&self.0, "stat", AtFlags::empty()).is_ok()
    }

    /// Signals it, and waits for its end.
    pub(super) fn end(&self, signal: Signal) {
        // It may have exited.
        let _ = rustix::process::pidfd_send_signal(&self.0, signal);
        wait_until(|| !self.is_running());
    }
}
