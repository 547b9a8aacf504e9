//! Compact in-memory encoding of a block of recent MVCC records whose values can be read from the WAL.
//!
//! Records that wait in memory for the next checkpoint are many and rarely read; packed, they take about a fifth of the
//! memory of [`Record`]s. The encoding is that of chunk headers ([`super::chunk`]), followed by the value's location:
//!
//! ```text
//! bytes:   | run of RUN_RECORDS records | run | ... | the last run may be shorter |
//! record:  | header as in a chunk | value length <= SMALL_VALUE_BYTES: value             |
//!          |                      | else form; unless held: the segment if it is another |
//!          |                      | one, offset less the end of the one before (zigzag)  |
//! form:    0 the value is the next one of `held`, 1 in the segment of the value before, 2 in
//!          another segment
//! ```
//!
//! Each run is encoded independently, so a read decodes at most one run. The bytes never leave the process, so
//! malformed bytes mean memory corruption and cause a panic.

use bytes::Bytes;

use super::chunk::{Header, next_header, put_header};
use super::recent::{LogRef, Record, Value};
use super::revision::Revision;
use super::varint::{Cursor, put, put_signed};

/// The maximum number of records that one lookup decodes.
const RUN_RECORDS: usize = 16;

/// Values up to this size stay in memory: a reference to the WAL would take as much.
const SMALL_VALUE_BYTES: usize = 32;

/// Few keys are longer.
const KEY_BYTES: usize = 128;

/// Tags for the encodings of a large value.
const HELD: u8 = 0;
const SAME_SEGMENT: u8 = 1;
const OTHER_SEGMENT: u8 = 2;

/// A packed block of records. Never empty.
#[derive(Debug, Clone)]
pub(super) struct Packed {
    bytes: Box<[u8]>,
    runs: Box<[Run]>,
    last: Revision,
    count: usize,
    /// Large values that the WAL does not have, in the order of their records.
    held: Box<[Bytes]>,
    /// A bit for each record, set for those that were removed; no bits at all before the first.
    dead: Box<[u64]>,
}

/// The start of a run.
#[derive(Debug, Clone, Copy)]
struct Run {
    first: Revision,
    /// Its first byte in the buffer.
    start: usize,
    /// Its first value among those held.
    held: usize,
}

impl Packed {
    /// Packs records, of which there must be at least one, in revision order.
    pub(super) fn new(records: &[Record]) -> Self {
        let mut bytes = Vec::with_capacity(records.len() * 40);
        let mut runs = Vec::with_capacity(records.len().div_ceil(RUN_RECORDS));
        let mut held = Vec::new();
        for run in records.chunks(RUN_RECORDS) {
            runs.push(Run {
                first: run[0].rev,
                start: bytes.len(),
                held: held.len(),
            });
            put_run(&mut bytes, &mut held, run);
        }
        let mut packed = Self {
            bytes: bytes.into_boxed_slice(),
            runs: runs.into_boxed_slice(),
            last: records.last().expect("a block is not empty").rev,
            count: records.len(),
            held: held.into_boxed_slice(),
            dead: Box::default(),
        };
        for (at, record) in records.iter().enumerate() {
            if record.is_dead() {
                packed.mark_dead(at);
            }
        }
        packed
    }

    pub(super) fn last(&self) -> Revision {
        self.last
    }

    /// The approximate memory size, excluding the held values.
    #[cfg(test)]
    pub(super) fn cost(&self) -> usize {
        size_of::<Self>()
            + self.bytes.len()
            + size_of_val(&*self.runs)
            + size_of_val(&*self.held)
            + size_of_val(&*self.dead)
    }

    /// All records, dead ones included.
    pub(super) fn iter(&self) -> Iter<'_> {
        Iter::new(self, 0)
    }

    /// Marks the record at `rev` as removed; false if it is not here.
    pub(super) fn kill(&mut self, rev: Revision) -> bool {
        let Some(found) = self.find(rev) else {
            return false;
        };
        let at = found.next - 1;
        let held = match found.value {
            Found::Held(held) => Some(held),
            Found::Small(_) | Found::Log(_) => None,
        };
        self.mark_dead(at);
        if let Some(held) = held {
            self.held[held] = Bytes::new();
        }
        true
    }

    fn mark_dead(&mut self, at: usize) {
        if self.dead.is_empty() {
            self.dead = vec![0; self.count.div_ceil(64)].into_boxed_slice();
        }
        self.dead[at / 64] |= 1 << (at % 64);
    }

    fn is_dead(&self, at: usize) -> bool {
        self.dead
            .get(at / 64)
            .is_some_and(|bits| bits >> (at % 64) & 1 == 1)
    }

    /// An iterator that has just stepped over the header and value of `rev`.
    pub(super) fn find(&self, rev: Revision) -> Option<Iter<'_>> {
        let run = rev.locate(self.runs.len(), |at| self.runs[at].first)?;
        let mut iter = Iter::new(self, run);
        iter.seek(rev).then_some(iter)
    }
}

/// The base against which a run's first WAL reference is delta-encoded.
const BASE_LOCATION: LogRef = LogRef {
    segment: 0,
    offset: 0,
    len: 0,
};

fn put_run(out: &mut Vec<u8>, held: &mut Vec<Bytes>, run: &[Record]) {
    let mut last_rev = run[0].rev;
    let mut last_key: &[u8] = &[];
    let mut last_location = BASE_LOCATION;
    for record in run {
        let value_len = match &record.value {
            Value::Inline(value, _) => value.len(),
            Value::Log(location) => location.len as usize,
            Value::Dead => 0,
        };
        let header = Header {
            rev: record.rev,
            key: &record.key[..],
            create: record.create,
            number: record.number,
            lease: record.lease,
            tombstone: record.tombstone,
            value_len,
        };
        put_header(out, last_rev, last_key, &header);
        (last_rev, last_key) = (record.rev, &record.key[..]);
        match &record.value {
            Value::Dead => {}
            Value::Inline(value, _) if value_len <= SMALL_VALUE_BYTES => {
                out.extend_from_slice(value);
            }
            Value::Inline(value, None) => {
                out.push(HELD);
                held.push(value.clone());
            }
            Value::Inline(_, Some(location)) | Value::Log(location) => {
                assert!(
                    location.len as usize == value_len && value_len > SMALL_VALUE_BYTES,
                    "a WAL reference has the length of its value"
                );
                put_location(out, last_location, *location);
                last_location = *location;
            }
        }
    }
}

fn put_location(out: &mut Vec<u8>, last: LogRef, location: LogRef) {
    if location.segment == last.segment {
        out.push(SAME_SEGMENT);
    } else {
        out.push(OTHER_SEGMENT);
        put(out, location.segment);
    }
    put_signed(out, location.offset.wrapping_sub(end(last)) as i64);
}

fn end(location: LogRef) -> u64 {
    location.offset.wrapping_add(u64::from(location.len))
}

/// Decodes records one by one.
pub(super) struct Iter<'a> {
    packed: &'a Packed,
    cursor: Cursor<'a>,
    /// How many records are decoded, the skipped ones before included.
    next: usize,
    next_held: usize,
    header: Header,
    value: Found<'a>,
    last_location: LogRef,
}

/// A record's decoded value.
#[derive(Clone, Copy)]
enum Found<'a> {
    Small(&'a [u8]),
    Log(LogRef),
    Held(usize),
}

impl<'a> Iter<'a> {
    fn new(packed: &'a Packed, run: usize) -> Self {
        let start = packed.runs[run];
        Self {
            packed,
            cursor: Cursor::new(&packed.bytes[start.start..]),
            next: run * RUN_RECORDS,
            next_held: start.held,
            header: Header {
                key: Vec::with_capacity(KEY_BYTES),
                ..Header::default()
            },
            value: Found::Small(&[]),
            last_location: BASE_LOCATION,
        }
    }

    /// Advances to `rev` if it is among the next few records.
    pub(super) fn seek(&mut self, rev: Revision) -> bool {
        let beyond = self.packed.runs.get(self.next / RUN_RECORDS + 1);
        if rev > self.packed.last || beyond.is_some_and(|run| rev >= run.first) {
            return false;
        }
        while self.header.rev < rev && self.step() {}
        self.header.rev == rev
    }

    /// Advances to the next record; false at the end.
    fn step(&mut self) -> bool {
        if self.next == self.packed.count {
            return false;
        }
        if self.next.is_multiple_of(RUN_RECORDS) {
            self.header.rev = self.packed.runs[self.next / RUN_RECORDS].first;
            self.header.key.clear();
            self.last_location = BASE_LOCATION;
        }
        self.decode().expect("packed records are well-formed");
        self.next += 1;
        true
    }

    fn decode(&mut self) -> Option<()> {
        next_header(&mut self.cursor, &mut self.header)?;
        let len = self.header.value_len;
        if len <= SMALL_VALUE_BYTES {
            self.value = Found::Small(self.cursor.take(len)?);
            return Some(());
        }
        let segment = match self.cursor.byte()? {
            HELD => {
                self.value = Found::Held(self.next_held);
                self.next_held += 1;
                return Some(());
            }
            SAME_SEGMENT => self.last_location.segment,
            OTHER_SEGMENT => self.cursor.number()?,
            _ => return None,
        };
        self.last_location = LogRef {
            segment,
            offset: end(self.last_location).wrapping_add(self.cursor.signed()? as u64),
            len: u32::try_from(len).ok()?,
        };
        self.value = Found::Log(self.last_location);
        Some(())
    }

    /// Returns the current record.
    pub(super) fn record(&self) -> Record {
        let header = &self.header;
        let (key, value) = match self.value {
            _ if self.packed.is_dead(self.next - 1) => (Bytes::new(), Value::Dead),
            Found::Small(value) => {
                let value = Bytes::copy_from_slice(value);
                (
                    Bytes::copy_from_slice(&header.key),
                    Value::Inline(value, None),
                )
            }
            Found::Log(location) => (Bytes::copy_from_slice(&header.key), Value::Log(location)),
            Found::Held(at) => {
                let value = self.packed.held[at].clone();
                (
                    Bytes::copy_from_slice(&header.key),
                    Value::Inline(value, None),
                )
            }
        };
        Record {
            rev: header.rev,
            key,
            value,
            create: header.create,
            number: header.number,
            lease: header.lease,
            tombstone: header.tombstone,
        }
    }
}

impl Iterator for Iter<'_> {
    type Item = Record;

    fn next(&mut self) -> Option<Record> {
        self.step().then(|| self.record())
    }
}

#[cfg(test)]
mod tests;
