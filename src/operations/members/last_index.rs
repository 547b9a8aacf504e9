//! Reads the last Raft index from a store's WAL. A member that starts without a quorum serves no clients, so its files are
//! the only source. It may be running, so the WAL is opened through a view that discards the repairs of a recovery.

#[cfg(test)]
mod tests;

use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::Arc;

use anyhow::Context;
use store::disk::{Disk, DiskFile, Real};
use store::wal::{Options, Wal};

/// The index of the last entry that the server in `data_dir` has, which `pintle server recover` would keep.
pub(super) fn read(data_dir: &Path) -> anyhow::Result<u64> {
    let wal = store::datadir::wal_of(&data_dir.join("store")).context("the store has no WAL")?;
    let opened = Wal::open_with(Arc::new(View), &wal, Options::default(), &mut |_| {});
    let (_, summary) = opened.with_context(|| format!("failed to read {}", wal.display()))?;
    Ok(summary.last_index)
}

/// The real file system, on which changes have no effect.
struct View;

struct ViewedFile(File);

impl Disk for View {
    fn create_dir_all(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        Real::new().list(dir)
    }

    /// A WAL opens without its spare segment.
    fn create(&self, _: &Path, _: u64) -> io::Result<Box<dyn DiskFile>> {
        Err(ErrorKind::ReadOnlyFilesystem.into())
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        Ok(Box::new(ViewedFile(File::open(path)?)))
    }

    fn rename(&self, _: &Path, _: &Path) -> io::Result<()> {
        Ok(())
    }

    fn remove(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }

    fn sync_dir(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }

    fn free_bytes(&self, _: &Path) -> io::Result<u64> {
        Ok(u64::MAX)
    }
}

impl DiskFile for ViewedFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        let mut filled = 0;
        while filled < buffer.len() {
            match self
                .0
                .read_at(&mut buffer[filled..], offset + filled as u64)?
            {
                0 => break,
                count => filled += count,
            }
        }
        Ok(filled)
    }

    fn write_at(&self, _: &[u8], _: u64) -> io::Result<()> {
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }

    fn size(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn truncate(&self, _: u64) -> io::Result<()> {
        Ok(())
    }

    fn next_data(&self, offset: u64) -> io::Result<Option<u64>> {
        match rustix::fs::seek(&self.0, rustix::fs::SeekFrom::Data(offset)) {
            Err(rustix::io::Errno::NXIO) => Ok(None),
            found => Ok(Some(found.unwrap_or(offset))),
        }
    }
}
