//! The signals that end `lock`, `elect` and `migration run`.

use std::{fs, io};

use tokio::runtime::Runtime;
use tokio::signal::unix::{Signal, SignalKind, signal};

pub(super) struct Signals {
    interrupt: Signal,
    terminate: Signal,
}

impl Signals {
    /// Handles both signals from now on; earlier ones are not seen.
    pub(super) fn new(runtime: &Runtime) -> io::Result<Self> {
        let _guard = runtime.enter();
        Ok(Self {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
        })
    }

    /// Whether a signal has arrived while nothing waited for one.
    pub(super) async fn has_received(&mut self) -> bool {
        tokio::select! {
            biased;
            _ = self.interrupt.recv() => true,
            _ = self.terminate.recv() => true,
            // The runtime reads its signals meanwhile.
            () = tokio::task::yield_now() => false,
        }
    }

    /// Awaits `work`, or returns `None` if a signal arrives first.
    pub(super) async fn unless_received<T>(&mut self, work: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            output = work => Some(output),
            _ = self.interrupt.recv() => None,
            _ = self.terminate.recv() => None,
        }
    }
}

/// Handles SIGHUP from now on, unless it is ignored, as under `nohup`.
pub(super) fn hangup(runtime: &Runtime) -> io::Result<Option<Signal>> {
    if ignored_mask()? & (1 << (libc::SIGHUP - 1)) != 0 {
        return Ok(None);
    }
    let _guard = runtime.enter();
    signal(SignalKind::hangup()).map(Some)
}

/// The signals that this process ignores; bit 0 is signal 1.
pub(super) fn ignored_mask() -> io::Result<u64> {
    // procfs rejects the whole file if the name is not UTF-8 or a field is missing, as under gVisor.
    let status = fs::read("/proc/self/status")?;
    let status = String::from_utf8_lossy(&status);
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    u64::from_str_radix(mask.unwrap_or("0").trim(), 16).map_err(io::Error::other)
}
