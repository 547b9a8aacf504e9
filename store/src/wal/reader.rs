//! Random-access reads of single WAL entries, with checksum verification.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::RwLock;

use super::cursor::Cursor;
use super::error::Error;
use super::readahead::Readahead;
use super::sector::{self, BODY, Sector};
use super::{Position, segment};
use crate::disk::{AlignedBuffer, SECTOR};

/// The open files of a log's segments, by number.
pub(super) type Files = Arc<RwLock<BTreeMap<u64, Arc<Readahead>>>>;

/// Reads entries of a log, while it is written, from any thread. Clones are cheap.
#[derive(Clone)]
pub struct Reader {
    pub(super) dir: Arc<Path>,
    pub(super) files: Files,
}

impl Reader {
    /// The data of the entry at `position`, a position that [`Wal::append`](super::Wal::append)
    /// or opening the log gave.
    ///
    /// Every sector read is checked. Fails with [`Error::Gone`] if the segment was cut since.
    pub fn read(&self, position: Position) -> Result<Bytes, Error> {
        let open = self.open(position.segment)?;
        let location = self.location(position)?;
        let mut raw = vec![0; location.sectors * SECTOR];
        open.fetch(location.start(), raw.len() as u64);
        open.file
            .read_cached(&mut raw, location.start())
            .map_err(|source| self.failed(position.segment, source))?;
        self.take(&raw, position, location)
    }

    /// Returns a cursor for sequential reads.
    pub fn cursor(&self) -> Cursor {
        Cursor::new(self.clone())
    }

    /// Returns a reader of the present segments, which keeps them open after they are cut.
    pub(crate) fn pinned(&self) -> Self {
        Self {
            dir: self.dir.clone(),
            files: Arc::new(RwLock::new(self.files.read().clone())),
        }
    }

    /// The numbers of the segments that have frames, and their written bytes.
    pub(crate) fn segments(&self) -> Vec<(u64, u64)> {
        let files = self.files.read();
        files
            .iter()
            .map(|(number, open)| (*number, open.end()))
            .collect()
    }

    /// Checks whole written sectors on the disk, not in the page cache. A segment that was removed passes.
    pub(crate) fn verify(&self, segment: u64, bytes: std::ops::Range<u64>) -> Result<(), Error> {
        let Ok(open) = self.open(segment) else {
            return Ok(());
        };
        let mut raw = AlignedBuffer::new();
        raw.reset((bytes.end - bytes.start) as usize);
        let read = open.file.read_at(raw.as_mut_slice(), bytes.start);
        read.map_err(|source| self.failed(segment, source))?;
        let numbers = bytes.start / SECTOR as u64..;
        for (number, sector) in numbers.zip(raw.as_slice().chunks_exact(SECTOR)) {
            if !matches!(sector::inspect(sector, segment, number), Sector::Valid(..)) {
                return Err(self.damaged(segment, number));
            }
        }
        Ok(())
    }

    fn damaged(&self, segment: u64, sector: u64) -> Error {
        crate::damage::suspect();
        Error::corrupt(
            &self.path(segment),
            sector * SECTOR as u64,
            "sector checksum mismatch",
        )
    }

    pub(super) fn open(&self, segment: u64) -> Result<Arc<Readahead>, Error> {
        let open = self.files.read().get(&segment).cloned();
        open.ok_or(Error::Gone { segment })
    }

    pub(super) fn failed(&self, segment: u64, source: std::io::Error) -> Error {
        Error::io("read", &self.path(segment))(source)
    }

    fn path(&self, segment: u64) -> PathBuf {
        segment::path(&self.dir, segment)
    }

    /// Returns the sectors that contain a position.
    pub(super) fn location(&self, position: Position) -> Result<EntryLocation, Error> {
        let Position {
            segment,
            offset,
            len,
        } = position;
        let skip = body_offset(offset).ok_or_else(|| {
            Error::corrupt(
                &self.path(segment),
                offset,
                "position is outside a sector body",
            )
        })?;
        Ok(EntryLocation {
            first: offset / SECTOR as u64,
            sectors: sector::sectors(skip + len as usize),
            skip,
        })
    }

    /// The data at `position`, whose sectors `raw` begins with; each is checked.
    pub(super) fn take(
        &self,
        raw: &[u8],
        position: Position,
        location: EntryLocation,
    ) -> Result<Bytes, Error> {
        let len = position.len as usize;
        let mut data = Vec::with_capacity(len);
        let mut skip = location.skip;
        for (number, sector) in
            (location.first..).zip(raw.chunks_exact(SECTOR).take(location.sectors))
        {
            let Sector::Valid(_, body) = sector::inspect(sector, position.segment, number) else {
                return Err(self.damaged(position.segment, number));
            };
            let take = (BODY - skip).min(len - data.len());
            data.extend_from_slice(&body[skip..skip + take]);
            skip = 0;
        }
        Ok(data.into())
    }
}

/// Where an entry's data begins, and how many sectors it touches.
#[derive(Clone, Copy)]
pub(super) struct EntryLocation {
    pub(super) first: u64,
    pub(super) sectors: usize,
    /// Bytes to skip in the first sector's body.
    skip: usize,
}

impl EntryLocation {
    /// The file offset of the first sector.
    pub(super) fn start(self) -> u64 {
        self.first * SECTOR as u64
    }

    /// The file offset after the last sector.
    pub(super) fn end(self) -> u64 {
        self.start() + (self.sectors * SECTOR) as u64
    }
}

/// Converts a file offset to an offset in its sector's body.
fn body_offset(offset: u64) -> Option<usize> {
    ((offset % SECTOR as u64) as usize).checked_sub(SECTOR - BODY)
}
