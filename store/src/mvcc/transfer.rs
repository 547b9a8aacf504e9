//! Export and import of all MVCC records in revision order, for backup and restore.
//!
//! ```text
//! any thread                            another thread
//! begin_export() -> job            -->  job.run(visit): chunks, then what was in memory
//!    ... writes continue ...
//!    (no checkpoint begins)        <--  job dropped
//! ```
//!
//! An export is a consistent view: writes, compactions and deletions after [`Store::begin_export`] are not visible. It
//! depends on data that a checkpoint would release (slots of old chunks, values that are only in the WAL), so no
//! checkpoint may begin until the job is dropped; see [`Store::is_exporting`]. Several exports may run at once.
//!
//! A *pinned* export keeps those slots and WAL segments itself. It neither waits for a checkpoint nor delays one.
//!
//! An import builds a checkpoint from scratch: [`Import`] fills an empty backend, which [`Store::open`] then opens like
//! any other.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use proto::mvccpb::KeyValue;

use super::checkpoint::{Output, header_of};
use super::chunk::{self, Header};
use super::chunks::Chunk;
use super::error::Error;
use super::manifest;
use super::pins::Pin;
use super::recent::{Sealed, Value, ValueSource};
use super::revision::Revision;
use super::state::Store;
use super::values::ValueReader;
use crate::backend::{Backend, Batch};
use crate::throttle::ThreadThrottle;

/// Bytes of concurrent writes after which an export is no longer throttled, since the WAL grows until it ends.
const THROTTLED_BYTES_MAX: u64 = 128 << 20;

/// A view of all records, for [`ExportJob::run`] on any thread.
pub struct ExportJob {
    pub(super) backend: Arc<dyn Backend>,
    pub(super) values: Option<Arc<dyn ValueSource>>,
    pub(super) chunk_bytes: usize,
    pub(super) directory: Vec<Chunk>,
    pub(super) sealed: Sealed,
    revision: i64,
    compacted: i64,
    is_compacting: bool,
    /// Bytes that the store has written, and how many they were when the view was taken.
    written: Arc<AtomicU64>,
    written_before: u64,
    /// Blocks checkpoints, unless the export is pinned.
    _token: Option<Arc<()>>,
    pin: Arc<Pin>,
}

impl Store {
    /// Takes a consistent view of all records; returns `None` while a checkpoint is in progress.
    pub fn begin_export(&mut self) -> Option<ExportJob> {
        if self.in_progress.is_running() {
            return None;
        }
        let token = self.exporting.upgrade().unwrap_or_default();
        self.exporting = Arc::downgrade(&token);
        Some(self.export(Some(token)))
    }

    /// Takes a consistent view of all records, beside which checkpoints may run.
    pub(crate) fn begin_pinned_export(&mut self) -> ExportJob {
        let mut job = self.export(None);
        job.values = job.values.map(|source| source.pinned().unwrap_or(source));
        job
    }

    fn export(&mut self, token: Option<Arc<()>>) -> ExportJob {
        let live = self
            .chunks
            .directory
            .iter()
            .filter(|chunk| !chunk.is_dead());
        ExportJob {
            pin: self.chunks.slots.pins.pin(live.map(|chunk| chunk.slot)),
            backend: Arc::clone(&self.backend),
            values: self.values.clone(),
            chunk_bytes: self.chunk_bytes,
            directory: self.chunks.directory.clone(),
            sealed: self.recents.seal(),
            revision: self.current,
            compacted: self.compacted,
            is_compacting: self.compaction.is_some(),
            written: self.recents.written(),
            written_before: self.recents.written_bytes(),
            _token: token,
        }
    }

    /// Returns whether an export is in progress, during which no checkpoint may begin.
    pub(crate) fn is_exporting(&self) -> bool {
        Weak::strong_count(&self.exporting) > 0
    }
}

impl ExportJob {
    /// The revision of the view.
    pub fn revision(&self) -> i64 {
        self.revision
    }

    /// The revision of the last compaction in the view, -1 before the first.
    pub fn compact_revision(&self) -> i64 {
        self.compacted
    }

    /// Whether the view still has records that the last compaction made unreachable.
    pub fn is_compacting(&self) -> bool {
        self.is_compacting
    }

    /// Bytes of keys and values written since the view was taken. No checkpoint may begin meanwhile, so the WAL has
    /// grown by about as much.
    pub fn written_since(&self) -> u64 {
        let now = self.written.load(Ordering::Relaxed);
        now.saturating_sub(self.written_before)
    }

    /// Calls `visit` with each record's revision, tombstone flag and pair (only the key for a tombstone). Throttled
    /// while the store is being written.
    pub fn run<E: From<Error>>(
        self,
        mut visit: impl FnMut(Revision, bool, KeyValue) -> Result<(), E>,
    ) -> Result<(), E> {
        let writes = || self.written_since().min(THROTTLED_BYTES_MAX);
        let mut throttle = ThreadThrottle::new(writes());
        self.records(|header, value| {
            throttle.pause_if_due(writes());
            visit(header.rev, header.tombstone, pair(header, value))
        })
    }

    /// Tells whether the view holds space that the store no longer needs.
    pub(crate) fn pin(&self) -> &Pin {
        &self.pin
    }

    /// Calls `visit` with each record's header, and reads no value. Throttled while the store is being written.
    pub(crate) fn headers<E: From<Error>>(
        &self,
        mut visit: impl FnMut(&Header) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut throttle = ThreadThrottle::new(self.written_since());
        for chunk in &self.directory {
            throttle.pause_if_due(self.written_since());
            visit_headers(chunk, &*self.backend, &mut visit)?;
        }
        for record in self.sealed.records() {
            throttle.pause_if_due(self.written_since());
            let value_len = match &record.value {
                Value::Inline(value, _) => value.len(),
                Value::Log(location) => location.len as usize,
                Value::Dead => continue,
            };
            visit(&header_of(&record, value_len))?;
        }
        Ok(())
    }

    /// Calls `visit` with each record's header and value.
    pub(crate) fn records<E: From<Error>>(
        &self,
        mut visit: impl FnMut(&Header, Bytes) -> Result<(), E>,
    ) -> Result<(), E> {
        for chunk in &self.directory {
            visit_records(chunk, &*self.backend, &mut visit)?;
        }
        let mut values = ValueReader::new(self.values.as_deref());
        for record in self.sealed.records().filter(|record| !record.is_dead()) {
            let value = values.read(&record)?;
            visit(&header_of(&record, value.len()), value)?;
        }
        Ok(())
    }
}

/// Reads a chunk's live records, with their values.
pub(super) fn live_records(
    chunk: &Chunk,
    backend: &dyn Backend,
) -> Result<Vec<(Header, Bytes)>, Error> {
    let mut live = Vec::with_capacity(chunk.records - chunk.dead.len());
    visit_records(chunk, backend, |header, value| {
        live.push((header.clone(), value));
        Ok::<_, Error>(())
    })?;
    Ok(live)
}

fn visit_records<E: From<Error>>(
    chunk: &Chunk,
    backend: &dyn Backend,
    mut visit: impl FnMut(&Header, Bytes) -> Result<(), E>,
) -> Result<(), E> {
    if chunk.is_dead() {
        return Ok(());
    }
    let values = chunk.values(backend)?;
    visit_headers(chunk, backend, |header| {
        let found = values.get(header.rev, header.value_len);
        let (value, _) = found.map_err(|detail| chunk.damaged_values(detail))?;
        visit(header, value)
    })
}

/// Visits the headers of a chunk's live records, up to the first error.
pub(super) fn visit_headers<E: From<Error>>(
    chunk: &Chunk,
    backend: &dyn Backend,
    mut visit: impl FnMut(&Header) -> Result<(), E>,
) -> Result<(), E> {
    if chunk.is_dead() {
        return Ok(());
    }
    let entry = chunk.headers(backend)?;
    if chunk::checksum(&entry) != chunk.checksum {
        return Err(chunk.damaged("headers: checksum does not match").into());
    }
    let dead: BTreeSet<_> = chunk.dead.iter().copied().collect();
    let mut visited = Ok(());
    chunk::read_headers(&entry, |header| {
        if visited.is_ok() && !dead.contains(&chunk.dead_form(header.rev)) {
            visited = visit(header);
        }
    })
    .map_err(|detail| chunk.damaged(format!("headers: {detail}")))?;
    visited
}

pub(super) fn pair(header: &Header, value: Bytes) -> KeyValue {
    let mod_revision = if header.tombstone { 0 } else { header.rev.main };
    KeyValue {
        key: Bytes::copy_from_slice(&header.key),
        create_revision: header.create,
        mod_revision,
        version: header.number,
        value,
        lease: header.lease,
    }
}

/// Fills an empty backend with records. Until [`Import::finish`] the backend holds no checkpoint.
pub struct Import<'a> {
    out: Output<'a>,
    last: Revision,
}

impl<'a> Import<'a> {
    /// Starts in `backend`, which must be empty. `chunk_bytes` is as in [`super::Options`].
    pub fn new(backend: &'a dyn Backend, chunk_bytes: usize) -> Self {
        let mut out = Output::new(backend, chunk_bytes);
        out.builder = chunk::Builder::for_import();
        Self {
            out,
            last: Revision::default(),
        }
    }

    /// Adds a record.
    ///
    /// # Panics
    /// If the record is out of order, if a put's create revision or version is not positive, or if its sub revision or
    /// value length exceeds 32 bits. Callers must validate external input.
    pub fn push(&mut self, rev: Revision, tombstone: bool, pair: &KeyValue) -> Result<(), Error> {
        assert!(rev > self.last, "{rev:?} does not follow {:?}", self.last);
        assert!(
            tombstone || (1..=rev.main).contains(&pair.create_revision) && pair.version > 0,
            "put at {rev:?} has an invalid create revision or version"
        );
        let (create, number, lease) = match tombstone {
            true => (0, 0, 0),
            false => (pair.create_revision, pair.version, pair.lease),
        };
        let value = if tombstone { &[] } else { &pair.value[..] };
        let header = Header {
            rev,
            key: &pair.key[..],
            create,
            number,
            lease,
            tombstone,
            value_len: value.len(),
        };
        self.out.push(&header, value)?;
        self.last = rev;
        Ok(())
    }

    /// The revision of the last imported record; zero before the first.
    pub fn last(&self) -> Revision {
        self.last
    }

    /// Commits a checkpoint at `revision`, compacted at `compacted` (-1 for never), with the caller's `extra` entries.
    /// Compacted records are removed after opening.
    ///
    /// # Panics
    /// When `revision` is before the last record, or `compacted` after it.
    pub fn finish(
        mut self,
        revision: i64,
        compacted: i64,
        extra: Vec<(Bytes, Bytes)>,
    ) -> Result<(), Error> {
        assert!(
            revision >= self.last.main.max(1) && compacted <= revision,
            "revision {revision} and compact revision {compacted} are inconsistent with {:?}",
            self.last
        );
        self.out.end_chunk()?;
        self.out.backend.flush()?;
        let mut last = Batch::default();
        for (key, value) in extra {
            last.put(key, value);
        }
        last.put(
            manifest::KEY,
            manifest::encode(revision, compacted, &self.out.directory),
        );
        self.out.backend.write(last)?;
        self.out.backend.flush().map_err(Error::from)
    }
}
