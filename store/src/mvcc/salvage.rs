//! Recovers the records of a damaged checkpoint from the chunks that are left of it.
//!
//! A record never changes, and the checksum of a block of values covers its revision. So any intact copy is the right
//! one, whichever slot or extent it lies in.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;

use bytes::Bytes;

use super::chunk::{self, Head, Header, Values};
use super::chunks::Dead;
use super::error::Error;
use super::manifest;
use super::revision::Revision;
use super::state::Store;
use super::transfer::{Import, pair};
use super::varint::Cursor;
use crate::backend::Backend;
use crate::disk::SECTOR;
use crate::disk::damaged::DamagedFile;

pub(crate) const MANIFEST_KEY: &[u8] = manifest::KEY;

const LAST: Revision = Revision {
    main: i64::MAX,
    sub: i64::MAX,
};
/// Enough for the table and the dictionary of any chunk.
const HEAD_BYTES: u64 = 64 << 10;
/// Bounds what a damaged table can make this read.
const ENTRY_BYTES_MAX: usize = 1 << 30;

/// A verified manifest.
#[derive(Clone)]
pub(crate) struct Manifest(manifest::Manifest);

impl Manifest {
    pub(crate) fn decode(entry: &[u8]) -> Result<Self, Error> {
        manifest::decode(entry).map(Self)
    }

    /// That of a store without a checkpoint.
    pub(crate) fn empty() -> Self {
        Self(manifest::Manifest {
            revision: 1,
            compacted: -1,
            chunks: Vec::new(),
        })
    }

    pub(crate) fn revision(&self) -> i64 {
        self.0.revision
    }
}

/// The intact headers of a chunk.
struct Headers {
    first: Revision,
    last: Revision,
    entry: Bytes,
}

impl Headers {
    fn decode(entry: &[u8]) -> Vec<Header> {
        let mut headers = Vec::new();
        let read = chunk::read_headers(entry, |header| headers.push(header.clone()));
        read.map_or(Vec::new(), |()| headers)
    }
}

/// Where a chunk's values may be.
enum Place {
    Entry(Bytes),
    Extent(u64),
}

/// All chunks that were found, superseded ones too.
pub(crate) struct Found {
    /// Oldest first.
    headers: Vec<Headers>,
    /// By first revision.
    values: BTreeMap<Revision, Vec<Place>>,
    extents: DamagedFile,
    /// The highest main revision that an intact chunk is known to have.
    pub(crate) last_revision: i64,
}

/// The result of [`Found::import`].
#[derive(Default)]
pub(crate) struct Imported {
    /// The first and last main revision of each run in which records with their keys may be missing.
    pub(crate) holes: Vec<(i64, i64)>,
    pub(crate) lost_values: usize,
}

impl Found {
    /// Looks for chunks among the backend's `entries`, and at each sector of its extent file.
    pub(crate) fn search(entries: Vec<Bytes>, extents: DamagedFile) -> Self {
        let mut found = Self {
            headers: Vec::new(),
            values: BTreeMap::new(),
            extents,
            last_revision: 0,
        };
        for entry in entries.into_iter().filter(|entry| chunk::is_whole(entry)) {
            if let Some(first) = first_of_values(&entry) {
                found
                    .values
                    .entry(first)
                    .or_default()
                    .push(Place::Entry(entry));
                continue;
            }
            let headers = Headers::decode(&entry);
            if let (Some(first), Some(last)) = (headers.first(), headers.last()) {
                found.last_revision = found.last_revision.max(last.rev.main);
                found.headers.push(Headers {
                    first: first.rev,
                    last: last.rev,
                    entry,
                });
            }
        }
        let mut offset = 0;
        while offset < found.extents.size {
            let mut len = SECTOR;
            if let Some(first) =
                first_of_values(&found.extents.read(offset..offset + SECTOR as u64))
                && let Some((_, entry)) = found.extent(offset)
            {
                found
                    .values
                    .entry(first)
                    .or_default()
                    .push(Place::Extent(offset));
                // A user's value may look like a chunk.
                if chunk::is_whole(&entry) {
                    found.last_revision = found.last_revision.max(first.main);
                    len = entry.len().next_multiple_of(SECTOR);
                }
            }
            offset += len as u64;
        }
        found
    }

    /// Opens the values at an offset, whose blocks are verified one by one. Also returns the whole entry.
    fn extent(&self, offset: u64) -> Option<(Values, Bytes)> {
        let head = Head::of_beginning(&self.extents.read(offset..offset + HEAD_BYTES))?;
        let mut entry = Bytes::new();
        let read = |part: Range<usize>| {
            entry = self
                .extents
                .read(offset..offset + part.end.min(ENTRY_BYTES_MAX) as u64)
                .into();
            Ok::<_, ()>(entry.slice(part.start.min(entry.len())..))
        };
        let values = head
            .select(Revision::default()..=LAST)
            .ok()?
            .fetch(read)
            .ok()?;
        Some((values, entry))
    }

    fn copies(&self, first: Revision) -> Vec<Values> {
        let places = self.values.get(&first).into_iter().flatten();
        let open = |place: &Place| match place {
            Place::Entry(entry) => Values::open(entry.clone()).ok(),
            Place::Extent(offset) => Some(self.extent(*offset)?.0),
        };
        places.filter_map(open).collect()
    }

    /// Makes a checkpoint in the empty `backend` of the records of `manifest` and, `with_later`, of all later ones.
    /// `placeholder` stands for each lost value.
    pub(crate) fn import(
        &self,
        Manifest(manifest): &Manifest,
        with_later: bool,
        placeholder: &Bytes,
        backend: &dyn Backend,
    ) -> Result<Imported, Error> {
        let mut by_checksum = HashMap::<u32, Vec<&Headers>>::new();
        for headers in &self.headers {
            by_checksum
                .entry(chunk::checksum(&headers.entry))
                .or_default()
                .push(headers);
        }
        let mut importer = Importer {
            found: self,
            placeholder,
            target: Import::new(backend, super::Options::default().chunk_bytes),
            copies: (LAST, Vec::new()),
            imported: Imported::default(),
        };
        let mut reached = Revision::default();
        let mut is_in_hole = false;
        for named in &manifest.chunks {
            // Among many chunks, two may have the same checksum.
            let candidates = by_checksum.get(&named.checksum).into_iter().flatten();
            let candidates = candidates.filter(|headers| {
                headers.first > reached && headers.last.main <= manifest.revision
            });
            let Some(headers) = candidates.min_by_key(|headers| headers.first) else {
                is_in_hole = true;
                continue;
            };
            if std::mem::take(&mut is_in_hole) {
                importer.fill_hole(reached, headers.first)?;
            }
            importer.add_chunk(headers, &named.dead)?;
            reached = headers.last;
        }
        let end = Revision {
            main: manifest.revision,
            ..LAST
        };
        if is_in_hole {
            importer.fill_hole(reached, end)?;
        }
        if with_later {
            importer.add_unlisted(end, LAST)?;
        }
        let revision = manifest.revision.max(importer.target.last().main);
        importer
            .target
            .finish(revision, manifest.compacted, Vec::new())?;
        Ok(importer.imported)
    }
}

struct Importer<'a> {
    found: &'a Found,
    placeholder: &'a Bytes,
    target: Import<'a>,
    /// The values that were opened last, with their first revision.
    copies: (Revision, Vec<Values>),
    imported: Imported,
}

impl Importer<'_> {
    fn add_chunk(&mut self, headers: &Headers, dead: &[Dead]) -> Result<(), Error> {
        for header in Headers::decode(&headers.entry) {
            let relative = Dead {
                main_step: (header.rev.main - headers.first.main) as u32,
                sub: header.rev.sub as u32,
            };
            if dead.binary_search(&relative).is_err() {
                self.add(&header, headers.first)?;
            }
        }
        Ok(())
    }

    fn fill_hole(&mut self, after: Revision, before: Revision) -> Result<(), Error> {
        self.imported.holes.push((after.main.max(1), before.main));
        self.add_unlisted(after, before)
    }

    /// Adds the records between two revisions from any chunk. Some of them may have been compacted.
    fn add_unlisted(&mut self, after: Revision, before: Revision) -> Result<(), Error> {
        let mut records = BTreeMap::new();
        let chunks = self.found.headers.iter();
        for headers in chunks.filter(|headers| after < headers.last && headers.first < before) {
            for header in Headers::decode(&headers.entry) {
                if after < header.rev && header.rev < before {
                    records.insert(header.rev, (header, headers.first));
                }
            }
        }
        records
            .values()
            .try_for_each(|(header, first)| self.add(header, *first))
    }

    fn add(&mut self, header: &Header, first: Revision) -> Result<(), Error> {
        if self.copies.0 != first {
            self.copies = (first, self.found.copies(first));
        }
        let mut copies = self.copies.1.iter();
        let value = match copies.find_map(|values| values.get(header.rev, header.value_len).ok()) {
            Some((value, _)) => value,
            None if header.value_len == 0 => Bytes::new(),
            None => {
                self.imported.lost_values += 1;
                self.placeholder.clone()
            }
        };
        self.target
            .push(header.rev, header.tombstone, &pair(header, value))
    }
}

/// The first revision of what begins like a chunk's values, whose count has the bit 34 set.
fn first_of_values(entry: &[u8]) -> Option<Revision> {
    let mut cursor = Cursor::new(entry.get(4..)?);
    cursor.number().filter(|count| count >> 32 == 0b100)?;
    Some(Revision {
        main: cursor.positive()?,
        sub: cursor.positive()?,
    })
}

impl Store {
    /// Leaves out revisions, which lost entries have probably used.
    pub(crate) fn skip_revisions(&mut self, count: u64) {
        self.current = self.current.saturating_add_unsigned(count);
    }
}
