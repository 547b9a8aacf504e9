//! Disk space reserved so that sled can open on a full disk.
//!
//! sled writes while it opens: the rest of its last segment, and its page table. A member must still start and serve
//! reads on a full disk. So a placeholder file holds that much space and releases it when no other is free.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use rustix::fs::{FallocateFlags, fallocate};

use super::files::RESERVE;
use crate::disk::{Disk, Real, allocated_bytes, disable_copy_on_write};

/// For segments of 512 KiB, and the pages that an empty engine is given.
const BYTES_MIN: u64 = 4 << 20;
/// For a slot's two pages in the table, with ten fragments each.
const BYTES_PER_SLOT: u64 = 512;
/// The file grows in steps of this size, so that a nearly full disk still yields a partial reserve.
const STEP_BYTES: u64 = 256 << 10;

/// The placeholder file. Errors are ignored: without a reserve the engine works for as long as the disk has space.
pub(super) struct Reserve(PathBuf);

impl Reserve {
    /// The reserve of the engine in `dir`.
    pub(super) fn of(dir: &Path) -> Self {
        Self(dir.join(RESERVE))
    }

    /// Reserves the space that an engine with this many slots needs, or as much as is free.
    pub(super) fn take(&self, slots: u32) {
        let wanted = BYTES_MIN + BYTES_PER_SLOT * u64::from(slots);
        let Ok(file) = File::options().create(true).append(true).open(&self.0) else {
            return;
        };
        let Ok(found) = file.metadata() else {
            return;
        };
        // The holes of a sparse copy may be anywhere.
        let is_sparse = allocated_bytes(&found) < found.len();
        let mut len = if is_sparse { 0 } else { found.len() };
        if found.len() == 0 {
            disable_copy_on_write(&file);
        }
        while len < wanted.max(found.len())
            && fallocate(&file, FallocateFlags::empty(), len, STEP_BYTES).is_ok()
        {
            len += STEP_BYTES;
        }
    }

    /// Releases the reserve, unless the disk has as much free space without it.
    pub(super) fn release_if_needed(&self) {
        let free = Real::buffered().free_bytes(&self.0);
        if free.is_ok_and(|free| free < self.len()) {
            // Journaling file systems reuse blocks only once their release is durable.
            let _ = File::create(&self.0).and_then(|emptied| emptied.sync_all());
        }
    }

    fn len(&self) -> u64 {
        fs::metadata(&self.0).map_or(0, |file| file.len())
    }
}
