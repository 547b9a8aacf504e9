//! Minimal WAL of the `floor` server: one sector per put, written with `O_DIRECT` and synced.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};

use rustix::fs::{FallocateFlags, OFlags};

/// The preallocated size. Writes wrap around at the end.
const FILE_BYTES: u64 = 64 << 20;

#[repr(align(512))]
struct Sector([u8; 512]);

static SECTOR: Sector = Sector([1; 512]);

/// The write-only WAL.
pub(crate) struct Log {
    file: File,
    written: AtomicU64,
}

impl Log {
    pub(crate) fn create(directory: &Path) -> io::Result<Self> {
        std::fs::create_dir_all(directory)?;
        let file = OpenOptions::new()
            .write(true)
            .create_new(true)
            .custom_flags(OFlags::DIRECT.bits().cast_signed())
            .open(directory.join("log"))?;
        rustix::fs::fallocate(&file, FallocateFlags::empty(), 0, FILE_BYTES)?;
        let written = AtomicU64::new(0);
        Ok(Self { file, written })
    }

    /// Blocks the calling thread on the disk, since waking another thread would cost more.
    pub(crate) fn append(&self) -> io::Result<()> {
        let bytes = SECTOR.0.len() as u64;
        let at = self.written.fetch_add(bytes, Ordering::Relaxed) % FILE_BYTES;
        self.file.write_all_at(&SECTOR.0, at)?;
        self.file.sync_data()
    }
}
