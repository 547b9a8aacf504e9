//! In-memory MVCC records: everything newer than the last checkpoint, and a cache of some older ones.
//!
//! Records are kept in revision order in copy-on-write blocks (`Arc::make_mut`), so a checkpoint takes a consistent
//! copy by cloning a few pointers.
//!
//! ```text
//! front                                                               back
//! | packed, values in the log only | values in memory (<= inline_bytes_max) |
//! | <- `demoted_blocks`            |                                        |
//! ```
//!
//! Invariants: revisions strictly increase; no block is empty or straddles a checkpoint; exactly
//! the blocks before `demoted_blocks` are packed ([`super::packed`]), and these take no records.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;

use super::packed::{self, Packed};
use super::revision::Revision;

/// Records in one block. A copy forced by a checkpoint in progress costs about 20 µs. Tests use
/// small blocks, so that transactions cross their bounds.
const BLOCK_RECORDS: usize = if cfg!(test) { 4 } else { 256 };
/// The size at which a block is closed. Values are evicted block by block, and never from the last one.
const BLOCK_BYTES: usize = 1 << 20;

/// The location of a value in the WAL, as defined by the caller's [`ValueSource`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogRef {
    /// The segment's number.
    pub segment: u64,
    /// Byte offset of the value within the segment.
    pub offset: u64,
    /// Bytes of the value.
    pub len: u32,
}

/// Reads values back from the WAL.
pub trait ValueSource: Send + Sync {
    /// Returns a cursor for reading one value, or many in WAL order.
    fn cursor(&self) -> Box<dyn ValueCursor>;

    /// Returns a source that keeps the present values readable after the log is truncated; `None` if this one does.
    fn pinned(&self) -> Option<Arc<dyn ValueSource>> {
        None
    }
}

/// Reads values from a [`ValueSource`], fastest in WAL order.
pub trait ValueCursor: Send {
    /// The bytes of a value, verified.
    fn read(&mut self, location: LogRef) -> std::io::Result<Bytes>;

    /// Reads a value only if that cannot block on the disk, and otherwise returns `None`. The values up to `last`, in
    /// the same segment, will be read next.
    fn read_ready(&mut self, location: LogRef, last: LogRef) -> std::io::Result<Option<Bytes>> {
        let _ = (location, last);
        Ok(None)
    }
}

/// Where the value of a record is.
#[derive(Debug, Clone)]
pub(super) enum Value {
    /// In memory, with its position in the WAL if that is known.
    Inline(Bytes, Option<LogRef>),
    /// Only in the WAL.
    Log(LogRef),
    /// The record was removed by a compaction before it reached a checkpoint.
    Dead,
}

/// One change of one key.
#[derive(Debug, Clone)]
pub(super) struct Record {
    pub(super) rev: Revision,
    pub(super) key: Bytes,
    pub(super) value: Value,
    /// 0 for a deletion, as is `number` and `lease`.
    pub(super) create: i64,
    pub(super) number: i64,
    pub(super) lease: i64,
    pub(super) tombstone: bool,
}

impl Record {
    pub(super) fn is_dead(&self) -> bool {
        matches!(self.value, Value::Dead)
    }

    /// The approximate memory size of this record.
    fn cost(&self) -> usize {
        size_of::<Self>() + self.bytes()
    }

    /// Bytes of its key and of its value, as far as they are in memory.
    fn bytes(&self) -> usize {
        let value = match &self.value {
            Value::Inline(value, _) => value.len(),
            Value::Log(_) | Value::Dead => 0,
        };
        self.key.len() + value
    }
}

#[derive(Debug, Clone)]
struct Block {
    records: Records,
    /// Closed to appends because a checkpoint took it.
    sealed: bool,
}

#[derive(Debug, Clone)]
enum Records {
    Plain(Vec<Record>),
    /// Closed to appends.
    Packed(Packed),
}

/// The invariant that gives a block a first and a last record.
const NOT_EMPTY: &str = "no block is empty";

impl Block {
    fn last(&self) -> Revision {
        match &self.records {
            Records::Plain(records) => records.last().expect(NOT_EMPTY).rev,
            Records::Packed(packed) => packed.last(),
        }
    }

    fn is_closed(&self) -> bool {
        match &self.records {
            Records::Plain(records) => self.sealed || records.len() == BLOCK_RECORDS,
            Records::Packed(_) => true,
        }
    }

    /// The records of a block that is not packed.
    fn plain(&self) -> &[Record] {
        match &self.records {
            Records::Plain(records) => records,
            Records::Packed(_) => panic!("plain records requested from a packed block"),
        }
    }

    fn plain_mut(&mut self) -> &mut Vec<Record> {
        match &mut self.records {
            Records::Plain(records) => records,
            Records::Packed(_) => panic!("a packed block is immutable"),
        }
    }

    fn iter(&self) -> Iter<'_> {
        match &self.records {
            Records::Plain(records) => Iter::Plain(records.iter()),
            Records::Packed(packed) => Iter::Packed(packed.iter()),
        }
    }
}

fn find(records: &[Record], rev: Revision) -> Option<usize> {
    // Most transactions have one record, so its index can be guessed.
    let first = records.first()?.rev.main;
    let guess = usize::try_from(rev.main - first).ok()?;
    match records.get(guess) {
        Some(record) if record.rev == rev => Some(guess),
        _ => records.binary_search_by_key(&rev, |record| record.rev).ok(),
    }
}

fn cost(records: &[Record]) -> usize {
    records.iter().map(Record::cost).sum()
}

enum Iter<'a> {
    Plain(std::slice::Iter<'a, Record>),
    Packed(packed::Iter<'a>),
}

impl<'a> Iterator for Iter<'a> {
    type Item = Cow<'a, Record>;

    fn next(&mut self) -> Option<Self::Item> {
        match self {
            Self::Plain(records) => records.next().map(Cow::Borrowed),
            Self::Packed(records) => records.next().map(Cow::Owned),
        }
    }
}

/// A block, with the fields that a search compares.
#[derive(Debug)]
struct Slot {
    first: Revision,
    block: Arc<Block>,
}

/// The in-memory records, in revision order.
#[derive(Debug)]
pub(super) struct Recents {
    blocks: VecDeque<Slot>,
    /// Blocks at the front whose values were moved to the WAL where possible.
    demoted_blocks: usize,
    /// The memory size of the records after the demoted blocks.
    inline_bytes: usize,
    inline_bytes_max: usize,
    /// Bytes of the records that were pushed since a block was begun.
    block_bytes: usize,
    /// Every record up to here is also in the backend.
    checkpointed: i64,
    /// Bytes of keys and values ever added.
    written: Arc<AtomicU64>,
}

/// Looks up records. Adjacent keys were often written in order, so it resumes where it unpacked the last record.
pub(super) struct Finder<'a> {
    recents: &'a Recents,
    last: Option<packed::Iter<'a>>,
}

impl Finder<'_> {
    /// The record at `rev`.
    pub(super) fn get(&mut self, rev: Revision) -> Option<Record> {
        if !self.last.as_mut().is_some_and(|last| last.seek(rev)) {
            let recents = self.recents;
            match &recents.blocks[recents.block_of(rev)?].block.records {
                Records::Plain(records) => return Some(records[find(records, rev)?].clone()),
                Records::Packed(packed) => self.last = packed.find(rev),
            }
        }
        self.last.as_ref().map(packed::Iter::record)
    }
}

/// Sealed blocks, as a checkpoint takes them.
#[derive(Debug, Clone)]
pub(super) struct Sealed(Vec<Arc<Block>>);

impl Sealed {
    pub(super) fn records(&self) -> impl Iterator<Item = Cow<'_, Record>> {
        self.0.iter().flat_map(|block| block.iter())
    }

    /// Iterates over the records after `rev`.
    pub(super) fn after(&self, rev: Revision) -> impl Iterator<Item = Cow<'_, Record>> {
        let before = self.0.partition_point(|block| block.last() <= rev);
        let blocks = self.0[before..].iter().flat_map(|block| block.iter());
        blocks.skip_while(move |record| record.rev <= rev)
    }
}

impl Recents {
    pub(super) fn new(inline_bytes_max: usize, checkpointed: i64) -> Self {
        Self {
            blocks: VecDeque::new(),
            demoted_blocks: 0,
            inline_bytes: 0,
            block_bytes: 0,
            inline_bytes_max,
            checkpointed,
            written: Arc::default(),
        }
    }

    /// Bytes of keys and values ever added.
    pub(super) fn written_bytes(&self) -> u64 {
        self.written.load(Ordering::Relaxed)
    }

    /// Returns the counter of written bytes, for other threads to read.
    pub(super) fn written(&self) -> Arc<AtomicU64> {
        Arc::clone(&self.written)
    }

    pub(super) fn push(&mut self, record: Record) {
        if let Some(last) = self.last_rev() {
            assert!(
                record.rev > last,
                "revision {:?} does not follow {last:?}",
                record.rev
            );
        }
        self.inline_bytes += record.cost();
        self.written
            .fetch_add(record.bytes() as u64, Ordering::Relaxed);
        if self.block_bytes >= BLOCK_BYTES
            || self.blocks.back().is_none_or(|slot| slot.block.is_closed())
        {
            self.block_bytes = 0;
            let records = Records::Plain(Vec::with_capacity(BLOCK_RECORDS));
            self.blocks.push_back(Slot {
                first: record.rev,
                block: Arc::new(Block {
                    records,
                    sealed: false,
                }),
            });
        }
        self.block_bytes += record.bytes();
        let last = self.blocks.back_mut().expect("a block was just ensured");
        Arc::make_mut(&mut last.block).plain_mut().push(record);
    }

    /// Removes the newest record, to roll back a transaction.
    pub(super) fn pop(&mut self) -> Option<Record> {
        let block = &mut self.blocks.back_mut()?.block;
        assert!(
            !block.sealed,
            "a checkpoint cannot start inside a transaction"
        );
        let block = Arc::make_mut(block);
        // A large deletion packs its own records.
        if let Records::Packed(packed) = &block.records {
            block.records = Records::Plain(packed.iter().collect());
            self.inline_bytes += cost(block.plain());
            self.demoted_blocks -= 1;
        }
        let records = block.plain_mut();
        let record = records.pop()?;
        self.inline_bytes -= record.cost();
        self.written
            .fetch_sub(record.bytes() as u64, Ordering::Relaxed);
        if records.is_empty() {
            self.blocks.pop_back();
        }
        Some(record)
    }

    fn last_rev(&self) -> Option<Revision> {
        Some(self.blocks.back()?.block.last())
    }

    /// The oldest revision held here.
    pub(super) fn first_rev(&self) -> Option<Revision> {
        Some(self.blocks.front()?.first)
    }

    /// For looking up records.
    pub(super) fn finder(&self) -> Finder<'_> {
        Finder {
            recents: self,
            last: None,
        }
    }

    /// The block that has the record at `rev` if any has.
    fn block_of(&self, rev: Revision) -> Option<usize> {
        rev.locate(self.blocks.len(), |at| self.blocks[at].first)
    }

    /// The records from `from` on, dead ones included.
    pub(super) fn since(&self, from: Revision) -> impl Iterator<Item = Cow<'_, Record>> {
        self.blocks
            .iter()
            .skip(self.block_of(from).unwrap_or(0))
            .flat_map(|slot| slot.block.iter())
            .skip_while(move |record| record.rev < from)
    }

    /// Marks a record as removed and frees what it holds outside of a packed buffer; false if it is
    /// not here.
    pub(super) fn kill(&mut self, rev: Revision) -> bool {
        let Some(at) = self.block_of(rev) else {
            return false;
        };
        let records = match &mut Arc::make_mut(&mut self.blocks[at].block).records {
            Records::Packed(packed) => return packed.kill(rev),
            Records::Plain(records) => records,
        };
        let Some(found) = find(records, rev) else {
            return false;
        };
        let record = &mut records[found];
        self.inline_bytes -= record.cost();
        record.value = Value::Dead;
        record.key = Bytes::new();
        self.inline_bytes += record.cost();
        true
    }

    /// Seals the current block against later records, and returns the blocks that are not yet checkpointed.
    pub(super) fn seal(&mut self) -> Sealed {
        if let Some(last) = self.blocks.back_mut()
            && !last.block.sealed
        {
            Arc::make_mut(&mut last.block).sealed = true;
        }
        let first = self
            .blocks
            .partition_point(|slot| slot.first.main <= self.checkpointed);
        let blocks = self.blocks.range(first..);
        Sealed(blocks.map(|slot| slot.block.clone()).collect())
    }

    /// Records that everything up to `main` is in the backend, and evicts all of it that is costly to keep.
    pub(super) fn checkpointed(&mut self, main: i64) {
        assert!(
            main >= self.checkpointed,
            "the checkpoint cannot go back from {} to {main}",
            self.checkpointed
        );
        self.checkpointed = main;
        while self.demoted_blocks > 0 && self.front_is_checkpointed() {
            self.blocks.pop_front();
            self.demoted_blocks -= 1;
        }
    }

    fn front_is_checkpointed(&self) -> bool {
        let front = self.blocks.front();
        front.is_some_and(|slot| slot.block.last().main <= self.checkpointed)
    }

    /// Brings the values in memory below the bound; called after each transaction and each batch of deletions.
    pub(super) fn enforce_budget(&mut self) {
        // The last block is never touched: it is being filled, and readers want it most.
        while self.inline_bytes > self.inline_bytes_max
            && self.demoted_blocks + 1 < self.blocks.len()
        {
            let next = &self.blocks[self.demoted_blocks].block;
            self.inline_bytes -= cost(next.plain());
            if self.demoted_blocks == 0 && self.front_is_checkpointed() {
                self.blocks.pop_front();
                continue;
            }
            self.blocks[self.demoted_blocks].block = Arc::new(Block {
                records: Records::Packed(Packed::new(next.plain())),
                sealed: next.sealed,
            });
            self.demoted_blocks += 1;
        }
    }

    /// Panics if the cached totals differ from a recount.
    #[cfg(test)]
    pub(super) fn check(&self) {
        let packed = |slot: &&Slot| matches!(slot.block.records, Records::Packed(_));
        assert_eq!(
            self.blocks.iter().filter(packed).count(),
            self.demoted_blocks
        );
        for slot in &self.blocks {
            let first = slot.block.iter().next().map(|record| record.rev);
            assert_eq!(first, Some(slot.first), "where a block begins");
        }
        let inline = self.blocks.range(self.demoted_blocks..);
        let bytes: usize = inline.map(|slot| cost(slot.block.plain())).sum();
        assert_eq!(bytes, self.inline_bytes, "bytes of records in memory");
    }
}

#[cfg(test)]
mod tests;
