//! Disk space accounting for layer unpacking. An image may never use the last bytes or inodes of the disk, which other
//! processes on this host need, the cluster's etcd store among them.

#[cfg(test)]
mod tests;

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use osutil::disk::{CHECK_INTERVAL, check_reserve};
use rustix::fs::fstatvfs;

const BLOCK: u64 = 4096;

/// Tracks a layer's disk usage.
pub(super) struct DiskBudget {
    disk: File,
    bytes: u64,
    inodes: u64,
    /// The bytes at the last free space check.
    last_checked: u64,
}

impl DiskBudget {
    pub(super) fn of(root: &Path) -> io::Result<Self> {
        let budget = Self {
            disk: File::open(root)?,
            bytes: BLOCK,
            inodes: 1,
            last_checked: 0,
        };
        check_reserve(&budget.disk)?;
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
        if self.bytes - self.last_checked >= CHECK_INTERVAL {
            self.last_checked = self.bytes;
            check_reserve(&self.disk)?;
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
