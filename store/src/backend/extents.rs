//! Extent file for blobs that are too large for sled's pages; sled stores only their locations (docs/adr/0018).
//!
//! sled reads a page whole and keeps it in memory. From an extent, a reader fetches only the part that holds its value,
//! and only the OS page cache keeps it.
//!
//! ```text
//! file:   | slot 4 | slot 0      | gap | slot 1 | ...      each begins at a sector
//! place:  | offset, 8 BE | length, 8 BE |
//! ```
//!
//! Two rules make this crash-safe: a location is written to sled only after its bytes are durable, and an extent is
//! overwritten only after the removal of the last reference to it is durable. After a failed sync no location is
//! written any more.

mod space;

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::path::Path;

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};

use self::space::Space;
use super::barrier::SyncFailure;
use super::files::EXTENTS as FILE;
use crate::disk::{AlignedBuffer, Disk, DiskFile, SECTOR};

/// The maximum of unsynced bytes. A larger sync would stall the WAL, which is on the same disk.
const UNSYNCED_BYTES_MAX: usize = 2 << 20;

/// The byte range of a blob in the file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Extent {
    offset: u64,
    len: u64,
}

impl Extent {
    pub(super) fn encode(self) -> Vec<u8> {
        [self.offset.to_be_bytes(), self.len.to_be_bytes()].concat()
    }

    pub(super) fn decode(location: &[u8]) -> Option<Self> {
        let (offset, len) = location.split_first_chunk()?;
        Some(Self {
            offset: u64::from_be_bytes(*offset),
            len: u64::from_be_bytes(len.try_into().ok()?),
        })
    }

    /// Rounds up to whole sectors, so that a neighbour's torn write cannot reach it.
    fn sectors(self) -> Range<u64> {
        self.offset..self.offset + self.len.next_multiple_of(SECTOR as u64)
    }
}

/// The extent file, and the extent of each slot.
pub(super) struct Extents {
    file: Box<dyn DiskFile>,
    /// The extent of each slot, indexed by slot number.
    locations: RwLock<Vec<Option<Extent>>>,
    writer: Mutex<Writer>,
}

/// State that only the writer needs.
#[derive(Default)]
struct Writer {
    space: Space,
    unsynced_bytes: usize,
    failure: SyncFailure,
    /// Slots whose location in the engine is outdated.
    changed: BTreeSet<u32>,
    /// Extents that no slot uses, but the engine may still reference.
    replaced: Vec<Extent>,
}

impl Extents {
    /// Opens the file in `dir`, with the slot locations that the engine has stored.
    pub(super) fn open(disk: &dyn Disk, dir: &Path, kept: &[(u32, Extent)]) -> io::Result<Self> {
        let path = dir.join(FILE);
        let damaged =
            |what| io::Error::new(ErrorKind::InvalidData, format!("extent file {FILE} {what}"));
        let file = match disk.open(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => disk.create(&path, 0)?,
            other => other?,
        };
        disk.sync_dir(dir)?;
        let size = file.size()?;
        let mut locations = Vec::new();
        for &(slot, extent) in kept {
            if extent.offset.saturating_add(extent.len) > size {
                return Err(damaged(format!("is truncated in slot {slot}")));
            }
            *location_mut(&mut locations, slot) = Some(extent);
        }
        let space = Space::around(kept.iter().map(|(_, extent)| extent.sectors()).collect());
        let space = space.ok_or_else(|| damaged("has overlapping slots".to_owned()))?;
        Ok(Self {
            file,
            locations: RwLock::new(locations),
            writer: Mutex::new(Writer {
                space,
                ..Writer::default()
            }),
        })
    }

    /// Writes a slot, which is unchanged after an error.
    pub(super) fn put(&self, slot: u32, data: &[u8]) -> io::Result<()> {
        let writer = &mut *self.writer.lock();
        writer.failure.check()?;
        if writer.unsynced_bytes >= UNSYNCED_BYTES_MAX {
            self.sync(writer)?;
        }
        let len = data.len() as u64;
        let offset = writer.space.take(len.next_multiple_of(SECTOR as u64));
        let extent = Extent { offset, len };
        if let Err(error) = self.file.write_at(data, offset) {
            writer.space.free(extent.sectors());
            return Err(error);
        }
        writer.unsynced_bytes += data.len();
        self.replace(writer, slot, Some(extent));
        Ok(())
    }

    /// Clears a slot.
    pub(super) fn clear(&self, slot: u32) {
        if self.location(slot).is_some() {
            self.replace(&mut self.writer.lock(), slot, None);
        }
    }

    /// Reads a byte range of a slot, clamped to the blob's length; `None` if the slot is empty.
    pub(super) fn read(&self, slot: u32, range: Range<usize>) -> io::Result<Option<Bytes>> {
        let Some(extent) = self.location(slot) else {
            return Ok(None);
        };
        let range = super::within(range, extent.len as usize);
        let mut data = vec![0; range.len()];
        let read = self
            .file
            .read_cached(&mut data, extent.offset + range.start as u64)?;
        match read == data.len() {
            true => Ok(Some(data.into())),
            false => Err(ErrorKind::UnexpectedEof.into()),
        }
    }

    /// Reads a whole slot through `direct`, another handle of the file. What lies beyond its end reads as zeros.
    pub(super) fn read_direct(
        &self,
        direct: &dyn DiskFile,
        slot: u32,
    ) -> io::Result<Option<Bytes>> {
        let Some(extent) = self.location(slot) else {
            return Ok(None);
        };
        let len = extent.len as usize;
        let mut buffer = AlignedBuffer::new();
        buffer.reset(len.next_multiple_of(SECTOR));
        direct.read_at(buffer.as_mut_slice(), extent.offset)?;
        Ok(Some(Bytes::copy_from_slice(&buffer.as_slice()[..len])))
    }

    /// Makes all slots durable. `keep` is called with the changed locations, if any, and must store them atomically and
    /// durably.
    pub(super) fn flush(
        &self,
        keep: impl FnOnce(Vec<(u32, Option<Extent>)>) -> io::Result<()>,
    ) -> io::Result<()> {
        let writer = &mut *self.writer.lock();
        if writer.changed.is_empty() {
            return Ok(());
        }
        self.sync(writer)?;
        keep(
            writer
                .changed
                .iter()
                .map(|&slot| (slot, self.location(slot)))
                .collect(),
        )?;
        writer.changed.clear();
        self.release(writer)
    }

    /// Returns a bound from which all slots are empty.
    pub(super) fn slots_end(&self) -> u32 {
        self.locations.read().len() as u32
    }

    /// Bytes of all blobs.
    pub(super) fn bytes(&self) -> u64 {
        self.locations
            .read()
            .iter()
            .flatten()
            .map(|extent| extent.len)
            .sum()
    }

    fn location(&self, slot: u32) -> Option<Extent> {
        *self.locations.read().get(slot as usize)?
    }

    fn replace(&self, writer: &mut Writer, slot: u32, extent: Option<Extent>) {
        let before = std::mem::replace(location_mut(&mut self.locations.write(), slot), extent);
        writer.replaced.extend(before);
        writer.changed.insert(slot);
    }

    fn sync(&self, writer: &mut Writer) -> io::Result<()> {
        writer.failure.guard(|| self.file.sync())?;
        writer.unsynced_bytes = 0;
        Ok(())
    }

    /// Frees the replaced extents, for reuse and in the file system.
    fn release(&self, writer: &mut Writer) -> io::Result<()> {
        writer.replaced.sort_unstable_by_key(|extent| extent.offset);
        let mut gaps: Vec<Range<u64>> = Vec::new();
        for extent in writer.replaced.drain(..) {
            let gap = writer.space.free(extent.sectors());
            gaps.pop_if(|last| last.start == gap.start);
            gaps.push(gap);
        }
        for gap in gaps {
            self.file.discard(gap.start, gap.end - gap.start);
        }
        match self.file.size()? > writer.space.end() {
            true => self.file.truncate(writer.space.end()),
            false => Ok(()),
        }
    }
}

fn location_mut(locations: &mut Vec<Option<Extent>>, slot: u32) -> &mut Option<Extent> {
    let at = slot as usize;
    locations.resize(locations.len().max(at + 1), None);
    &mut locations[at]
}

#[cfg(test)]
mod tests;
