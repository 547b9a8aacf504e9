//! A file that gets its name when it is complete, and leaves nothing behind if the process ends earlier.

#[cfg(test)]
mod tests;

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};

use rustix::fs::{AtFlags, CWD, Mode, OFlags};
use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::iterator::Signals;
use tempfile::TempPath;

pub(super) struct Partial {
    pub(super) file: File,
    target: PathBuf,
    /// Only on a file system without unnamed files, such as NFS.
    temporary: Option<TempPath>,
}

impl Partial {
    pub(super) fn create(target: &Path) -> io::Result<Self> {
        let directory = osutil::fs::parent(target);
        let flags = OFlags::TMPFILE | OFlags::WRONLY | OFlags::CLOEXEC;
        let unnamed = rustix::fs::open(directory, flags, Mode::RUSR | Mode::WUSR).map(File::from);
        let (file, temporary) = match unnamed {
            Ok(file) if descriptor_path(&file).exists() => (file, None),
            _ => named(directory).map(|(file, path)| (file, Some(path)))?,
        };
        Ok(Self {
            file,
            target: target.to_owned(),
            temporary,
        })
    }

    /// Gives it its name, durably.
    pub(super) fn finish(self) -> io::Result<()> {
        self.file.sync_all()?;
        if let Some(temporary) = self.temporary {
            temporary.persist(&self.target)?;
        } else {
            let source = descriptor_path(&self.file);
            rustix::fs::linkat(CWD, source, CWD, &self.target, AtFlags::SYMLINK_FOLLOW)?;
        }
        osutil::fs::sync_name(&self.target)
    }
}

/// A temporary file that SIGINT and SIGTERM remove before they end the process.
fn named(directory: &Path) -> io::Result<(File, TempPath)> {
    let mut signals = Signals::new([SIGINT, SIGTERM])?;
    let file = tempfile::Builder::new()
        .prefix("volume.")
        .suffix(".partial")
        .tempfile_in(directory)?;
    let path = file.path().to_owned();
    std::thread::Builder::new().spawn(move || {
        if let Some(signal) = signals.forever().next() {
            _ = std::fs::remove_file(path);
            _ = signal_hook::low_level::emulate_default_handler(signal);
        }
    })?;
    Ok(file.into_parts())
}

fn descriptor_path(file: &File) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_raw_fd()).into()
}
