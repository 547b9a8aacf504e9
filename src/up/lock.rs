//! Who runs a cluster on a data directory: whoever holds the lock on a file there, which says what process that is.

use std::fs::{File, OpenOptions, TryLockError};
use std::io::{Read as _, Seek as _, Write as _};
use std::path::Path;

use anyhow::{Context, bail};
use rustix::process::Pid;

pub(super) const NAME: &str = "pintle.lock";

/// Held as long as it lives.
#[derive(Debug)]
pub(crate) struct Lock(#[expect(dead_code, reason = "the lock goes with the file")] File);

impl Lock {
    /// Takes it for this process.
    ///
    /// # Errors
    /// Somebody else has it; the file cannot be written.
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
                return Err(error).context("lock the data directory");
            }
        }
        Self::sign(file)
    }

    /// Has the process end that holds it, if there is one, and takes it.
    ///
    /// # Errors
    /// The process cannot be told.
    pub(crate) fn take_over(data_dir: &Path) -> anyhow::Result<Self> {
        let mut file = open(data_dir)?;
        if let Err(TryLockError::WouldBlock) = file.try_lock() {
            let Some(pid) = holder(&mut file) else {
                bail!("{} is in use, and does not say by whom", data_dir.display());
            };
            rustix::process::kill_process(pid, rustix::process::Signal::TERM)
                .with_context(|| format!("end process {pid}"))?;
            file.lock().context("wait for it to end")?;
        }
        Self::sign(file)
    }

    /// Writes into the locked file who has it.
    fn sign(mut file: File) -> anyhow::Result<Self> {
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
        .with_context(|| format!("open {}", path.display()))
}

fn holder(file: &mut File) -> Option<Pid> {
    let mut text = String::new();
    file.rewind().ok()?;
    file.read_to_string(&mut text).ok()?;
    Pid::from_raw(text.trim().parse().ok()?)
}
