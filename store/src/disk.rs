//! File system abstraction for the WAL: a few operations, each with a stated durability guarantee.
//!
//! All WAL I/O goes through [`Disk`] and [`DiskFile`], so that tests and the simulation can substitute a
//! [`memory::MemoryDisk`], which loses and tears unsynced writes, fills up, and fails on demand. [`Real`] is the real
//! file system.
//!
//! The WAL may rely only on these guarantees:
//! - a write is durable after the next successful [`DiskFile::sync`] of the same file; until then
//!   a crash may keep any subset of its [`SECTOR`]-sized pieces, each whole (old or new);
//! - a created, renamed or removed name is durable after [`Disk::sync_dir`] of its directory;
//! - bytes of a created file that were never written read as zeros.

mod aligned;
pub(crate) mod damaged;
pub(crate) mod inventory;
pub mod memory;
mod real;

use std::io;
use std::path::Path;

pub(crate) use aligned::AlignedBuffer;
pub use real::Real;
pub(crate) use real::{allocated_bytes, disable_copy_on_write};

/// The unit of atomic disk writes, in bytes.
pub const SECTOR: usize = 512;

/// A real or simulated file system.
pub trait Disk: Send + Sync {
    /// Creates `dir` and its missing parents. Durable after [`Disk::sync_dir`] of each parent.
    fn create_dir_all(&self, dir: &Path) -> io::Result<()>;

    /// The names of the files in `dir`, sorted.
    fn list(&self, dir: &Path) -> io::Result<Vec<String>>;

    /// Creates a file of `size` bytes that reads as zeros, with its space reserved.
    ///
    /// Fails with `AlreadyExists` if the name is taken, and with `StorageFull` if the space cannot
    /// be reserved; nothing is left behind then.
    fn create(&self, path: &Path, size: u64) -> io::Result<Box<dyn DiskFile>>;

    /// Opens an existing file for reading and writing.
    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>>;

    /// Renames a file within its directory, replacing an existing target.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Removes a file. Open handles can still read it.
    fn remove(&self, path: &Path) -> io::Result<()>;

    /// Makes the names in `dir` durable.
    fn sync_dir(&self, dir: &Path) -> io::Result<()>;

    /// How many bytes may still be allocated on the file system that holds `dir`; `u64::MAX` if it reports no
    /// size.
    fn free_bytes(&self, dir: &Path) -> io::Result<u64>;
}

/// An open file.
pub trait DiskFile: Send + Sync {
    /// Fills `buffer` from `offset` on; returns fewer bytes only at the end of the file.
    ///
    /// May bypass the page cache under the same conditions as a write.
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize>;

    /// Reads through the page cache, for bytes that are likely cached or will be read again.
    fn read_cached(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.read_at(buffer, offset)
    }

    /// Reads through the page cache, but fails with `WouldBlock` instead of waiting for the disk.
    fn read_ready(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.read_cached(buffer, offset)
    }

    /// Starts readahead into the page cache. Advisory.
    fn fetch(&self, offset: u64, len: u64) {
        let _ = (offset, len);
    }

    /// Deallocates bytes that will not be read again. Advisory.
    fn discard(&self, offset: u64, len: u64) {
        let _ = (offset, len);
    }

    /// How many bytes of the file have no disk space, as in a sparse copy.
    fn unallocated_bytes(&self) -> io::Result<u64> {
        Ok(0)
    }

    /// Reserves disk space for a range within the file, where the file system can. The content stays as it is.
    fn allocate(&self, offset: u64, len: u64) -> io::Result<()> {
        let _ = (offset, len);
        Ok(())
    }

    /// Writes all of `data` at `offset`. After an error any of its sectors may have been written.
    ///
    /// If `data` lies in an [`AlignedBuffer`] and its length and offset are multiples of
    /// [`SECTOR`], the write may bypass the page cache.
    fn write_at(&self, data: &[u8], offset: u64) -> io::Result<()>;

    /// Makes written data durable (`fdatasync`).
    fn sync(&self) -> io::Result<()>;

    /// The file's size in bytes.
    fn size(&self) -> io::Result<u64>;

    /// Cuts or extends (with zeros) the file to `size` bytes.
    fn truncate(&self, size: u64) -> io::Result<()>;

    /// The first offset at or after `offset` that may hold anything but zeros, if there is one.
    ///
    /// The result may be too low, but never too high.
    fn next_data(&self, offset: u64) -> io::Result<Option<u64>>;
}

#[cfg(test)]
mod tests;
