//! On-disk format of a checkpoint chunk: a run of MVCC records, stored as two backend entries.
//!
//! Records are stored in runs because single records cause sixfold write amplification in the backend (docs/adr/0003).
//! Headers and values are separate, so that a restart reads no values.
//!
//! ```text
//! headers: | crc32c, 4 LE | count | first.main | first.sub | header * count |
//! header:  | main - previous main | sub, minus the previous if the main is the same | flags |
//!          | shared prefix with the previous key | rest of the key: length, bytes |
//!          | unless a deletion: main - create | version | value length |
//!          | if it has a lease: lease, zigzag |
//! flags:   bit 0 deletion, bit 1 lease
//!
//! values:  | crc32c, 4 LE | count, with bit 34 set | first.main | first.sub | bytes of the table |
//!          | table: row * blocks | block * blocks |
//! row:     | its first record's main and sub, as above | bytes of its records | the same as stored |
//! block:   | crc32c of its first revision and of what follows, 4 LE | (place | value) * records |
//! place:   | main and sub as above | flags, only bit 1 | value length | lease if any |
//! ```
//!
//! A block holds about 2 KiB of whole values. If its stored size is smaller it is LZ4-compressed, with the first block
//! as the dictionary for all later ones. So reading one value needs the table, its block and possibly the first block.
//!
//! All numbers are LEB128. An entry's checksum covers all stored bytes after it. Tombstones have an empty value.

mod legacy;
mod values;

pub(super) use self::values::{Head, Values, unpacked_len};
use self::values::{MARKS, Packer};
use super::revision::Revision;
use super::varint::{Cursor, put, put_signed};
use crate::backend::{self, Backend, Blob};

/// The maximum span of main revisions in a chunk: offsets in it have 32 bits, and a restore may bump the revision by
/// billions.
pub(super) const SPREAD_MAX: i64 = 1 << 31;

/// Each chunk costs the backend the same time and space. So one of larger records than this grows until it has as many
/// records, up to a multiple of its target size.
const USUAL_RECORD_BYTES: usize = 256;
const STRETCH_MAX: usize = 4;
/// With longer values the table and the dictionary would not fit into the first read of a get, or of a salvage.
const STRETCHED_VALUE_MAX: usize = 2 << 10;

const TOMBSTONE: u8 = 1;
const LEASE: u8 = 2;
const CRC_BYTES: usize = 4;
/// A record without its value.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Header<K = Vec<u8>> {
    pub(crate) rev: Revision,
    pub(crate) key: K,
    pub(crate) create: i64,
    pub(crate) number: i64,
    pub(crate) lease: i64,
    pub(crate) tombstone: bool,
    pub(crate) value_len: usize,
}

/// Writes a finished chunk to a slot.
pub(super) fn write(backend: &dyn Backend, slot: u32, built: Built) -> Result<(), backend::Error> {
    backend.put_blob(Blob::Headers, slot, built.headers.into())?;
    backend.put_blob(Blob::Values, slot, built.values.into())
}

/// Collects records in revision order into the two entries.
#[derive(Debug, Default)]
pub(super) struct Builder {
    headers: Vec<u8>,
    values: Packer,
    count: usize,
    first: Revision,
    last: Revision,
    last_key: Vec<u8>,
    bytes: usize,
    longest_value: usize,
    /// Whether its chunks stretch for more records, as [`Builder::for_import`] explains.
    is_import: bool,
}

/// The encoded entries of a finished chunk.
#[derive(Debug)]
pub(super) struct Built {
    pub(super) first: Revision,
    pub(super) last: Revision,
    pub(super) records: usize,
    /// Total bytes of keys and values.
    pub(super) bytes: usize,
    pub(super) headers: Vec<u8>,
    pub(super) values: Vec<u8>,
}

impl Builder {
    /// A builder whose chunks of short values all stretch. An import writes the whole store at once, so the backend's cost
    /// for each chunk would be most of its work.
    pub(super) fn for_import() -> Self {
        Self {
            is_import: true,
            ..Self::default()
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Bytes of keys and values so far.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// The main revision of the first record; of no meaning while the builder is empty.
    pub(super) fn first_main(&self) -> i64 {
        self.first.main
    }

    /// Whether a record must start a new chunk, given a target of `chunk_bytes` of keys and values.
    pub(super) fn is_full_for(
        &self,
        header: &Header<impl AsRef<[u8]>>,
        chunk_bytes: usize,
    ) -> bool {
        let grown = self.bytes + header.key.as_ref().len() + header.value_len;
        let spread = header.rev.main - self.first.main;
        let usual_records = chunk_bytes / USUAL_RECORD_BYTES;
        let has_few_records =
            self.count < usual_records * if self.is_import { STRETCH_MAX } else { 1 };
        let has_short_values = self.longest_value.max(header.value_len) <= STRETCHED_VALUE_MAX;
        let stretch = if has_few_records && has_short_values {
            STRETCH_MAX
        } else {
            1
        };
        !self.is_empty() && (grown > chunk_bytes.saturating_mul(stretch) || spread > SPREAD_MAX)
    }

    pub(super) fn push(&mut self, header: &Header<impl AsRef<[u8]>>, value: &[u8]) {
        let key = header.key.as_ref();
        assert!(
            self.count == 0 || header.rev > self.last,
            "records of a chunk ascend"
        );
        assert_eq!(
            header.value_len,
            value.len(),
            "header and value of a record agree"
        );
        if self.count == 0 {
            self.first = header.rev;
            self.last = header.rev;
        }
        self.values.push(header.rev, header.lease, value);
        put_header(&mut self.headers, self.last, &self.last_key, header);
        self.count += 1;
        self.bytes += key.len() + value.len();
        self.longest_value = self.longest_value.max(value.len());
        self.last = header.rev;
        self.last_key.clear();
        self.last_key.extend_from_slice(key);
    }

    /// Ends the chunk; the builder is empty afterwards.
    pub(super) fn finish(&mut self) -> Built {
        let done = std::mem::take(self);
        self.is_import = done.is_import;
        Built {
            first: done.first,
            last: done.last,
            records: done.count,
            bytes: done.bytes,
            headers: seal(done.count as u64, done.first, &[&done.headers]),
            values: done.values.seal(done.count as u64, done.first),
        }
    }
}

fn lease_flag(lease: i64) -> u8 {
    if lease == 0 { 0 } else { LEASE }
}

/// Appends the header of a record that follows the one at `last` with `last_key`.
pub(super) fn put_header<K: AsRef<[u8]>>(
    out: &mut Vec<u8>,
    last: Revision,
    last_key: &[u8],
    header: &Header<K>,
) {
    let tombstone = if header.tombstone { TOMBSTONE } else { 0 };
    put_rev(out, last, header.rev);
    out.push(tombstone | lease_flag(header.lease));
    let key = header.key.as_ref();
    let same = shared_prefix(last_key, key);
    put(out, same as u64);
    put(out, (key.len() - same) as u64);
    out.extend_from_slice(&key[same..]);
    if !header.tombstone {
        put(out, (header.rev.main - header.create) as u64);
        put(out, header.number as u64);
        put(out, header.value_len as u64);
    }
    if header.lease != 0 {
        put_signed(out, header.lease);
    }
}

/// Appends a revision, delta-encoded against `last`.
pub(super) fn put_rev(out: &mut Vec<u8>, last: Revision, rev: Revision) {
    put(out, (rev.main - last.main) as u64);
    let base = if rev.main == last.main { last.sub } else { 0 };
    put(out, (rev.sub - base) as u64);
}

/// Decodes a revision that is delta-encoded against `last`.
pub(super) fn take_rev(cursor: &mut Cursor<'_>, last: Revision) -> Option<Revision> {
    let step = cursor.positive()?;
    let base = if step == 0 { last.sub } else { 0 };
    Some(Revision {
        main: last.main.checked_add(step)?,
        sub: base.checked_add(cursor.positive()?)?,
    })
}

fn shared_prefix(a: &[u8], b: &[u8]) -> usize {
    a.iter().zip(b).take_while(|(a, b)| a == b).count()
}

fn seal(count: u64, first: Revision, parts: &[&[u8]]) -> Vec<u8> {
    let len: usize = parts.iter().map(|part| part.len()).sum();
    let mut out = Vec::with_capacity(len + 32);
    out.extend_from_slice(&[0; CRC_BYTES]);
    put(&mut out, count);
    put(&mut out, first.main as u64);
    put(&mut out, first.sub as u64);
    parts.iter().for_each(|part| out.extend_from_slice(part));
    let crc = crc32c::crc32c(&out[CRC_BYTES..]);
    out[..CRC_BYTES].copy_from_slice(&crc.to_le_bytes());
    out
}

/// Returns the checksum at the start of an entry, which also identifies the entry.
pub(super) fn checksum(entry: &[u8]) -> u32 {
    let crc = entry.first_chunk::<CRC_BYTES>();
    crc.map_or(0, |crc| u32::from_le_bytes(*crc))
}

/// Whether an entry's leading checksum is valid.
pub(super) fn is_whole(entry: &[u8]) -> bool {
    entry
        .split_first_chunk::<CRC_BYTES>()
        .is_some_and(|(crc, body)| crc32c::crc32c(body) == u32::from_le_bytes(*crc))
}

/// Returns an entry's declared record count, unverified.
pub(super) fn count(entry: &[u8]) -> usize {
    let count = start(entry).map_or(0, |(marked, ..)| marked & !MARKS);
    usize::try_from(count).unwrap_or(0)
}

/// A description of a chunk's corruption.
pub(super) type Damage = &'static str;

/// Checks that an entry is whole, and that it is the one of this chunk, not what a lost write has left in its place.
pub(super) fn verify_identity(entry: &[u8], first: Revision, records: usize) -> Result<(), Damage> {
    verify(entry)?;
    if start(entry)?.1 != first || count(entry) != records {
        return Err("belong to another chunk");
    }
    Ok(())
}

/// Checks the checksum.
fn verify(entry: &[u8]) -> Result<(), Damage> {
    match is_whole(entry) {
        true => Ok(()),
        false => Err("checksum does not match"),
    }
}

/// Returns the record count with its flag bits, the base revision, and the remaining bytes.
fn start(entry: &[u8]) -> Result<(u64, Revision, Cursor<'_>), Damage> {
    let mut cursor = Cursor::new(entry.get(CRC_BYTES..).unwrap_or_default());
    let mut start = || {
        let count = cursor.number()?;
        let main = cursor.positive()?;
        let sub = cursor.positive()?;
        Some((count, Revision { main, sub }))
    };
    let (count, first) = start().ok_or("head is malformed")?;
    Ok((count, first, cursor))
}

/// Calls `visit` for every header of an entry, in revision order.
pub(super) fn read_headers(entry: &[u8], mut visit: impl FnMut(&Header)) -> Result<(), Damage> {
    verify(entry)?;
    let (count, first, mut cursor) = start(entry)?;
    let mut header = Header {
        rev: first,
        ..Header::default()
    };
    for at in 0..count {
        let before = header.rev;
        next_header(&mut cursor, &mut header).ok_or("a header is malformed")?;
        if at > 0 && header.rev <= before {
            return Err("revisions do not ascend");
        }
        visit(&header);
    }
    match cursor.is_empty() {
        true => Ok(()),
        false => Err("trailing bytes after the last header"),
    }
}

/// Decodes the next header into `header`, which holds the previous one.
pub(super) fn next_header(cursor: &mut Cursor<'_>, header: &mut Header) -> Option<()> {
    header.rev = take_rev(cursor, header.rev)?;
    let flags = cursor.byte()?;
    let same = cursor.size()?;
    let rest = cursor.size()?;
    if same > header.key.len() {
        return None;
    }
    header.key.truncate(same);
    header.key.extend_from_slice(cursor.take(rest)?);
    header.tombstone = flags & TOMBSTONE != 0;
    (header.create, header.number, header.value_len) = (0, 0, 0);
    if !header.tombstone {
        header.create = header.rev.main.checked_sub(cursor.positive()?)?;
        header.number = cursor.positive()?;
        header.value_len = cursor.size()?;
        if header.create <= 0 || header.number <= 0 {
            return None;
        }
    }
    header.lease = 0;
    if flags & LEASE != 0 {
        header.lease = cursor.signed()?;
    }
    Some(())
}

#[cfg(test)]
mod tests;
