//! Scans the frames of one WAL segment, and distinguishes a torn write from corruption at its end.
//!
//! A frame is accepted if all its sectors are valid. At the first invalid sector the rest of the file is examined, and
//! only two cases are not corruption:
//!
//! - only blank sectors: the log ends here;
//! - blank sectors, and valid sectors of *one* incomplete frame: an append that a crash interrupted before its fsync
//!   returned. It was never acknowledged.
//!
//! A damaged sector, or another frame after that point, means that acknowledged data is lost.
//! `docs/adr/0002-log-format.md` explains why this separates the cases.

use std::path::Path;

use super::error::Error;
use super::frame::{self, HEADER};
use super::sector::{self, Kind, Sector};
use crate::disk::{AlignedBuffer, DiskFile, SECTOR};

/// The read size starts small for short logs, and grows for long ones.
const WINDOW_BYTES_MIN: usize = 64 << 10;
const WINDOW_BYTES_MAX: usize = 4 << 20;

/// A segment's file and its metadata.
#[derive(Clone, Copy)]
pub(super) struct SegmentFile<'a> {
    pub(super) file: &'a dyn DiskFile,
    pub(super) path: &'a Path,
    pub(super) segment: u64,
    pub(super) size: u64,
}

/// A valid frame.
pub(super) struct Frame<'a> {
    pub(super) sequence: u64,
    /// Where it begins in the file.
    pub(super) offset: u64,
    pub(super) payload: &'a [u8],
}

/// How a segment ends.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct End {
    /// Where the next frame would begin.
    pub(super) tail: u64,
    /// The torn append after `tail`, if any.
    pub(super) torn: Option<Torn>,
}

/// The remains of an interrupted append.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Torn {
    /// Its sequence number, if its first sector was written.
    pub(super) sequence: Option<u64>,
    /// The end of its last sector in the file.
    pub(super) until: u64,
}

/// Calls `visit` for each frame of the segment, in order.
pub(super) fn frames(
    segment_file: SegmentFile<'_>,
    visit: &mut dyn FnMut(Frame<'_>) -> Result<(), Error>,
) -> Result<End, Error> {
    let mut window = Window::new(segment_file);
    let mut payload = Vec::new();
    let mut offset = 0;
    while offset < segment_file.size {
        let Sector::Valid(Kind::First, body) = window.inspect(offset)? else {
            break;
        };
        let (sequence, length) = frame::header(body);
        let extent = frame::disk_bytes(length);
        if offset + extent > segment_file.size {
            return Err(segment_file.damage(offset, "frame extends past the end of the file"));
        }
        payload.clear();
        payload.extend_from_slice(&body[HEADER..]);
        let mut at = offset + SECTOR as u64;
        while at < offset + extent
            && let Sector::Valid(Kind::Next, body) = window.inspect(at)?
        {
            payload.extend_from_slice(body);
            at += SECTOR as u64;
        }
        if at < offset + extent {
            return rest(segment_file, &mut window, offset, Some((sequence, extent)));
        }
        visit(Frame {
            sequence,
            offset,
            payload: &payload[..length],
        })?;
        offset += extent;
    }
    rest(segment_file, &mut window, offset, None)
}

/// Classifies the data after the last complete frame. `header` is that of an incomplete frame there.
fn rest(
    segment_file: SegmentFile<'_>,
    window: &mut Window<'_>,
    tail: u64,
    header: Option<(u64, u64)>,
) -> Result<End, Error> {
    let mut until = None;
    let mut at = tail;
    while let Some(data) = segment_file
        .file
        .next_data(at)
        .map_err(Error::io("read", segment_file.path))?
    {
        at = at.max(data / SECTOR as u64 * SECTOR as u64);
        let window_end = window.end_of_window_at(at)?;
        while at < window_end {
            match window.inspect(at)? {
                Sector::Blank => {}
                Sector::Damaged => return Err(segment_file.damage(at, "sector checksum mismatch")),
                Sector::Valid(Kind::First, _) if at != tail => {
                    return Err(segment_file.damage(tail, "frame is missing before a later frame"));
                }
                Sector::Valid(Kind::Next, _) if at == tail => {
                    return Err(segment_file.damage(tail, "frame is missing its first sector"));
                }
                Sector::Valid(..) => until = Some(at + SECTOR as u64),
            }
            at += SECTOR as u64;
        }
    }
    let within = header.is_none_or(|(_, extent)| until.is_none_or(|until| until <= tail + extent));
    if !within {
        return Err(segment_file.damage(tail, "frame continues past its declared length"));
    }
    Ok(End {
        tail,
        torn: until.map(|until| Torn {
            sequence: header.map(|(sequence, _)| sequence),
            until,
        }),
    })
}

impl SegmentFile<'_> {
    fn damage(&self, offset: u64, reason: &str) -> Error {
        Error::corrupt(self.path, offset, reason)
    }
}

/// Sectors of a file, read in large pieces.
struct Window<'a> {
    segment_file: SegmentFile<'a>,
    bytes: AlignedBuffer,
    /// How much to read next.
    wanted: usize,
    start: u64,
    filled: usize,
}

impl<'a> Window<'a> {
    fn new(segment_file: SegmentFile<'a>) -> Window<'a> {
        Window {
            segment_file,
            bytes: AlignedBuffer::new(),
            wanted: WINDOW_BYTES_MIN,
            start: 0,
            filled: 0,
        }
    }

    /// Classifies the sector at `offset`; those past the end of the file are blank.
    fn inspect(&mut self, offset: u64) -> Result<Sector<'_>, Error> {
        self.load(offset)?;
        let within = (offset - self.start) as usize;
        let sector = &self.bytes.as_slice()[within..within + SECTOR];
        Ok(sector::inspect(
            sector,
            self.segment_file.segment,
            offset / SECTOR as u64,
        ))
    }

    /// The end of the piece of the file that holds `offset`, a multiple of a sector.
    fn end_of_window_at(&mut self, offset: u64) -> Result<u64, Error> {
        self.load(offset)?;
        Ok(self.start + self.filled as u64)
    }

    fn load(&mut self, offset: u64) -> Result<(), Error> {
        if (self.start..self.start + self.filled as u64).contains(&offset) {
            return Ok(());
        }
        let left = self.segment_file.size.saturating_sub(offset);
        let wanted = (left.min(self.wanted as u64) as usize)
            .next_multiple_of(SECTOR)
            .max(SECTOR);
        // Zero-filled, so that a sector cut off by the end of the file is padded.
        self.bytes.reset(wanted);
        self.segment_file
            .file
            .read_at(self.bytes.as_mut_slice(), offset)
            .map_err(Error::io("read", self.segment_file.path))?;
        self.wanted = (self.wanted * 2).min(WINDOW_BYTES_MAX);
        self.start = offset;
        self.filled = wanted;
        Ok(())
    }
}
