//! Storage backend for checkpoints: an ordered key-value map with atomic batches.
//!
//! The Raft log is the source of truth; a backend only has to recover the last flushed batch. Every implementation
//! keeps these invariants:
//!
//! - a [`Batch`] is applied atomically, also across a crash;
//! - when [`Backend::flush`] returns, every batch written before it survives a crash;
//! - [`Backend::scan`] visits keys in ascending byte order;
//! - blobs (large values in numbered slots) are written one by one: each is atomic, and none is durable before the
//!   flush. A caller that writes several publishes them with a batch afterwards.
//!
//! Only `sled.rs` and `page_table.rs` use the sled crate, so that the engine is easy to replace.

mod barrier;
mod extents;
pub(crate) mod files;
mod lazy;
mod memory;
pub(crate) mod original;
mod page_table;
mod reserve;
pub(crate) mod salvage;
mod sled;
#[cfg(test)]
mod tests;

pub use self::lazy::LazyBackend;
pub use self::memory::MemoryBackend;
pub(crate) use self::sled::is_engine;
pub use self::sled::{SledBackend, await_closed};

use std::ops::{ControlFlow, Range};
use std::path::PathBuf;

use bytes::Bytes;

/// A backend error.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The engine failed to open its directory.
    #[error("cannot open the checkpoint in {path}: {source}")]
    Open {
        /// The directory given to the engine.
        path: PathBuf,
        /// The engine's error.
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// Not enough disk space; nothing was written.
    #[error("not enough disk space for the checkpoint in {path}: {free} bytes free, {needed} needed", path = path.display())]
    Full {
        /// The engine's directory.
        path: PathBuf,
        /// Free bytes.
        free: u64,
        /// Required free bytes.
        needed: u64,
    },
    /// The engine failed while reading or writing.
    #[error("cannot {step} the checkpoint: {source}")]
    Engine {
        /// `read`, `write`, `flush` or `close`.
        step: &'static str,
        /// The engine's error.
        source: Box<dyn std::error::Error + Send + Sync>,
    },
}

impl Error {
    /// Whether the files are damaged, as opposed to a lack of space, rights or descriptors.
    pub(crate) fn is_corruption(&self) -> bool {
        match self {
            Self::Full { .. } => false,
            Self::Open { source, .. } | Self::Engine { source, .. } => {
                sled::is_corruption(&**source)
            }
        }
    }
}

/// Changes that take effect together. A later change to a key wins over an earlier one.
#[derive(Debug, Default, Clone)]
pub struct Batch {
    changes: Vec<(Bytes, Option<Bytes>)>,
}

impl Batch {
    /// Sets `key` to `value`.
    pub fn put(&mut self, key: impl Into<Bytes>, value: impl Into<Bytes>) {
        self.changes.push((key.into(), Some(value.into())));
    }

    /// Removes `key`; a missing key is no error.
    pub fn delete(&mut self, key: impl Into<Bytes>) {
        self.changes.push((key.into(), None));
    }

    /// The changes in the order they were added; `None` removes.
    pub fn changes(&self) -> &[(Bytes, Option<Bytes>)] {
        &self.changes
    }

    /// True when the batch changes nothing.
    pub fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }
}

/// The two families of blobs. They are separate because a restart reads all of the first and none of the second.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Blob {
    /// Small ones, about a tenth of the data.
    Headers,
    /// The blob with a chunk's values, which is most of its size.
    Values,
}

/// All bytes of a blob, for [`Backend::read_blob`].
pub(crate) const WHOLE: Range<usize> = 0..usize::MAX;

/// An ordered, crash-safe map; see the module's invariants.
pub trait Backend: Send + Sync {
    /// Applies a batch atomically. It is durable only after the next [`Backend::flush`].
    fn write(&self, batch: Batch) -> Result<(), Error>;
    /// Makes everything written so far durable.
    fn flush(&self) -> Result<(), Error>;
    /// The value of `key`, if any.
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, Error>;
    /// Visits `[from, to)` in ascending order until `visit` breaks.
    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        visit: &mut dyn FnMut(&[u8], Bytes) -> ControlFlow<()>,
    ) -> Result<(), Error>;
    /// Writes a slot; empty bytes clear it. Slots should be numbered densely from 0.
    fn put_blob(&self, family: Blob, slot: u32, data: Bytes) -> Result<(), Error>;
    /// Reads a slot; `None` if it is empty.
    fn get_blob(&self, family: Blob, slot: u32) -> Result<Option<Bytes>, Error> {
        self.read_blob(family, slot, WHOLE)
    }
    /// Reads a byte range of a slot, clamped to the blob's length; `None` if the slot is empty.
    fn read_blob(
        &self,
        family: Blob,
        slot: u32,
        range: Range<usize>,
    ) -> Result<Option<Bytes>, Error>;
    /// Returns a bound from which all slots are empty.
    fn slots_end(&self, family: Blob) -> u32;
    /// Bytes the engine occupies on its disk.
    fn bytes_on_disk(&self) -> u64;
    /// Free bytes on its disk.
    fn free_bytes(&self) -> u64 {
        u64::MAX
    }
    /// Reads a slot's values from the disk itself, past the page cache, as far as the engine can.
    fn values_on_disk(&self, slot: u32) -> Result<Option<Bytes>, Error> {
        self.get_blob(Blob::Values, slot)
    }
}

/// Clamps a byte range to a blob of `len` bytes.
fn within(range: Range<usize>, len: usize) -> Range<usize> {
    range.start.min(len)..range.end.min(len)
}
