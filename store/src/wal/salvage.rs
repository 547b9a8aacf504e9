//! Reads every entry that is left of a damaged WAL, without changing it.
//!
//! Each sector is verifiable by itself, so reading resumes at the next frame. Lost entries show as a gap in the
//! indexes, except at the end of the log.

use std::io::{self, ErrorKind};
use std::ops::Range;
use std::path::Path;

use super::record::{FORMAT, Record};
use super::sector::{self, BODY, Kind, Sector};
use super::{Entry, Error, frame, segment};
use crate::disk::damaged::{CRC32C, DamagedFile, correct_bit};
use crate::disk::{Disk, Real, SECTOR};

/// A damaged sector with no more bits than this was blank: a written one has more in its kind and checksum alone.
const BLANK_BITS_MAX: u32 = 3;

/// What is left of a log.
#[derive(Default)]
pub(crate) struct Remains {
    /// In ascending order, each with the byte ranges of its data that are lost.
    pub(crate) entries: Vec<(Entry, Vec<Range<usize>>)>,
    /// The index of the last snapshot mark.
    pub(crate) mark: u64,
    /// The highest index that is known to have existed.
    pub(crate) last_index: u64,
    /// Whether nothing suggests that entries after `last_index` are lost.
    pub(crate) has_end: bool,
    pub(crate) corrected_bits: usize,
    /// The highest commit index that was read.
    commit: u64,
}

/// Reads the segments in `dir`, which may be missing.
pub(crate) fn read(dir: &Path) -> Result<Remains, Error> {
    let names = match Real::buffered().list(dir) {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        other => other.map_err(Error::io("list", dir))?,
    };
    let mut numbers: Vec<u64> = names
        .iter()
        .filter_map(|name| segment::parse(name))
        .collect();
    numbers.sort_unstable();
    let mut remains = Remains::default();
    let mut last_written = 0;
    for &number in &numbers {
        let file = segment::path(dir, number);
        let mut segment = Segment::read(&file, number).map_err(Error::io("open", &file))?;
        remains.corrected_bits += segment.correct();
        if remains.scan(&mut segment) {
            last_written = number;
        }
        if segment.format > FORMAT {
            return Err(Error::Format {
                file,
                found: segment.format,
                known: FORMAT,
            });
        }
    }
    // Only the spare follows the segment that was written last.
    remains.has_end &= numbers.last().is_some_and(|last| *last <= last_written + 1);
    Ok(remains)
}

struct Segment {
    number: u64,
    bytes: Vec<u8>,
    /// The size and format in its head; zero if that is lost.
    declared_bytes: u64,
    format: u64,
}

impl Segment {
    fn read(path: &Path, number: u64) -> io::Result<Self> {
        let bytes = DamagedFile::open(path)?.read_all();
        Ok(Self {
            number,
            bytes,
            declared_bytes: 0,
            format: 0,
        })
    }

    /// Corrects the sectors that have one flipped bit, and counts them.
    fn correct(&mut self) -> usize {
        let mut corrected = 0;
        for (at, bytes) in (0..).zip(self.bytes.chunks_exact_mut(SECTOR)) {
            if *bytes == [0; SECTOR] || sector::inspect(bytes, self.number, at) != Sector::Damaged {
                continue;
            }
            let stored = u32::from_le_bytes([bytes[0], bytes[1], bytes[2], bytes[3]]);
            let difference = stored ^ sector::checksum(bytes, self.number, at);
            if bytes.iter().map(|byte| byte.count_ones()).sum::<u32>() <= BLANK_BITS_MAX {
                bytes.fill(0);
            } else if correct_bit(&mut bytes[4..], CRC32C, difference) {
                let checksum = sector::checksum(bytes, self.number, at);
                bytes[..4].copy_from_slice(&checksum.to_le_bytes());
                corrected += 1;
            }
        }
        corrected
    }

    /// `None` beyond the end of the file.
    fn sector(&self, at: usize) -> Option<Sector<'_>> {
        let bytes = self.bytes.get(at * SECTOR..(at + 1) * SECTOR)?;
        if *bytes == [0; SECTOR] {
            return Some(Sector::Blank);
        }
        Some(sector::inspect(bytes, self.number, at as u64))
    }

    /// The `len` bytes of the frame that begins in sector `first`, and the ranges of them that are lost.
    fn frame(&self, first: usize, len: usize) -> (Vec<u8>, Vec<Range<usize>>) {
        let mut bytes = Vec::new();
        let mut lost = Vec::new();
        for at in first..first + sector::sectors(len) {
            if let Some(Sector::Valid(_, body)) = self.sector(at) {
                bytes.extend_from_slice(body);
            } else {
                lost.push(bytes.len()..bytes.len() + BODY);
                bytes.resize(bytes.len() + BODY, 0);
            }
        }
        bytes.truncate(len);
        (bytes, lost)
    }
}

impl Remains {
    /// Adds a segment's records. Returns whether it has a frame.
    fn scan(&mut self, segment: &mut Segment) -> bool {
        let mut at = 0;
        let mut tail = None;
        while let Some(sector) = segment.sector(at) {
            match sector {
                Sector::Valid(Kind::First, body) => {
                    self.has_end &= at == tail.unwrap_or(0);
                    let len = frame::HEADER + frame::header(body).1;
                    let (bytes, lost) = segment.frame(at, len);
                    if self.add_frame(segment, &bytes, &lost).is_none() {
                        self.has_end = false;
                    }
                    at += sector::sectors(len);
                    tail = Some(at);
                    continue;
                }
                Sector::Valid(Kind::Next, _) => self.has_end = false,
                Sector::Damaged if tail == Some(at) => self.has_end = false,
                Sector::Damaged | Sector::Blank => {}
            }
            at += 1;
        }
        if tail == Some(at) && segment.bytes.len() as u64 != segment.declared_bytes {
            self.has_end = false;
        }
        tail.is_some()
    }

    /// Adds a frame's records, up to the first whose bounds are lost; `None` if there is such a record.
    fn add_frame(
        &mut self,
        segment: &mut Segment,
        bytes: &[u8],
        lost: &[Range<usize>],
    ) -> Option<()> {
        let mut left = &bytes[frame::HEADER..];
        while !left.is_empty() {
            let start = bytes.len() - left.len();
            let record = Record::decode(&mut left)?;
            let end = bytes.len() - left.len();
            let data = match record {
                Record::Entry(entry) => end - entry.data.len()..end,
                _ => end..end,
            };
            if !overlaps(lost, start..data.start).is_empty() {
                return None;
            }
            match record {
                Record::Entry(entry) => {
                    let kept = self
                        .entries
                        .partition_point(|(other, _)| other.index < entry.index);
                    self.entries.truncate(kept);
                    let entry = entry.to_entry();
                    self.drop_replaced(&entry);
                    self.last_index = entry.index;
                    self.entries.push((entry, overlaps(lost, data)));
                    // Earlier losses now show as a gap.
                    self.has_end = true;
                }
                Record::Snapshot(index, term, _) => self.add_mark(index, term),
                Record::HardState(state) => {
                    self.commit = self.commit.max(state.commit);
                    self.last_index = self.last_index.max(state.commit);
                }
                Record::Head {
                    format,
                    segment_bytes,
                } => {
                    segment.format = format;
                    segment.declared_bytes = segment_bytes;
                    self.has_end |= self.last_index == 0;
                }
                Record::Metadata(_) => {}
            }
        }
        Some(())
    }

    /// A term begins with an empty entry. If a loss has taken one without leaving a gap before `next`, the lost frames
    /// may have replaced entries that were not committed.
    fn drop_replaced(&mut self, next: &Entry) {
        let skips_beginning = self.entries.last().is_some_and(|(last, _)| {
            let begins_term = next.term == last.term + 1 && next.data.is_empty();
            last.index + 1 == next.index && last.term < next.term && !begins_term
        });
        if skips_beginning && !self.has_end {
            let committed = self.commit.max(self.mark);
            self.entries.retain(|(entry, _)| entry.index <= committed);
        }
    }

    fn add_mark(&mut self, index: u64, term: u64) {
        let found = self
            .entries
            .binary_search_by_key(&index, |(entry, _)| entry.index);
        if found.is_ok_and(|at| self.entries[at].0.term != term) {
            // A Raft snapshot has replaced entries that were never committed.
            self.entries.clear();
            self.last_index = 0;
        }
        self.mark = self.mark.max(index);
        self.last_index = self.last_index.max(index);
    }
}

/// The parts of `ranges` within `bounds`, counted from its start.
fn overlaps(ranges: &[Range<usize>], bounds: Range<usize>) -> Vec<Range<usize>> {
    let relative = |at: usize| at.clamp(bounds.start, bounds.end) - bounds.start;
    let parts = ranges
        .iter()
        .map(|range| relative(range.start)..relative(range.end));
    parts.filter(|part| !part.is_empty()).collect()
}

#[test]
fn entries_that_a_lost_frame_has_replaced_show_as_a_gap() {
    use super::{Batch, HardState, Options, Wal};

    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path().join("wal");
    let options = Options {
        segment_bytes: 64 << 10,
        ..Options::default()
    };
    let disk = std::sync::Arc::new(Real::new());
    let mut wal = Wal::create(disk, &dir, b"", options).unwrap();
    let mut append = |term, indexes: Range<u64>| {
        let entry = |index| Entry {
            index,
            term,
            kind: 0,
            data: "command".into(),
        };
        let hard_state = HardState {
            term,
            vote: 0,
            commit: 1,
        };
        let batch = Batch {
            entries: indexes.map(entry).collect(),
            hard_state: Some(hard_state),
            snapshot: None,
        };
        wal.append(&batch).unwrap()[0]
    };
    append(1, 1..4);
    let lost = append(2, 2..4);
    append(2, 4..5);
    let file = std::fs::File::options()
        .write(true)
        .open(segment::path(&dir, lost.segment));
    let sector = lost.offset / SECTOR as u64 * SECTOR as u64;
    std::os::unix::fs::FileExt::write_all_at(&file.unwrap(), &[0; SECTOR], sector).unwrap();

    let entries = read(&dir).unwrap().entries;
    let indexes = entries.iter().map(|(entry, _)| entry.index);
    assert_eq!(Vec::from_iter(indexes), [1, 4]);
}
