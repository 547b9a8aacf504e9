//! Imports the [`Piece`]s of a received Raft snapshot into an empty backend, which becomes a checkpoint.
//!
//! All input is validated: data from a faulty or malicious sender is rejected, and what was imported before stays
//! valid. The backend holds no checkpoint until [`PieceImporter::finish`].

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;

use super::chunk::{self, Header, Values};
use super::chunks::{Chunk, Dead};
use super::error::Error;
use super::manifest;
use super::pieces::{LiveRevisions, Piece};
use super::revision::Revision;
use super::varint::Cursor;
use crate::backend::{Backend, Batch, Blob};

/// Bytes written between two flushes: few enough that a flush does not keep the disk busy for long.
const FLUSH_BYTES: usize = 8 << 20;

/// An error in importing a piece.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PieceImportError {
    /// The sender's data is invalid.
    #[error("{0}")]
    Refused(String),
    /// It could not be stored or read back.
    #[error(transparent)]
    Store(#[from] Error),
}

fn rejected(what: impl Into<String>) -> PieceImportError {
    PieceImportError::Refused(what.into())
}

/// Builds a checkpoint from the pieces of a snapshot transfer.
pub(crate) struct PieceImporter {
    backend: Arc<dyn Backend>,
    directory: Vec<Chunk>,
    /// The revision of the last imported record; zero before the first.
    last: Revision,
    /// The revision up to which the lists of live revisions have been applied.
    listed: Revision,
    unflushed: usize,
}

impl PieceImporter {
    /// Starts in `backend`, which must be empty.
    pub(crate) fn new(backend: Arc<dyn Backend>) -> Self {
        Self {
            backend,
            directory: Vec::new(),
            last: Revision::default(),
            listed: Revision::default(),
            unflushed: 0,
        }
    }

    /// The revision of the last imported record; zero before the first.
    pub(crate) fn last(&self) -> Revision {
        self.last
    }

    /// Imports the next records, and returns their count.
    ///
    /// # Errors
    /// The records are corrupt or out of order, in which case nothing has changed; or they cannot be written.
    pub(crate) fn take(&mut self, piece: &Piece) -> Result<usize, PieceImportError> {
        let mut chunk = check(piece, self.last).map_err(rejected)?;
        chunk.slot = self.directory.len() as u32;
        let write = |family, data: &Bytes| {
            let written = self.backend.put_blob(family, chunk.slot, data.clone());
            written.map_err(Error::from)
        };
        write(Blob::Headers, &piece.headers)?;
        write(Blob::Values, &piece.values)?;
        self.unflushed += piece.headers.len() + piece.values.len();
        self.last = chunk.last;
        let records = chunk.records;
        self.directory.push(chunk);
        if self.unflushed >= FLUSH_BYTES {
            self.unflushed = 0;
            self.backend.flush().map_err(Error::from)?;
        }
        Ok(records)
    }

    /// Restarts the lists of live revisions from the first record.
    pub(crate) fn begin_live_lists(&mut self) {
        self.listed = Revision::default();
    }

    /// Whether the lists of live revisions have covered all imported records.
    pub(crate) fn are_live_lists_complete(&self) -> bool {
        self.listed >= self.last
    }

    /// Removes the records that a list of live revisions omits.
    ///
    /// # Errors
    /// The list is malformed or out of order, in which case nothing has changed; or imported records cannot be read
    /// back.
    pub(crate) fn retain_live(
        &mut self,
        live_list: &LiveRevisions,
    ) -> Result<(), PieceImportError> {
        let present = decode(live_list, self.listed)
            .ok_or_else(|| rejected("malformed live revision list"))?;
        if live_list.upto <= self.listed || live_list.upto > self.last {
            return Err(rejected(format!(
                "live revision list up to {:?} does not follow the one up to {:?}",
                live_list.upto, self.listed
            )));
        }
        let from = self.listed;
        let first = self.directory.partition_point(|chunk| chunk.last <= from);
        let mut present = present.into_iter().peekable();
        for chunk in &mut self.directory[first..] {
            if chunk.first > live_list.upto {
                break;
            }
            let known: BTreeSet<Dead> = chunk.dead.iter().copied().collect();
            let mut gone = Vec::new();
            let mut bytes = 0;
            let visit = |header: &Header| {
                if header.rev <= from || header.rev > live_list.upto {
                    return;
                }
                while present.next_if(|rev| *rev < header.rev).is_some() {}
                let dead = chunk.dead_form(header.rev);
                if present.peek() != Some(&header.rev) && !known.contains(&dead) {
                    gone.push(dead);
                    bytes += header.key.len() + header.value_len;
                }
            };
            chunk::read_headers(&chunk.headers(&*self.backend)?, visit)
                .map_err(|detail| chunk.damaged(format!("headers: {detail}")))?;
            if !gone.is_empty() {
                Arc::make_mut(&mut chunk.dead).append(&mut gone);
                chunk.dead_bytes += bytes;
            }
        }
        self.listed = live_list.upto;
        Ok(())
    }

    /// Commits a checkpoint at `revision`, compacted at `compacted` (-1 for never), with the caller's `extra` entries.
    /// Compacted records are removed after opening.
    ///
    /// # Errors
    /// The revisions do not match the imported records, or the checkpoint cannot be written.
    pub(crate) fn finish(
        mut self,
        revision: i64,
        compacted: i64,
        extra: Vec<(Bytes, Bytes)>,
    ) -> Result<(), PieceImportError> {
        if revision < self.last.main.max(1) || compacted > revision || compacted < -1 {
            return Err(rejected(format!(
                "revision {revision} and compact revision {compacted} are inconsistent with {:?}",
                self.last
            )));
        }
        for chunk in self.directory.extract_if(.., |chunk| chunk.is_dead()) {
            for family in [Blob::Headers, Blob::Values] {
                let cleared = self.backend.put_blob(family, chunk.slot, Bytes::new());
                cleared.map_err(Error::from)?;
            }
        }
        self.backend.flush().map_err(Error::from)?;
        let mut last = Batch::default();
        for (key, value) in extra {
            last.put(key, value);
        }
        let manifest = manifest::encode(revision, compacted, &self.directory);
        last.put(manifest::KEY, manifest);
        self.backend.write(last).map_err(Error::from)?;
        self.backend.flush().map_err(Error::from)?;
        Ok(())
    }
}

/// Verifies a piece, whose records must follow `last`, and returns its chunk.
fn check(piece: &Piece, last: Revision) -> Result<Chunk, String> {
    let values = Values::open(piece.values.clone()).map_err(|what| format!("values: {what}"))?;
    let mut chunk = Chunk {
        first: Revision::default(),
        last,
        slot: 0,
        checksum: chunk::checksum(&piece.headers),
        records: 0,
        bytes: 0,
        dead_bytes: 0,
        dead: Arc::default(),
    };
    let mut invalid = None;
    chunk::read_headers(&piece.headers, |header| {
        if invalid.is_none() {
            invalid = add(&mut chunk, header, &values).err();
        }
    })
    .map_err(|what| format!("headers: {what}"))?;
    match invalid {
        Some(what) => Err(what),
        None if chunk.records == 0 => Err("a piece without a record".to_owned()),
        None if chunk.records != chunk::count(&piece.values) => {
            Err("values without a record".to_owned())
        }
        None => Ok(chunk),
    }
}

fn add(chunk: &mut Chunk, header: &Header, values: &Values) -> Result<(), String> {
    let rev = header.rev;
    if rev <= chunk.last {
        return Err(format!("{rev:?} does not follow {:?}", chunk.last));
    }
    if chunk.records == 0 {
        chunk.first = rev;
    }
    let within = rev.main > 0
        && u32::try_from(rev.sub).is_ok()
        && u32::try_from(rev.main - chunk.first.main).is_ok()
        && u32::try_from(header.value_len).is_ok()
        && !header.key.is_empty();
    if !within {
        return Err(format!("record at {rev:?} is out of range"));
    }
    let value = values.get(rev, header.value_len);
    if !value.is_ok_and(|(_, lease)| lease == header.lease) {
        return Err(format!("headers and values disagree at {rev:?}"));
    }
    chunk.last = rev;
    chunk.records += 1;
    chunk.bytes += header.key.len() + header.value_len;
    Ok(())
}

/// Decodes a list of live revisions, which must ascend from after `from`.
fn decode(live_list: &LiveRevisions, from: Revision) -> Option<Vec<Revision>> {
    let mut cursor = Cursor::new(&live_list.present);
    let count = cursor.size()?;
    let mut revisions = Vec::with_capacity(count.min(cursor.len()));
    let mut last = Revision::default();
    for _ in 0..count {
        let rev = chunk::take_rev(&mut cursor, last)?;
        let follows = rev > from && (rev > last || revisions.is_empty()) && rev <= live_list.upto;
        if !follows {
            return None;
        }
        revisions.push(rev);
        last = rev;
    }
    cursor.is_empty().then_some(revisions)
}
