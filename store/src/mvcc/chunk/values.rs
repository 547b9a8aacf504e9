//! Value blocks of a checkpoint chunk, each read, verified and decompressed independently. [The parent module](super)
//! has the layout.

use std::borrow::Cow;
use std::cell::{Cell, OnceCell};
use std::ops::{Range, RangeInclusive};

use bytes::Bytes;

use super::{CRC_BYTES, Damage, LEASE, lease_flag, legacy, put_rev, seal, start, take_rev, verify};
use crate::mvcc::revision::Revision;
use crate::mvcc::varint::{Cursor, put, put_signed};

/// Marks the count of an entry that has a table of its blocks.
const TABLE: u64 = 1 << 34;
/// The bits of the count that select the format.
pub(super) const MARKS: u64 = 7 << 32;
/// The byte and record limits of a block, enforced once it is half full.
const BLOCK_BYTES: usize = if cfg!(test) { 200 } else { 2 << 10 };
const BLOCK_RECORDS: usize = 32;
/// After this many incompressible blocks in a row, as of encrypted values, only one in [`PROBE_BLOCKS`] is tried.
const MISSES_MAX: usize = 3;
const PROBE_BLOCKS: usize = 8;
/// A block that is larger than these samples by far is compressed only if one of them shrinks.
const SAMPLES: usize = 4;
const SAMPLE_BYTES: usize = 4 << 10;
const SAMPLED_BYTES_MIN: usize = 4 * SAMPLES * SAMPLE_BYTES;
/// LZ4's maximum compression ratio.
const LZ4_RATIO_MAX: usize = 255;

const MALFORMED: Damage = "malformed block table";

/// Collects the values of records in revision order.
#[derive(Debug, Default)]
pub(super) struct Packer {
    /// Each with its first revision.
    blocks: Vec<(Revision, Vec<u8>)>,
    /// Records in the last block, and the revision of the last of them.
    records: usize,
    last: Revision,
}

impl Packer {
    pub(super) fn push(&mut self, rev: Revision, lease: i64, value: &[u8]) {
        let is_full = |(_, block): &(_, Vec<u8>)| {
            (block.len() >= BLOCK_BYTES / 2 && block.len() + value.len() >= BLOCK_BYTES)
                || self.records == BLOCK_RECORDS
        };
        if self.blocks.last().is_none_or(is_full) {
            self.blocks
                .push((rev, Vec::with_capacity(BLOCK_BYTES + value.len())));
            (self.records, self.last) = (0, rev);
        }
        let (_, block) = self.blocks.last_mut().expect("a block was just added");
        put_rev(block, self.last, rev);
        block.push(lease_flag(lease));
        put(block, value.len() as u64);
        if lease != 0 {
            put_signed(block, lease);
        }
        block.extend_from_slice(value);
        (self.records, self.last) = (self.records + 1, rev);
    }

    /// Encodes the entry. A block is compressed if that saves an eighth.
    pub(super) fn seal(&self, count: u64, first: Revision) -> Vec<u8> {
        let (mut table, mut stored, mut last) = (Vec::new(), Vec::new(), first);
        let mut misses = 0;
        for (at, (rev, block)) in self.blocks.iter().enumerate() {
            let packed = match at {
                _ if !may_shrink(block) => None,
                0 => Some(lz4_flex::block::compress(block)),
                _ if misses >= MISSES_MAX && misses % PROBE_BLOCKS != 0 => None,
                _ => Some(lz4_flex::block::compress_with_dict(
                    block,
                    &self.blocks[0].1,
                )),
            };
            let packed = packed.filter(|it| it.len() < block.len() / 8 * 7);
            misses = if packed.is_some() { 0 } else { misses + 1 };
            let bytes = packed.map_or(Cow::Borrowed(&block[..]), Cow::Owned);
            put_rev(&mut table, last, *rev);
            put(&mut table, block.len() as u64);
            put(&mut table, bytes.len() as u64);
            stored.push((block_checksum(*rev, &bytes), bytes));
            last = *rev;
        }
        let mut table_len = Vec::new();
        put(&mut table_len, table.len() as u64);
        let mut parts = vec![&table_len[..], &table];
        parts.extend(stored.iter().flat_map(|(crc, bytes)| [&crc[..], bytes]));
        seal(count | TABLE, first, &parts)
    }
}

/// Spares a large value that is encrypted or already compressed a pass of LZ4, and a buffer of its size.
fn may_shrink(block: &[u8]) -> bool {
    let shrinks =
        |part: &[u8]| lz4_flex::block::compress(&part[..SAMPLE_BYTES]).len() < SAMPLE_BYTES;
    block.len() < SAMPLED_BYTES_MIN || block.chunks_exact(block.len() / SAMPLES).any(shrinks)
}

/// It covers the revision as well, so that a damaged table cannot pass one block off as another.
fn block_checksum(first: Revision, stored: &[u8]) -> [u8; CRC_BYTES] {
    let rev = [first.main.to_le_bytes(), first.sub.to_le_bytes()];
    crc32c::crc32c_append(crc32c::crc32c(rev.as_flattened()), stored).to_le_bytes()
}

/// Returns an entry's uncompressed size; for a malformed entry, its length.
pub(in crate::mvcc) fn unpacked_len(entry: &[u8]) -> usize {
    let mut len = entry.len();
    let table = read_table(entry, |row| len = len.saturating_add(row.saved()));
    table.map_or(entry.len(), |()| len)
}

/// A row of the block table.
#[derive(Debug, Clone)]
struct Row {
    first: Revision,
    /// Uncompressed length in bytes.
    len: usize,
    /// The block's byte range in the entry, including its checksum.
    stored: Range<usize>,
}

impl Row {
    /// Bytes saved by compression.
    fn saved(&self) -> usize {
        self.len.saturating_sub(self.stored.len() - CRC_BYTES)
    }

    /// Verifies and decompresses the block.
    fn open(&self, stored: &Bytes, dictionary: &[u8]) -> Result<Bytes, Damage> {
        let (crc, body) = stored.split_first_chunk().ok_or(MALFORMED)?;
        if *crc != block_checksum(self.first, body) {
            return Err("checksum does not match");
        }
        match self.saved() {
            0 => Ok(stored.slice(CRC_BYTES..)),
            _ => unpack(body, self.len, dictionary).map(Bytes::from),
        }
    }
}

/// Visits the rows of the block table at the start of an entry.
fn read_table(beginning: &[u8], mut visit: impl FnMut(Row)) -> Option<()> {
    let (marked, mut first, mut cursor) = start(beginning).ok()?;
    let table_len = cursor.size().filter(|_| marked & MARKS == TABLE)?;
    let mut table = Cursor::new(cursor.take(table_len)?);
    let mut from = beginning.len() - cursor.len();
    while !table.is_empty() {
        first = take_rev(&mut table, first)?;
        let len = table.size()?;
        let to = from.checked_add(CRC_BYTES)?.checked_add(table.size()?)?;
        visit(Row {
            first,
            len,
            stored: from..to,
        });
        from = to;
    }
    Some(())
}

/// The start of a values entry: its block table, and the dictionary if blocks need it. With it cached, any value takes
/// one read.
#[derive(Debug, Clone)]
pub(in crate::mvcc) struct Head(Bytes);

impl Head {
    /// Verifies a whole entry, in any format, and returns its head.
    pub(in crate::mvcc) fn of_entry(entry: Bytes) -> Result<Self, Damage> {
        verify(&entry)?;
        match start(&entry)?.0 & MARKS {
            TABLE => Ok(Self(entry)),
            _ => Ok(Self(legacy::convert(&entry)?.into())),
        }
    }

    /// Parses the head from an entry's `beginning`; `None` if that is too short or in an earlier format.
    pub(in crate::mvcc) fn of_beginning(beginning: &[u8]) -> Option<Self> {
        let (mut dictionary, mut is_needed) = (None, false);
        read_table(beginning, |row| match dictionary {
            None => dictionary = Some(row.stored),
            Some(_) => is_needed |= row.saved() > 0,
        })?;
        let len = dictionary.map(|stored| if is_needed { stored.end } else { stored.start })?;
        Some(Self(Bytes::copy_from_slice(beginning.get(..len)?)))
    }

    /// Returns its size in bytes.
    pub(in crate::mvcc) fn len(&self) -> usize {
        self.0.len()
    }

    /// The blocks that have the values of `revs`.
    pub(in crate::mvcc) fn select(self, revs: RangeInclusive<Revision>) -> Result<Values, Damage> {
        let (mut dictionary, mut blocks) = (None, Vec::new());
        let table = read_table(&self.0, |row| {
            dictionary.get_or_insert_with(|| row.clone());
            if row.first <= *revs.start() {
                blocks.clear();
            }
            if row.first <= *revs.end() {
                blocks.push(Block::new(row));
            }
        });
        Ok(Values {
            dictionary: Block::new(table.and(dictionary).ok_or(MALFORMED)?),
            blocks,
            head: self.0,
            rest: (0, Bytes::new()),
        })
    }
}

/// Consecutive blocks of an entry, open for reading.
#[derive(Debug)]
pub(in crate::mvcc) struct Values {
    /// The entry's first block.
    dictionary: Block,
    blocks: Vec<Block>,
    head: Bytes,
    /// The offset and bytes of another range of the entry.
    rest: (usize, Bytes),
}

#[derive(Debug)]
struct Block {
    row: Row,
    /// Decoded on first use.
    records: OnceCell<Result<Bytes, Damage>>,
    /// The last record read and its end offset, since reads are often sequential.
    read: Cell<(Revision, usize)>,
}

impl Block {
    fn new(row: Row) -> Self {
        Self {
            read: Cell::new((row.first, 0)),
            row,
            records: OnceCell::new(),
        }
    }
}

impl Values {
    /// All values of a whole entry; it is verified.
    pub(in crate::mvcc) fn open(entry: Bytes) -> Result<Self, Damage> {
        let last = Revision {
            main: i64::MAX,
            sub: i64::MAX,
        };
        Head::of_entry(entry)?.select(Revision::default()..=last)
    }

    /// Calls `read` for the byte range that the blocks need beyond the head, if any.
    pub(in crate::mvcc) fn fetch<E>(
        mut self,
        read: impl FnOnce(Range<usize>) -> Result<Bytes, E>,
    ) -> Result<Self, E> {
        if let (Some(first), Some(last)) = (self.blocks.first(), self.blocks.last())
            && last.row.stored.end > self.head.len()
        {
            let part = first.row.stored.start..last.row.stored.end;
            self.rest = (part.start, read(part)?);
        }
        Ok(self)
    }

    /// The value and lease of `rev`, a value of `len` bytes; it shares the memory of its neighbours.
    pub(in crate::mvcc) fn get(&self, rev: Revision, len: usize) -> Result<(Bytes, i64), Damage> {
        const MISSING: Damage = "record does not match its header";
        let after = self.blocks.partition_point(|block| block.row.first <= rev);
        let block = self.blocks[..after].last().ok_or(MISSING)?;
        let records = self.records(block)?;
        let (mut last, from) = match block.read.get() {
            (last, end) if last < rev => (last, end),
            _ => (block.row.first, 0),
        };
        let mut cursor = Cursor::new(&records[from..]);
        while let Some(location) = ValueHeader::take(&mut cursor, last)
            && let Some(value) = cursor.take(location.len)
        {
            if (location.rev, location.len) == (rev, len) {
                block.read.set((rev, records.len() - cursor.len()));
                return Ok((records.slice_ref(value), location.lease));
            }
            last = location.rev;
        }
        Err(MISSING)
    }

    fn records<'a>(&'a self, block: &'a Block) -> Result<&'a Bytes, Damage> {
        let is_first = block.row.stored == self.dictionary.row.stored;
        let block = if is_first { &self.dictionary } else { block };
        let records = block.records.get_or_init(|| {
            let dictionary: &[u8] = match is_first || block.row.saved() == 0 {
                true => &[],
                false => self.records(&self.dictionary)?,
            };
            let stored = self.stored(&block.row.stored).ok_or(MALFORMED)?;
            block.row.open(&stored, dictionary)
        });
        records.as_ref().map_err(|damage| *damage)
    }

    /// Returns a byte range of the entry, if it is loaded.
    fn stored(&self, part: &Range<usize>) -> Option<Bytes> {
        let (from, bytes) = match part.end <= self.head.len() {
            true => (0, &self.head),
            false => (self.rest.0, &self.rest.1),
        };
        let part = part.start.checked_sub(from)?..part.end - from;
        (part.end <= bytes.len()).then(|| bytes.slice(part))
    }
}

/// The header that precedes a value in a block.
pub(super) struct ValueHeader {
    pub(super) rev: Revision,
    pub(super) lease: i64,
    pub(super) len: usize,
}

impl ValueHeader {
    /// Decodes the header of the record after the one at `last`.
    pub(super) fn take(cursor: &mut Cursor<'_>, last: Revision) -> Option<Self> {
        let rev = take_rev(cursor, last)?;
        let flags = cursor.byte()?;
        let len = cursor.size()?;
        let lease = match flags & LEASE {
            0 => 0,
            _ => cursor.signed()?,
        };
        Some(Self { rev, lease, len })
    }
}

/// Decompresses an LZ4 block to `len` bytes.
pub(super) fn unpack(packed: &[u8], len: usize, dictionary: &[u8]) -> Result<Vec<u8>, Damage> {
    if len > packed.len().saturating_mul(LZ4_RATIO_MAX) {
        return Err("values have the wrong length");
    }
    match lz4_flex::block::decompress_with_dict(packed, len, dictionary) {
        Ok(values) if values.len() == len => Ok(values),
        _ => Err("cannot decompress values"),
    }
}
