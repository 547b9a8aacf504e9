//! Finds the intact messages in the log of sled 0.34, whose file is an array of segments in any order.
//!
//! ```text
//! segment:  | header, 20 bytes | message | message | ... | less than 32 unused bytes |
//! message:  | inverted crc32 of the body and then the next four fields | kind | length | segment's number | page | body |
//! change:   | 0 | key | value |                                           each with its length in front
//! leaf:     | two numbers | two bytes | two keys | 0 | count | keys | values |
//! blob:     | crc32 of the rest | kind | change or leaf |                 a file, whose number is the message's body
//! ```

use std::io;
use std::ops::Range;
use std::path::Path;

use bytes::{Buf, Bytes};
use sled::Serialize;

use crate::backend::files::{BLOBS, DATABASE};
use crate::disk::damaged::{CRC32, DamagedFile, correct_bit};

const SEGMENT_BYTES: u64 = 512 << 10;
const SEGMENT_HEADER_BYTES: u64 = 20;
const UNUSED_BYTES_MAX: u64 = 32;
/// In a longer message, other damage would pass for one flipped bit too often.
const CORRECTED_BYTES_MAX: usize = 32 << 10;

const BATCH: u8 = 3;
const PAGE: u8 = 8;
const PAGE_IN_BLOB: u8 = 9;
const CHANGE: u8 = 10;
const CHANGE_IN_BLOB: u8 = 11;

#[derive(Default)]
pub(super) struct Log {
    /// Oldest first.
    pub(super) messages: Vec<Message>,
    /// The values of the keys that were not named, oldest first.
    pub(super) values: Vec<Bytes>,
    pub(super) corrected_bits: usize,
}

pub(super) struct Message {
    /// Its position in the log, which is not that in the file.
    pub(super) span: Range<u64>,
    pub(super) content: Content,
}

pub(super) enum Content {
    /// Begins an atomic batch that reaches to this position.
    Batch {
        last: u64,
    },
    /// Values of named keys.
    Entries(Vec<(Bytes, Bytes)>),
    /// Its blob file is damaged, or was removed because it is superseded.
    Lost,
    Other,
}

impl Message {
    /// Whether nothing is missing up to `next` but whole segments, which sled reuses.
    pub(super) fn precedes(&self, next: &Self) -> bool {
        let unused = self.span.end.next_multiple_of(SEGMENT_BYTES) - self.span.end;
        let is_first = next.span.start % SEGMENT_BYTES == SEGMENT_HEADER_BYTES;
        self.span.end == next.span.start || (unused <= UNUSED_BYTES_MAX && is_first)
    }

    pub(super) fn entries(&self) -> Option<&[(Bytes, Bytes)]> {
        match &self.content {
            Content::Entries(entries) => Some(entries),
            _ => None,
        }
    }
}

/// A verified message.
struct Raw {
    kind: u8,
    segment: u64,
    /// Its bytes within the segment.
    span: Range<usize>,
    body: Bytes,
}

pub(super) fn read(dir: &Path, named: &[&[u8]]) -> io::Result<Log> {
    let file = DamagedFile::open(&dir.join(DATABASE))?;
    let mut log = Log::default();
    let mut segments = Vec::new();
    for start in (0..file.size).step_by(SEGMENT_BYTES as usize) {
        segments.push(log.scan(&file.read(start..start + SEGMENT_BYTES).into()));
    }
    segments.sort_by_key(|messages| messages.first().map(|first| first.segment));
    for raw in segments.into_iter().flatten() {
        let position = |at| raw.segment * SEGMENT_BYTES + at as u64;
        let span = position(raw.span.start)..position(raw.span.end);
        let content = log.content(raw, dir, named)?;
        log.messages.push(Message { span, content });
    }
    Ok(log)
}

impl Log {
    /// After damage, every offset is tried until a checksum matches.
    fn scan(&mut self, segment: &Bytes) -> Vec<Raw> {
        let mut found: Vec<Raw> = Vec::new();
        let mut at = SEGMENT_HEADER_BYTES as usize;
        while at < segment.len() {
            if (1..=CHANGE_IN_BLOB).contains(segment.get(at + 4).unwrap_or(&0))
                && let Some(raw) = self.message(segment, at, found.last())
            {
                at = raw.span.end;
                found.push(raw);
            } else {
                at += 1;
            }
        }
        found
    }

    fn message(&mut self, bytes: &Bytes, at: usize, previous: Option<&Raw>) -> Option<Raw> {
        let mut rest = bytes.slice(at..);
        let stored = !rest.try_get_u32_le().ok()?;
        let kind = rest.try_get_u8().ok()?;
        let len = usize::try_from(number(&mut rest)?).ok()?;
        let segment = number(&mut rest).filter(|number| *number < u64::MAX / SEGMENT_BYTES)?;
        let _page = number(&mut rest)?;
        // A reused segment ends in superseded messages with its former number.
        if len > rest.len() || previous.is_some_and(|previous| previous.segment != segment) {
            return None;
        }
        let body_at = bytes.len() - rest.len();
        let header = &bytes[at + 4..body_at];
        let mut body = rest.split_to(len);
        let difference = stored ^ crc32(&[&body, header]);
        if difference != 0 {
            let expected_at =
                previous.map_or(SEGMENT_HEADER_BYTES as usize, |previous| previous.span.end);
            if at != expected_at || len > CORRECTED_BYTES_MAX {
                return None;
            }
            let mut covered = [&body, header].concat();
            if !correct_bit(&mut covered, CRC32, difference) || !covered.ends_with(header) {
                return None;
            }
            self.corrected_bits += 1;
            body = Bytes::from(covered).split_to(len);
        }
        Some(Raw {
            kind,
            segment,
            span: at..body_at + len,
            body,
        })
    }

    fn content(&mut self, raw: Raw, dir: &Path, named: &[&[u8]]) -> io::Result<Content> {
        let position = raw
            .body
            .first_chunk()
            .map_or(0, |bytes| u64::from_le_bytes(*bytes));
        let body = match raw.kind {
            BATCH => return Ok(Content::Batch { last: position }),
            PAGE | CHANGE => Some(raw.body),
            PAGE_IN_BLOB | CHANGE_IN_BLOB => blob(&dir.join(BLOBS).join(position.to_string()))?,
            _ => return Ok(Content::Other),
        };
        let Some(mut body) = body else {
            return Ok(Content::Lost);
        };
        let pairs = match raw.kind {
            PAGE | PAGE_IN_BLOB => leaf(&mut body),
            _ => change(&mut body),
        };
        let mut entries = Vec::new();
        for (key, value) in pairs.unwrap_or_default() {
            if named.contains(&&key[..]) {
                entries.push((key, value));
            } else if !value.is_empty() {
                self.values.push(value);
            }
        }
        Ok(if entries.is_empty() {
            Content::Other
        } else {
            Content::Entries(entries)
        })
    }
}

fn blob(path: &Path) -> io::Result<Option<Bytes>> {
    let mut bytes = Bytes::from(DamagedFile::open(path)?.read_all());
    let stored = bytes.try_get_u32_le().ok();
    let is_intact = !bytes.is_empty() && stored == Some(crc32(&[&bytes]));
    Ok(is_intact.then(|| bytes.slice(1..)))
}

/// `None` for a change that sets no key.
fn change(body: &mut Bytes) -> Option<Vec<(Bytes, Bytes)>> {
    body.try_get_u8().ok().filter(|kind| *kind == 0)?;
    Some(vec![(string(body)?, string(body)?)])
}

/// `None` for a page that is no leaf.
fn leaf(body: &mut Bytes) -> Option<Vec<(Bytes, Bytes)>> {
    let _neighbours = (number(body)?, number(body)?);
    let _flags = body.try_get_u16().ok()?;
    let _bounds = (string(body)?, string(body)?);
    body.try_get_u8().ok().filter(|kind| *kind == 0)?;
    let keys: Option<Vec<Bytes>> = (0..number(body)?).map(|_| string(body)).collect();
    keys?
        .into_iter()
        .map(|key| Some((key, string(body)?)))
        .collect()
}

fn string(bytes: &mut Bytes) -> Option<Bytes> {
    let len = usize::try_from(number(bytes)?).ok()?;
    (len <= bytes.len()).then(|| bytes.split_to(len))
}

fn number(bytes: &mut Bytes) -> Option<u64> {
    // sled's decoder panics on a number that is cut off.
    let mut padded = [0; 9];
    let available = bytes.len().min(padded.len());
    padded[..available].copy_from_slice(&bytes[..available]);
    let mut rest = &padded[..];
    let number = u64::deserialize(&mut rest).ok()?;
    let len = padded.len() - rest.len();
    (len <= available).then(|| bytes.advance(len))?;
    Some(number)
}

fn crc32(parts: &[&[u8]]) -> u32 {
    let mut crc = flate2::Crc::new();
    parts.iter().for_each(|part| crc.update(part));
    crc.sum()
}
