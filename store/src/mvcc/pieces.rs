//! Splits an MVCC view into chunk-shaped pieces for a Raft snapshot transfer.
//!
//! Records are immutable and ordered by revision, so a receiver that has them up to some revision can get the rest from
//! a later view, even another member's. Records missing from the later view were compacted meanwhile, and the receiver
//! must learn of that: if it got only the newer records, a key whose tombstone was compacted would stay alive. So the
//! sender first sends *live lists* ([`LiveRevisions`]) of the earlier records that still exist.
//!
//! ```text
//! chunks of the view:   [a b - d] [e f g h] [i - - l]      records in memory:  [m n o]
//! after = f:             ------------ | =========================================>
//!   live lists, up to f: a b d e f    |
//!   pieces after f:                   [g h] [i l m n o] ...  whole chunks go as they are
//! ```

use bytes::Bytes;

use super::checkpoint::header_of;
use super::chunk::{self, Builder};
use super::chunks::Chunk;
use super::error::Error;
use super::revision::Revision;
use super::transfer::{ExportJob, live_records, visit_headers};
use super::values::ValueReader;
use super::varint::put;
use crate::backend::{Backend, Blob};

/// The approximate length of one list of live revisions; each takes one or two bytes.
const LIVE_LIST_RECORDS: usize = if cfg!(test) { 7 } else { 32 << 10 };
/// A chunk below this fraction of the target size is merged with others.
const SMALL_DIVISOR: usize = 4;

/// A run of records, as the two entries of a chunk (drawn in `chunk.rs`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Piece {
    /// Everything but the values.
    pub(crate) headers: Bytes,
    /// The chunk's values entry.
    pub(crate) values: Bytes,
}

impl Piece {
    /// How many records there are.
    pub(crate) fn records(&self) -> usize {
        chunk::count(&self.headers)
    }

    /// The checksums with which the headers and the values begin.
    pub(crate) fn checksums(&self) -> [u32; 2] {
        [
            chunk::checksum(&self.headers),
            chunk::checksum(&self.values),
        ]
    }

    /// The uncompressed size, which determines its cost.
    pub(crate) fn unpacked_len(&self) -> usize {
        self.headers.len() + chunk::unpacked_len(&self.values)
    }
}

/// Lists the records that exist after the previous list's end, up to and including `upto`.
///
/// ```text
/// present: | count | (main - main before | sub, minus the one before if the main is the same) * count |
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LiveRevisions {
    /// The last revision that the list covers.
    pub(crate) upto: Revision,
    /// The encoded revisions of the records.
    pub(crate) present: Bytes,
}

/// Iterates over a view's records after a resume revision, and the lists of live revisions up to it. Owns the view.
pub(crate) struct Pieces {
    job: ExportJob,
    after: Revision,
    /// The next chunk to emit.
    next: usize,
    /// The revision after which the in-memory records resume.
    emitted: Revision,
    builder: Builder,
    /// A chunk to emit unchanged after the builder's records, with its last revision.
    whole: Option<(Piece, Revision)>,
    /// The last record of the last piece.
    reached: Revision,
    /// The next chunk to list, and the revision after which the in-memory records resume.
    next_listed: usize,
    listed: Revision,
}

impl Pieces {
    /// Iterates over the records of `view` that follow `after`.
    pub(crate) fn new(view: ExportJob, after: Revision) -> Self {
        Self {
            next: view.directory.partition_point(|chunk| chunk.last <= after),
            job: view,
            after,
            emitted: after,
            builder: Builder::default(),
            whole: None,
            reached: after,
            next_listed: 0,
            listed: Revision::default(),
        }
    }

    /// Returns the underlying export.
    pub(crate) fn view(&self) -> &ExportJob {
        &self.job
    }

    /// The revision of the last record emitted.
    pub(crate) fn reached(&self) -> Revision {
        self.reached
    }

    /// Returns the next list of live revisions; `None` once the resume revision is reached.
    pub(crate) fn next_live_list(&mut self) -> Result<Option<LiveRevisions>, Error> {
        if self.listed >= self.after {
            return Ok(None);
        }
        let mut present = Vec::new();
        while present.len() < LIVE_LIST_RECORDS
            && let Some(chunk) = self.job.directory.get(self.next_listed)
            && chunk.first <= self.after
        {
            visit_headers(chunk, &*self.job.backend, |header| {
                present.push(header.rev);
                Ok::<_, Error>(())
            })?;
            self.next_listed += 1;
        }
        present.retain(|rev| *rev <= self.after);
        let from = present.last().copied().unwrap_or(self.listed);
        let mut more = present.len() >= LIVE_LIST_RECORDS;
        if !more {
            let recent = self.job.sealed.after(from);
            for record in recent.take_while(|record| record.rev <= self.after) {
                if present.len() >= LIVE_LIST_RECORDS {
                    more = true;
                    break;
                }
                if !record.is_dead() {
                    present.push(record.rev);
                }
            }
        }
        let last = present.last().copied();
        self.listed = last.filter(|_| more).unwrap_or(self.after);
        Ok(Some(LiveRevisions {
            upto: self.listed,
            present: encode(&present),
        }))
    }

    /// Returns the next run of records; `None` at the end.
    pub(crate) fn next_piece(&mut self) -> Result<Option<Piece>, Error> {
        if let Some((whole, last)) = self.whole.take() {
            self.reached = last;
            return Ok(Some(whole));
        }
        while let Some(chunk) = self.job.directory.get(self.next) {
            if chunk.is_dead() {
                self.next += 1;
                continue;
            }
            if self.goes_whole(chunk) {
                let (whole, last) = (whole(chunk, &*self.job.backend)?, chunk.last);
                self.next += 1;
                if self.builder.is_empty() {
                    self.reached = last;
                    return Ok(Some(whole));
                }
                self.whole = Some((whole, last));
                return Ok(self.built());
            }
            // All of it or nothing, so that this chunk is read once.
            let fits = self.builder.bytes() + chunk.live_bytes() <= self.job.chunk_bytes
                && chunk.last.main - self.builder.first_main() <= chunk::SPREAD_MAX;
            if !self.builder.is_empty() && !fits {
                return Ok(self.built());
            }
            for (header, value) in live_records(chunk, &*self.job.backend)? {
                if header.rev > self.after {
                    self.builder.push(&header, &value);
                }
            }
            self.next += 1;
        }
        self.recent_piece()
    }

    /// A run of the records in memory.
    fn recent_piece(&mut self) -> Result<Option<Piece>, Error> {
        let mut values = ValueReader::new(self.job.values.as_deref());
        for record in self.job.sealed.after(self.emitted) {
            if !record.is_dead() {
                let value = values.read(&record)?;
                let header = header_of(&record, value.len());
                if self.builder.is_full_for(&header, self.job.chunk_bytes) {
                    break;
                }
                self.builder.push(&header, &value);
            }
            self.emitted = record.rev;
        }
        Ok(self.built())
    }

    fn goes_whole(&self, chunk: &Chunk) -> bool {
        let is_small = chunk.bytes * SMALL_DIVISOR < self.job.chunk_bytes;
        chunk.dead.is_empty() && chunk.first > self.after && !is_small
    }

    fn built(&mut self) -> Option<Piece> {
        if self.builder.is_empty() {
            return None;
        }
        let built = self.builder.finish();
        self.reached = built.last;
        Some(Piece {
            headers: built.headers.into(),
            values: built.values.into(),
        })
    }
}

/// A chunk's entries as they are.
fn whole(chunk: &Chunk, backend: &dyn Backend) -> Result<Piece, Error> {
    let headers = chunk.headers(backend)?;
    if !chunk::is_whole(&headers) || chunk::checksum(&headers) != chunk.checksum {
        return Err(chunk.damaged("headers: checksum does not match"));
    }
    let values = backend.get_blob(Blob::Values, chunk.slot)?;
    let values = values.ok_or_else(|| chunk.damaged("its values are missing"))?;
    if !chunk::is_whole(&values) {
        return Err(chunk.damaged("values: checksum does not match"));
    }
    Ok(Piece { headers, values })
}

fn encode(revisions: &[Revision]) -> Bytes {
    let mut out = Vec::with_capacity(4 + 2 * revisions.len());
    put(&mut out, revisions.len() as u64);
    let mut last = Revision::default();
    for rev in revisions {
        chunk::put_rev(&mut out, last, *rev);
        last = *rev;
    }
    out.into()
}
