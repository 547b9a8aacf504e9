//! The data directory lock: an exclusive `flock` on a PID file, held by the process that runs the cluster.

use std::fs::{File, OpenOptions, TryLockError};
use std::io::{Read as _, Seek as _, Write as _};
use std::path::Path;

use anyhow::{Context, bail};
use rustix::process::Pid;

pub(crate) const NAME: &str = "pintle.lock";

/// The lock on a data directory; released on drop.
#[derive(Debug)]
pub(crate) struct Lock(#[expect(dead_code, reason = "the lock goes with the file")] File);

impl Lock {
    /// Acquires the lock without blocking.
    ///
    /// # Errors
    /// Another process holds it, or the file cannot be written.
    pub(crate) fn take(data_dir: &Path) -> anyhow::Result<Self> {
        let mut file = open(data_dir)?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                let who =
                    holder(&mut file).map_or_else(String::new, |pid| format!(" (process {pid})"));
                bail!("{} is in use by another pintle{who}", data_dir.display());
            }
            Err(TryLockError::Error(error)) => {
                return Err(error).context("failed to lock the data directory");
            }
        }
        Self::write_pid(file)
    }

    /// Sends SIGTERM to the lock's holder, if any, and acquires the lock when that has exited.
    ///
    /// # Errors
    /// The holder is unknown or cannot be signalled.
    pub(crate) fn take_over(data_dir: &Path) -> anyhow::Result<Self> {
        let mut file = open(data_dir)?;
        if let Err(TryLockError::WouldBlock) = file.try_lock() {
            let Some(pid) = holder(&mut file) else {
                bail!(
                    "{} is in use, but its lock file holds no PID",
                    data_dir.display()
                );
            };
            rustix::process::kill_process(pid, rustix::process::Signal::TERM)
                .with_context(|| format!("failed to stop process {pid}"))?;
            file.lock()
                .context("failed to wait for the data directory lock")?;
        }
        Self::write_pid(file)
    }

    /// The process that holds the lock, as far as this one may see. It does not touch the lock, so a start at the
    /// same moment succeeds.
    pub(crate) fn holder(data_dir: &Path) -> Option<u32> {
        let path = std::fs::canonicalize(data_dir.join(NAME)).ok()?;
        let pid: u32 = std::fs::read_to_string(&path).ok()?.trim().parse().ok()?;
        let mut descriptors = std::fs::read_dir(format!("/proc/{pid}/fd")).ok()?.flatten();
        let is_open = descriptors.any(|entry| entry.path().read_link().is_ok_and(|to| to == path));
        is_open.then_some(pid)
    }

    /// Writes this process's PID into the locked file.
    fn write_pid(mut file: File) -> anyhow::Result<Self> {
        file.set_len(0)?;
        file.rewind()?;
        write!(file, "{}", std::process::id())?;
        Ok(Self(file))
    }
}

fn open(data_dir: &Path) -> anyhow::Result<File> {
    let path = data_dir.join(NAME);
    let mut options = OpenOptions::new();
    options.read(true).write(true).create(true).truncate(false);
    options
        .open(&path)
        .with_context(|| format!("failed to open {}", path.display()))
}

fn holder(file: &mut File) -> Option<Pid> {
    let mut text = String::new();
    file.rewind().ok()?;
    file.read_to_string(&mut text).ok()?;
    Pid::from_raw(text.trim().parse().ok()?)
}
