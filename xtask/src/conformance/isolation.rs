//! PID and mount namespaces for a whole run.
//!
//! Some tests run commands in the mount namespace of process 1, write to /var/lib/kubelet, or need shared mounts, as
//! under systemd. Here they find the run's own, and no process, mount or network namespace outlives it.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::ensure;
use rustix::process::Signal;

use crate::process::{self, Process};

/// Set inside the namespaces, to the binary under test.
const VARIABLE: &str = "PINTLE_CONFORMANCE_BINARY";

/// Process 1. The shell stays to reap orphans, and as process 1 it is immune to SIGTERM.
const INIT: &str = r#"set -e
for directory in /run/netns /run/pintle /var/lib/kubelet; do
  mkdir -p "$directory"
  mount -t tmpfs -o mode=755 tmpfs "$directory"
done
mount --make-rshared /
"$@"
exit"#;

/// The binary under test, if this process was started by [`enter`].
pub(super) fn binary() -> Option<PathBuf> {
    std::env::var_os(VARIABLE).map(PathBuf::from)
}

/// Runs this program again in new namespaces, with the same arguments.
pub(super) fn enter(pintle: &Path) -> anyhow::Result<()> {
    let mut unshare = Command::new("unshare");
    unshare
        .args(["--mount", "--propagation=private", "--pid", "--mount-proc"])
        .args(["--fork", "--kill-child", "sh", "-c", INIT, "sh"])
        .arg(std::env::current_exe()?)
        .args(std::env::args_os().skip(1))
        .env(VARIABLE, pintle);
    process::catch_interrupts()?;
    let mut run = Process::start(&mut unshare)?;
    // The run has timeouts of its own, also for its cleanup.
    let outcome = process::wait_for("the run", Duration::MAX, || run.status());
    run.signal(Signal::TERM);
    run.finish(Duration::MAX);
    let status = outcome?;
    ensure!(status.success(), "the run failed ({status})");
    Ok(())
}
