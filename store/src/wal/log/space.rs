//! The WAL's disk space: preallocating it, and lending it to a checkpoint.

use super::Wal;
use crate::wal::segment::{self, Writable};

/// Bytes after the end of a sparse log that get disk space even if the rest cannot: enough for elections.
const TAIL_BYTES: u64 = 1 << 20;

/// The unwritten bytes of a segment that are never lent. They take the deletes that go on meanwhile.
const KEPT_BYTES: u64 = 4 << 20;

impl Wal {
    /// Returns whether the current or the next segment is not preallocated. Appends still succeed while the current
    /// segment has space, and each retries the preallocation once space is free.
    pub fn space_is_low(&self) -> bool {
        self.spare.is_none() || self.is_sparse
    }

    /// Retries preallocation: for when appends have stopped for lack of space, and after opening a sparse copy.
    pub fn check_space(&mut self) {
        if self.stopped.is_none() {
            self.reserve_spare();
        }
    }

    /// Whether no more is left than elections need.
    pub(crate) fn is_exhausted(&self) -> bool {
        self.spare.is_none() && self.current.size - self.current.tail < TAIL_BYTES
    }

    /// Returns most of the preallocated space to the file system, or takes it back as soon as it is free. Returns
    /// whether that is a change.
    pub(crate) fn lend_space(&mut self, is_lending: bool) -> bool {
        if std::mem::replace(&mut self.is_lending, is_lending) == is_lending {
            return false;
        }
        if !is_lending {
            self.check_space();
            return true;
        }
        for segment in self.writable() {
            let from = segment.tail + KEPT_BYTES;
            if from < segment.size {
                segment.file.discard(from, segment.size - from);
            }
        }
        // A journaling file system reuses blocks only after a commit. Without one the loan merely comes later.
        let _ = self.sync_dir();
        self.is_sparse = true;
        true
    }

    /// Preallocates the next segment if needed. A full disk is not an error.
    pub(super) fn reserve_spare(&mut self) {
        if self.is_lending {
            return;
        }
        self.is_sparse = self.is_sparse && !self.fill_holes();
        let size = self.options.segment_bytes;
        if self.is_sparse || self.spare.is_some() || !self.has_space_for(size) {
            return;
        }
        self.spare = segment::reserve(&*self.disk, &self.dir, self.current.number + 1, size).ok();
    }

    /// Allocates the holes of the segments that are still to be written. Returns whether none is left.
    fn fill_holes(&self) -> bool {
        let Writable {
            file, size, tail, ..
        } = &self.current;
        // A failure shows below.
        let _ = file.allocate(*tail, TAIL_BYTES.min(size - tail));
        self.writable()
            .all(|segment| match segment.file.unallocated_bytes() {
                Ok(0) => true,
                // A failed allocation would keep all the space that it got.
                Ok(bytes) => {
                    self.has_space_for(bytes) && segment.file.allocate(0, segment.size).is_ok()
                }
                Err(_) => false,
            })
    }

    pub(super) fn writable(&self) -> impl Iterator<Item = &Writable> {
        std::iter::once(&self.current).chain(&self.spare)
    }

    /// Where free space cannot be queried, the allocation itself decides.
    fn has_space_for(&self, bytes: u64) -> bool {
        let free = self.disk.free_bytes(&self.dir);
        free.ok().is_none_or(|free| free >= bytes)
    }
}
