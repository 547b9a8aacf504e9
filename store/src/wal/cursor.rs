//! Buffered WAL cursor: reads many consecutive entries with one system call.
//!
//! A checkpoint or a large range read needs thousands of small values in log order. One read for each would cost more
//! than all other processing.

use std::io;

use bytes::Bytes;

use super::Position;
use super::error::Error;
use super::reader::{EntryLocation, Reader};
use crate::disk::{AlignedBuffer, SECTOR};

/// The size of the first read, which takes a disk hardly longer than one page. Each further one doubles, up to the maximum.
const WINDOW_BYTES_MIN: u64 = 64 * 1024;
const WINDOW_BYTES_MAX: u64 = 2 * 1024 * 1024;
/// The largest gap that still counts as sequential; beyond it, most of a window would be wasted.
const NEAR_BYTES: u64 = 4 * 1024;

/// A buffered WAL reader. It behaves like [`Reader::read`], but reads ahead once it is used sequentially.
pub struct Cursor {
    reader: Reader,
    /// The segment read last, and where in it the next entry is expected, in bytes.
    next: (u64, u64),
    window: Window,
    /// The size of the next sequential read.
    window_bytes: u64,
}

/// Sectors of one segment, not checked yet.
#[derive(Default)]
struct Window {
    segment: u64,
    /// Its file offset.
    start: u64,
    buffer: AlignedBuffer,
}

impl Window {
    /// Returns the buffered bytes from an entry's first sector on, if they contain it.
    fn sectors(&self, segment: u64, location: EntryLocation) -> Option<&[u8]> {
        let from = location.start().checked_sub(self.start)?;
        let held = self.buffer.as_slice();
        let held = held.get(usize::try_from(from).ok()?..)?;
        (self.segment == segment && held.len() >= location.sectors * SECTOR).then_some(held)
    }

    /// Fills the buffer with `read`, from an entry's first sector on. It is empty after an error.
    fn fill(
        &mut self,
        segment: u64,
        location: EntryLocation,
        read: impl FnOnce(&mut [u8], u64) -> io::Result<usize>,
    ) -> io::Result<()> {
        (self.segment, self.start) = (segment, location.start());
        let read = read(self.buffer.as_mut_slice(), self.start);
        if read.is_err() {
            self.buffer.reset(0);
        }
        read.map(drop)
    }
}

impl Cursor {
    pub(super) fn new(reader: Reader) -> Self {
        Self {
            reader,
            next: (0, 0),
            window: Window::default(),
            window_bytes: WINDOW_BYTES_MIN,
        }
    }

    /// The data of the entry at `position`.
    ///
    /// # Errors
    /// As those of [`Reader::read`].
    pub fn read(&mut self, position: Position) -> Result<Bytes, Error> {
        let segment = position.segment;
        let location = self.reader.location(position)?;
        if let Some(raw) = self.window.sectors(segment, location) {
            return self.reader.take(raw, position, location);
        }
        let (last, next) = self.next;
        // Two entries may share a sector.
        let is_next =
            last == segment && location.end() > next && location.start() < next + NEAR_BYTES;
        self.next = (segment, location.end().saturating_sub(SECTOR as u64));
        if is_next {
            self.fill(segment, location)?;
            if let Some(raw) = self.window.sectors(segment, location) {
                return self.reader.take(raw, position, location);
            }
        }
        self.window_bytes = WINDOW_BYTES_MIN;
        self.reader.read(position)
    }

    /// Returns the data of the entry at `position` if it is in the page cache; otherwise returns `None` and starts a
    /// prefetch. The same system call reads up to the entry at `last`, in the same segment.
    ///
    /// # Errors
    /// As those of [`Reader::read`].
    pub(crate) fn read_ready(
        &mut self,
        position: Position,
        last: Position,
    ) -> Result<Option<Bytes>, Error> {
        let segment = position.segment;
        let location = self.reader.location(position)?;
        if self.window.sectors(segment, location).is_none() {
            let open = self.reader.open(segment)?;
            let len = self.reader.location(last)?.end().max(location.end()) - location.start();
            open.fetch(location.start(), len);
            self.window.buffer.reset_anywhere(len as usize);
            let read = self.window.fill(segment, location, |buffer, start| {
                open.file.read_ready(buffer, start)
            });
            match read {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(None),
                read => read.map_err(|source| self.reader.failed(segment, source))?,
            }
        }
        let raw = self.window.sectors(segment, location);
        let data = raw.map(|raw| self.reader.take(raw, position, location));
        data.transpose()
    }

    /// Fills the window with written data, from an entry's first sector on.
    fn fill(&mut self, segment: u64, location: EntryLocation) -> Result<(), Error> {
        let open = self.reader.open(segment)?;
        let start = location.start();
        let len = open.end().saturating_sub(start).min(self.window_bytes);
        let len = len.max(location.end() - start);
        self.window_bytes = (len * 2).clamp(WINDOW_BYTES_MIN, WINDOW_BYTES_MAX);
        self.next = (segment, start + len);
        self.window.buffer.reset(len as usize);
        let read = self.window.fill(segment, location, |buffer, start| {
            open.file.read_at(buffer, start)
        });
        read.map_err(|source| self.reader.failed(segment, source))
    }
}
