//! Disk space accounting for layer unpacking. An image may never use the last bytes or inodes of the disk, which other
//! processes on this host need, the cluster's etcd store among them.

#[cfg(test)]
mod tests;

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use rustix::fs::{StatVfs, fstatvfs};

/// Free space is checked after this many bytes, or inodes.
const BYTES: u64 = 64 << 20;
const INODES: u64 = 4096;
const BLOCK: u64 = 4096;

/// Tracks a layer's disk usage.
pub(super) struct DiskBudget {
    disk: File,
    bytes: u64,
    inodes: u64,
    /// The usage at the last free space check.
    last_checked: (u64, u64),
}

impl DiskBudget {
    pub(super) fn of(root: &Path) -> io::Result<Self> {
        let budget = Self {
            disk: File::open(root)?,
            bytes: BLOCK,
            inodes: 1,
            last_checked: (0, 0),
        };
        check_free_space(&fstatvfs(&budget.disk)?)?;
        Ok(budget)
    }

    /// Bytes and inodes so far.
    pub(super) fn used(&self) -> (u64, u64) {
        (self.bytes, self.inodes)
    }

    /// Accounts for a file, which wastes half a block on average.
    pub(super) fn inode(&mut self) -> io::Result<()> {
        self.inodes += 1;
        self.bytes(BLOCK / 2)
    }

    /// Accounts for file data.
    pub(super) fn bytes(&mut self, bytes: u64) -> io::Result<()> {
        self.bytes += bytes;
        if self.bytes - self.last_checked.0 >= BYTES || self.inodes - self.last_checked.1 >= INODES
        {
            self.last_checked = (self.bytes, self.inodes);
            check_free_space(&fstatvfs(&self.disk)?)?;
        }
        Ok(())
    }
}

/// A reader that fails after as many bytes as the disk holds. It ends archives that never end without taking space,
/// such as one that replaces the same file forever.
pub(super) struct Capped<R> {
    inner: R,
    remaining: u64,
}

impl<R> Capped<R> {
    pub(super) fn new(inner: R, disk: &File) -> io::Result<Self> {
        let disk = fstatvfs(disk)?;
        let remaining = disk.f_blocks.saturating_mul(disk.f_frsize);
        Ok(Self { inner, remaining })
    }

    pub(super) fn into_inner(self) -> R {
        self.inner
    }
}

impl<R: Read> Read for Capped<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let n = self.inner.read(buffer)?;
        self.remaining = self.remaining.checked_sub(n as u64).ok_or_else(|| {
            let error = "no space left on device: the layer is larger than the disk";
            io::Error::new(io::ErrorKind::StorageFull, error)
        })?;
        Ok(n)
    }
}

/// Fails unless 5% of the disk, or at least 1 GiB, is free.
fn check_free_space(disk: &StatVfs) -> io::Result<()> {
    let reserve = (disk.f_blocks / 20).min((1 << 30) / disk.f_frsize.max(1));
    // File systems without a fixed inode count report 0.
    if disk.f_bavail <= reserve || disk.f_files > 0 && disk.f_favail <= disk.f_files / 100 {
        return Err(io::Error::new(
            io::ErrorKind::StorageFull,
            "no space left on device outside the reserved space",
        ));
    }
    Ok(())
}
