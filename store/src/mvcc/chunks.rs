//! In-memory directory of checkpoint chunks: which backend slot holds which revisions, and which records are dead
//! (compacted).
//!
//! A slot is a numbered pair of backend blobs, headers and values. Free slots are reused lowest first, so slot numbers
//! stay dense.
//!
//! Invariants: chunks ascend and do not overlap; a slot belongs to at most one chunk; a slot referenced by a published
//! directory is never written.

use std::collections::{BTreeSet, VecDeque};
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;

use super::chunk::{Damage, Head, Values};
use super::error::Error;
use super::pins::Pins;
use super::revision::Revision;
use crate::backend::{Backend, Blob, WHOLE};

/// The capacity of the cache of value entries' heads, in bytes.
const CACHE_BYTES_MAX: usize = 8 << 20;
/// The approximate overhead of a cached head, which exceeds the head of a single large value.
const CACHE_ENTRY_OVERHEAD: usize = 96;
/// The bytes read for a head; few are longer.
const HEAD_BYTES: usize = if cfg!(test) { 64 } else { 4 << 10 };

/// A record of a chunk that compaction removed, relative to the chunk's first main revision.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Dead {
    pub(super) main_step: u32,
    pub(super) sub: u32,
}

/// Directory entry of one checkpoint chunk.
#[derive(Debug, Clone)]
pub(super) struct Chunk {
    pub(super) first: Revision,
    pub(super) last: Revision,
    pub(super) slot: u32,
    /// The checksum of its headers.
    pub(super) checksum: u32,
    pub(super) records: usize,
    /// Keys and values of all records.
    pub(super) bytes: usize,
    /// Keys and values of the dead ones.
    pub(super) dead_bytes: usize,
    pub(super) dead: Arc<Vec<Dead>>,
}

impl Chunk {
    fn name(&self) -> String {
        format!("{}.{}", self.first.main, self.first.sub)
    }

    pub(super) fn live_bytes(&self) -> usize {
        self.bytes - self.dead_bytes
    }

    pub(super) fn is_dead(&self) -> bool {
        self.dead.len() == self.records
    }

    /// Whether more than half of it is dead, so that it is worth rewriting.
    pub(super) fn is_mostly_dead(&self) -> bool {
        self.dead.len() * 2 > self.records || self.dead_bytes * 2 > self.bytes
    }

    pub(super) fn dead_form(&self, rev: Revision) -> Dead {
        Dead {
            main_step: (rev.main - self.first.main) as u32,
            sub: rev.sub as u32,
        }
    }

    pub(super) fn damaged(&self, detail: impl Into<String>) -> Error {
        crate::damage::suspect();
        Error::Damaged {
            chunk: self.name(),
            detail: detail.into(),
        }
    }

    /// The headers entry, not verified yet.
    pub(super) fn headers(&self, backend: &dyn Backend) -> Result<Bytes, Error> {
        let entry = backend.get_blob(Blob::Headers, self.slot)?;
        entry.ok_or_else(|| self.damaged("its headers are missing"))
    }

    /// Reads a byte range of the values entry, unverified.
    fn read_values(&self, backend: &dyn Backend, part: Range<usize>) -> Result<Bytes, Error> {
        let entry = backend.read_blob(Blob::Values, self.slot, part)?;
        entry.ok_or_else(|| self.damaged("its values are missing"))
    }

    pub(super) fn damaged_values(&self, detail: Damage) -> Error {
        self.damaged(format!("values: {detail}"))
    }

    /// Reads all values of the chunk.
    pub(super) fn values(&self, backend: &dyn Backend) -> Result<Values, Error> {
        let values = Values::open(self.read_values(backend, WHOLE)?);
        values.map_err(|detail| self.damaged_values(detail))
    }

    /// As [`Chunk::values`], but damage fails only the values of its own block.
    pub(super) fn intact_values(&self, backend: &dyn Backend) -> Result<Values, Error> {
        self.values(backend).or_else(|error| {
            let head = Head::of_beginning(&self.read_values(backend, WHOLE)?).ok_or(error)?;
            let values = head
                .select(self.first..=self.last)
                .map_err(|detail| self.damaged_values(detail))?;
            values.fetch(|part| self.read_values(backend, part))
        })
    }

    /// Reads the head, which locates single values. For a short or legacy entry, that is the whole entry.
    fn head(&self, backend: &dyn Backend) -> Result<Head, Error> {
        let mut entry = self.read_values(backend, 0..HEAD_BYTES)?;
        if entry.len() == HEAD_BYTES {
            if let Some(head) = Head::of_beginning(&entry) {
                return Ok(head);
            }
            entry = self.read_values(backend, WHOLE)?;
        }
        Head::of_entry(entry).map_err(|detail| self.damaged_values(detail))
    }
}

/// The slot allocator.
#[derive(Debug, Clone, Default)]
pub(super) struct Slots {
    pub(super) pins: Pins,
    /// Abandoned slots that a view still read when the last checkpoint began. They are neither free nor stale.
    pub(super) held: BTreeSet<u32>,
    /// Slots from here on were never used.
    pub(super) end: u32,
    /// Slots below `end` that no chunk uses.
    pub(super) free: BTreeSet<u32>,
    /// Free slots that still hold an abandoned chunk.
    pub(super) stale: BTreeSet<u32>,
    /// The keys and values in those that the last checkpoint has abandoned.
    pub(super) stale_bytes: usize,
}

impl Slots {
    /// Allocates a slot.
    pub(super) fn take(&mut self) -> u32 {
        let slot = self.free.pop_first().unwrap_or_else(|| {
            self.end += 1;
            self.end - 1
        });
        self.stale.remove(&slot);
        slot
    }

    /// Keeps a checkpoint away from the stale slots that are pinned, and lets it clear those that no longer are.
    pub(super) fn hold_pinned(&mut self) {
        let held = std::mem::take(&mut self.held);
        self.abandon(held);
        let stale = self.stale.iter().copied();
        let pinned = stale.filter(|slot| self.pins.contains(*slot)).collect();
        self.exclude(&pinned);
        self.held = pinned;
    }

    /// Excludes `slots` from allocation until they are abandoned.
    pub(super) fn exclude(&mut self, slots: &BTreeSet<u32>) {
        if let Some(last) = slots.last() {
            self.free.extend(self.end..=*last);
            self.end = self.end.max(last + 1);
        }
        self.free.retain(|slot| !slots.contains(slot));
        self.stale.retain(|slot| !slots.contains(slot));
    }

    /// Frees `slots`, whose contents are cleared later.
    pub(super) fn abandon(&mut self, slots: BTreeSet<u32>) {
        self.free.extend(&slots);
        self.stale.extend(slots);
    }
}

/// A FIFO cache of value entries' heads, by slot.
#[derive(Debug, Default)]
struct Cache {
    entries: Vec<Option<Head>>,
    order: VecDeque<u32>,
    bytes: usize,
}

impl Cache {
    fn cost(head: &Head) -> usize {
        head.len() + CACHE_ENTRY_OVERHEAD
    }

    fn get(&self, slot: u32) -> Option<Head> {
        self.entries.get(slot as usize)?.clone()
    }

    /// Keeps only the heads of these chunks.
    fn retain(&mut self, chunks: &[Chunk]) {
        let mut all = std::mem::take(self).entries;
        for chunk in chunks {
            if let Some(head) = all.get_mut(chunk.slot as usize).and_then(Option::take) {
                self.put(chunk.slot, head);
            }
        }
    }

    fn put(&mut self, slot: u32, entry: Head) {
        let at = slot as usize;
        self.entries.resize(self.entries.len().max(at + 1), None);
        self.bytes += Self::cost(&entry);
        match self.entries[at].replace(entry) {
            // Two readers loaded it concurrently.
            Some(same) => self.bytes -= Self::cost(&same),
            None => self.order.push_back(slot),
        }
        while self.bytes > CACHE_BYTES_MAX {
            let oldest = self.order.pop_front();
            let gone = oldest.and_then(|slot| self.entries[slot as usize].take());
            self.bytes -= gone.as_ref().map_or(0, Self::cost);
        }
    }
}

/// All chunks, in revision order, and the heads of those read last.
#[derive(Debug, Default)]
pub(super) struct Chunks {
    pub(super) directory: Vec<Chunk>,
    pub(super) slots: Slots,
    pub(super) heads: Arc<Heads>,
}

/// The cached heads of one directory. A reader may keep it beyond the store's lock.
#[derive(Debug, Default)]
pub(super) struct Heads {
    cache: Mutex<Cache>,
    is_replaced: AtomicBool,
}

impl Heads {
    /// Loads the blocks of a chunk that have the values in `revs`.
    pub(super) fn some_values(
        &self,
        backend: &dyn Backend,
        chunk: &Chunk,
        revs: RangeInclusive<Revision>,
    ) -> Result<Values, Error> {
        let cached = self.cache.lock().get(chunk.slot);
        let head = match cached {
            Some(head) => head,
            None => {
                let head = chunk.head(backend)?;
                self.cache.lock().put(chunk.slot, head.clone());
                head
            }
        };
        let values = head
            .select(revs)
            .map_err(|detail| chunk.damaged_values(detail))?;
        values.fetch(|part| chunk.read_values(backend, part))
    }

    /// Whether another directory has been published, so that the slots of this one may have been written again.
    pub(super) fn is_replaced(&self) -> bool {
        self.is_replaced.load(Ordering::SeqCst)
    }
}

impl Chunks {
    /// The chunk whose range holds `rev`.
    pub(super) fn find(&self, rev: Revision) -> Option<&Chunk> {
        Some(&self.directory[self.position(rev)?])
    }

    fn position(&self, rev: Revision) -> Option<usize> {
        let at = rev.locate(self.directory.len(), |at| self.directory[at].first)?;
        (rev <= self.directory[at].last).then_some(at)
    }

    /// Records that a record is dead; false if no chunk has it.
    pub(super) fn kill(&mut self, rev: Revision, bytes: usize) -> bool {
        let Some(at) = self.position(rev) else {
            return false;
        };
        let chunk = &mut self.directory[at];
        let dead = chunk.dead_form(rev);
        Arc::make_mut(&mut chunk.dead).push(dead);
        chunk.dead_bytes += bytes;
        assert!(
            chunk.dead.len() <= chunk.records && chunk.dead_bytes <= chunk.bytes,
            "chunk {} has more dead records than records",
            chunk.name()
        );
        true
    }

    /// Takes over the directory that a checkpoint has made durable.
    pub(super) fn publish(&mut self, directory: Vec<Chunk>, slots: Slots) {
        assert!(
            directory
                .windows(2)
                .all(|pair| pair[0].last < pair[1].first),
            "chunks must ascend and not overlap"
        );
        self.directory = directory;
        self.slots = slots;
        self.slots.pins.outdate();
        self.heads.is_replaced.store(true, Ordering::SeqCst);
        // A slot of the new directory is either one that the old one had with the same chunk, or one that it lacked.
        let mut cache = std::mem::take(&mut *self.heads.cache.lock());
        cache.retain(&self.directory);
        self.heads = Arc::new(Heads {
            cache: Mutex::new(cache),
            is_replaced: AtomicBool::new(false),
        });
    }
}
