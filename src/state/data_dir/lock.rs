//! The data directory lock: an exclusive `flock` on a PID file, held by the process that runs the cluster.

mod holder;

use std::fmt;
use std::fs::{File, OpenOptions, TryLockError};
use std::io::{Seek as _, Write as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, bail};

use self::holder::Holder;

pub(crate) const NAME: &str = "pintle.lock";

/// How long a process that has just taken the lock may need to write its PID.
const IDENTIFY_TIMEOUT: Duration = Duration::from_secs(2);
/// How long the holder may take to exit after SIGTERM.
const EXIT_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The lock on a data directory; released on drop.
#[derive(Debug)]
pub(crate) struct Lock(
    #[expect(dead_code, reason = "the lock is released when the file is closed")] File,
);

/// Why the lock of a data directory cannot be taken over.
#[derive(Debug)]
enum TakeOverError {
    UnknownHolder(PathBuf),
    StillRunning(PathBuf, u32, Duration),
}

impl Lock {
    /// Acquires the lock without blocking.
    ///
    /// # Errors
    /// Another process holds it, or the file cannot be written.
    pub(crate) fn take(data_dir: &Path) -> anyhow::Result<Self> {
        let file = open(data_dir)?;
        if !try_lock(&file)? {
            let who = Self::holder(data_dir).map(|pid| format!(" (process {pid})"));
            let who = who.unwrap_or_default();
            bail!("{} is in use by another pintle{who}", data_dir.display());
        }
        Self::write_pid(file)
    }

    /// Sends SIGTERM to the lock's holder, if any, and acquires the lock when that has exited.
    ///
    /// # Errors
    /// The holder is not a Pintle that this process can see and signal, or does not exit in time.
    pub(crate) fn take_over(data_dir: &Path) -> anyhow::Result<Self> {
        Self::take_over_after(data_dir, Duration::ZERO)
    }

    /// As [`Lock::take_over`], from a holder that has up to `delay` of work to do first.
    pub(crate) fn take_over_after(data_dir: &Path, delay: Duration) -> anyhow::Result<Self> {
        let timeout = EXIT_TIMEOUT + delay;
        let file = open(data_dir)?;
        let mut deadline = Instant::now() + IDENTIFY_TIMEOUT;
        let mut signalled = None;
        while !try_lock(&file)? {
            if signalled.is_none()
                && let Some(holder) = Holder::find(&data_dir.join(NAME))
            {
                let stopping = holder.terminate();
                stopping.with_context(|| format!("failed to stop process {}", holder.pid))?;
                (signalled, deadline) = (Some(holder.pid), Instant::now() + timeout);
            }
            if Instant::now() >= deadline {
                bail!(match signalled {
                    Some(pid) => TakeOverError::StillRunning(data_dir.to_owned(), pid, timeout),
                    None => TakeOverError::UnknownHolder(data_dir.to_owned()),
                });
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Self::write_pid(file)
    }

    /// The process that holds the lock, as far as this one may see. It does not touch the lock, so a start at the
    /// same moment succeeds.
    pub(crate) fn holder(data_dir: &Path) -> Option<u32> {
        Holder::find(&data_dir.join(NAME)).map(|holder| holder.pid)
    }

    /// Writes this process's PID into the locked file.
    fn write_pid(mut file: File) -> anyhow::Result<Self> {
        file.set_len(0)?;
        file.rewind()?;
        write!(file, "{}", std::process::id())?;
        Ok(Self(file))
    }
}

impl fmt::Display for TakeOverError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnknownHolder(data_dir) => write!(
                formatter,
                "{} is in use by a process that is not a pintle visible from here: it may run in another container, \
                 on another machine or as another user; stop it there",
                data_dir.display()
            ),
            Self::StillRunning(data_dir, pid, timeout) => write!(
                formatter,
                "{} is still in use {} s after SIGTERM to process {pid}: try again, or kill that process",
                data_dir.display(),
                timeout.as_secs()
            ),
        }
    }
}

impl std::error::Error for TakeOverError {}

fn open(data_dir: &Path) -> anyhow::Result<File> {
    let path = data_dir.join(NAME);
    let mut options = OpenOptions::new();
    options.read(true).write(true).create(true).truncate(false);
    options
        .open(&path)
        .with_context(|| format!("failed to open {}", path.display()))
}

/// Whether the lock was free, and is now held.
fn try_lock(file: &File) -> anyhow::Result<bool> {
    match file.try_lock() {
        Ok(()) => Ok(true),
        Err(TryLockError::WouldBlock) => Ok(false),
        Err(TryLockError::Error(error)) => Err(error).context("failed to lock the data directory"),
    }
}
