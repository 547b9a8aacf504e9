//! Backend checkpoints (etcd's backend commit): persist all records up to a revision, together with the caller's
//! metadata entries.
//!
//! ```text
//! apply loop                           another thread
//! begin_checkpoint(extra) -> job  -->  job.run(): chunks one by one, flush,
//!    ... writes continue ...                      then manifest + extra in one batch, flush
//! finish_checkpoint(done)         <--  done
//! ```
//!
//! Writing the manifest commits the checkpoint. After an earlier crash the old checkpoint is still valid, and the new
//! chunks are in unreferenced slots. Only one job may run at a time. If it fails, the next one starts from the same
//! state. A job that fails before it has written its manifest clears its slots again. After a later failure the next
//! job avoids them, since the manifest may have become durable anyway.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;

use super::chunk::{self, Builder, Header};
use super::chunks::{Chunk, Slots};
use super::error::Error;
use super::manifest;
use super::recent::{Record, Sealed, ValueSource};
use super::reclaim::{Rewrite, Step, plan};
use super::revision::Revision;
use super::state::Store;
use super::values::ValueReader;
use crate::backend::{self, Backend, Batch, Blob};

/// The progress that clearing a blob counts as.
const CLEARING_COST_BYTES: usize = 1 << 10;

/// A checkpoint to run with [`CheckpointJob::run`], on any thread.
pub struct CheckpointJob {
    backend: Arc<dyn Backend>,
    values: Option<Arc<dyn ValueSource>>,
    chunk_bytes: usize,
    sealed: Sealed,
    revision: i64,
    compacted: i64,
    /// Chunks to keep, and groups of chunks to merge and rewrite.
    plan: Vec<Step>,
    slots: Slots,
    extra: Vec<(Bytes, Option<Bytes>)>,
    token: Token,
}

/// Shared with the job, so that the store can detect whether it still runs, and which slots it wrote.
type Token = Arc<Mutex<BTreeSet<u32>>>;

/// A finished job, for [`Store::finish_checkpoint`].
pub struct CheckpointDone {
    directory: Vec<Chunk>,
    slots: Slots,
    revision: i64,
    token: Token,
    /// How long it took to write and sync the manifest.
    pub(crate) commit_took: Duration,
    /// Whether all the chunks that it was to rewrite are damaged, so that another would return no space either.
    pub(crate) is_stuck: bool,
}

impl CheckpointDone {
    /// Everything up to here is durable in the backend.
    pub fn revision(&self) -> i64 {
        self.revision
    }
}

/// The store's record of the checkpoint in progress.
#[derive(Debug, Default)]
pub(super) struct PendingCheckpoint {
    /// Empty on both sides before the first job, and after a finished one.
    token: Token,
    /// Records compacted during the job, with their sizes.
    pub(super) died: Vec<(Revision, usize)>,
    /// Slots written by jobs that did not finish.
    leaked: BTreeSet<u32>,
}

impl PendingCheckpoint {
    pub(super) fn is_running(&self) -> bool {
        Arc::strong_count(&self.token) > 1
    }

    /// Prepares for a job: returns its token, and the slots it may use.
    fn begin(&mut self, mut slots: Slots) -> (Token, Slots) {
        self.leaked.append(&mut self.token.lock());
        self.died.clear();
        self.token = Token::default();
        slots.hold_pinned();
        slots.exclude(&self.leaked);
        (Arc::clone(&self.token), slots)
    }
}

impl Store {
    /// Starts a checkpoint of everything written so far. `extra` are the caller's entries (`None` deletes), which
    /// become durable atomically with it; their keys must begin with `meta/`. Panics if another checkpoint or an export
    /// is in progress.
    pub fn begin_checkpoint(&mut self, extra: Vec<(Bytes, Option<Bytes>)>) -> CheckpointJob {
        self.begin_checkpoint_with(extra, Rewrite::default())
    }

    /// As [`Store::begin_checkpoint`].
    pub(crate) fn begin_checkpoint_with(
        &mut self,
        extra: Vec<(Bytes, Option<Bytes>)>,
        rewrite: Rewrite,
    ) -> CheckpointJob {
        assert!(
            !self.in_progress.is_running(),
            "a checkpoint is already in progress"
        );
        assert!(
            !self.is_exporting(),
            "an export still needs the last checkpoint"
        );
        for (key, _) in &extra {
            assert!(
                key.starts_with(b"meta/"),
                "an extra entry must begin with meta/"
            );
        }
        self.saved_at = self.recents.written_bytes();
        let (token, slots) = self.in_progress.begin(self.chunks.slots.clone());
        CheckpointJob {
            backend: Arc::clone(&self.backend),
            values: self.values.clone(),
            chunk_bytes: self.chunk_bytes,
            sealed: self.recents.seal(),
            revision: self.current,
            compacted: self.compacted,
            plan: plan(&self.chunks.directory, self.chunk_bytes, rewrite),
            slots,
            extra,
            token,
        }
    }

    /// Takes over a finished checkpoint: its records are read from the backend from now on.
    pub fn finish_checkpoint(&mut self, done: CheckpointDone) {
        let CheckpointDone {
            directory,
            mut slots,
            revision,
            token,
            ..
        } = done;
        assert!(
            Arc::ptr_eq(&self.in_progress.token, &token),
            "only the checkpoint in progress can be finished"
        );
        token.lock().clear();
        slots.abandon(std::mem::take(&mut self.in_progress.leaked));
        self.chunks.publish(directory, slots);
        self.recents.checkpointed(revision);
        for (rev, bytes) in std::mem::take(&mut self.in_progress.died) {
            if rev.main <= revision {
                self.chunks.kill(rev, bytes);
            }
        }
    }
}

impl CheckpointJob {
    /// The revision that the checkpoint persists.
    pub fn revision(&self) -> i64 {
        self.revision
    }

    /// Writes the checkpoint and makes it durable. After an error, the previous checkpoint remains valid.
    pub fn run(self) -> Result<CheckpointDone, Error> {
        self.run_reporting(&AtomicU64::new(0))
    }

    /// As [`CheckpointJob::run`]. Adds the bytes that it has dealt with to `progress`.
    pub(crate) fn run_reporting(mut self, progress: &AtomicU64) -> Result<CheckpointDone, Error> {
        let advance = |bytes: usize| {
            progress.fetch_add(bytes as u64, Ordering::Relaxed);
        };
        let mut slots = std::mem::take(&mut self.slots);
        self.clear(&std::mem::take(&mut slots.stale), &advance)?;
        let mut out = Output {
            slots,
            written: Arc::clone(&self.token),
            ..Output::new(&*self.backend, self.chunk_bytes)
        };
        self.write_chunks(&mut out, &advance)
            .inspect_err(|_| self.undo())?;

        let began = Instant::now();
        let mut last = Batch::default();
        for (key, value) in self.extra.iter().cloned() {
            match value {
                Some(value) => last.put(key, value),
                None => last.delete(key),
            }
        }
        let Output {
            mut slots,
            directory,
            replaced,
            has_kept_damage,
            dropped_records,
            ..
        } = out;
        let manifest = manifest::encode(self.revision, self.compacted, &directory);
        last.put(manifest::KEY, manifest);
        self.backend.write(last).inspect_err(|error| {
            if matches!(error, backend::Error::Full { .. }) {
                self.undo();
            }
        })?;
        self.backend.flush()?;
        // Readers of the old directory may need these until the store has taken over the new one.
        slots.abandon(replaced.iter().map(|(slot, _)| *slot).collect());
        slots.stale_bytes = replaced.iter().map(|(_, bytes)| bytes).sum();
        Ok(CheckpointDone {
            directory,
            slots,
            revision: self.revision,
            token: self.token,
            commit_took: began.elapsed(),
            is_stuck: has_kept_damage && dropped_records == 0,
        })
    }

    fn write_chunks(&self, out: &mut Output<'_>, advance: &dyn Fn(usize)) -> Result<(), Error> {
        for step in &self.plan {
            match step {
                Step::Keep(chunk) => out.directory.push(chunk.clone()),
                Step::Rewrite(group) => {
                    for chunk in group {
                        match out.rewrite(chunk) {
                            Ok(()) => {
                                out.replaced.push((chunk.slot, chunk.bytes));
                                out.dropped_records += chunk.dead.len();
                            }
                            // The scrub reports it, and the WAL must be truncated all the same.
                            Err(Error::Damaged { .. }) => {
                                out.end_chunk()?;
                                out.directory.push(chunk.clone());
                                out.has_kept_damage = true;
                            }
                            Err(error) => return Err(error),
                        }
                        advance(chunk.live_bytes());
                    }
                    out.end_chunk()?;
                }
            }
        }
        let mut values = ValueReader::new(self.values.as_deref());
        for record in self.sealed.records().filter(|record| !record.is_dead()) {
            let value = values.read(&record)?;
            out.push(&header_of(&record, value.len()), &value)?;
            advance(record.key.len() + value.len());
        }
        out.end_chunk()?;
        Ok(self.backend.flush()?)
    }

    /// Empties slots that no manifest names, and returns their space.
    fn clear(&self, slots: &BTreeSet<u32>, advance: &dyn Fn(usize)) -> Result<(), Error> {
        // The values go first: they free the space that the engine needs to record the rest.
        for family in [Blob::Values, Blob::Headers] {
            for slot in slots {
                self.backend.put_blob(family, *slot, Bytes::new())?;
                advance(CLEARING_COST_BYTES);
            }
            if family == Blob::Values && !slots.is_empty() {
                self.backend.flush()?;
            }
        }
        Ok(())
    }

    /// Gives back the slots of a job that has failed before its manifest. If that fails too, they stay in the token.
    fn undo(&self) {
        let mut written = self.token.lock();
        if self.clear(&written, &|_| {}).is_ok() {
            written.clear();
        }
    }
}

/// Returns the header of a record whose value has `value_len` bytes.
pub(super) fn header_of(record: &Record, value_len: usize) -> Header {
    Header {
        rev: record.rev,
        key: record.key.to_vec(),
        create: record.create,
        number: record.number,
        lease: record.lease,
        tombstone: record.tombstone,
        value_len,
    }
}

/// The chunk writer of a job.
pub(super) struct Output<'a> {
    pub(super) backend: &'a dyn Backend,
    slots: Slots,
    chunk_bytes: usize,
    pub(super) builder: Builder,
    pub(super) directory: Vec<Chunk>,
    written: Token,
    /// The slot and size of each chunk that was rewritten.
    replaced: Vec<(u32, usize)>,
    dropped_records: usize,
    has_kept_damage: bool,
}

impl<'a> Output<'a> {
    /// Writes to a backend without slots, in chunks of about `chunk_bytes`.
    pub(super) fn new(backend: &'a dyn Backend, chunk_bytes: usize) -> Self {
        Self {
            backend,
            slots: Slots::default(),
            chunk_bytes,
            builder: Builder::default(),
            directory: Vec::new(),
            written: Token::default(),
            replaced: Vec::new(),
            dropped_records: 0,
            has_kept_damage: false,
        }
    }

    pub(super) fn push(
        &mut self,
        header: &Header<impl AsRef<[u8]>>,
        value: &[u8],
    ) -> Result<(), Error> {
        if self.builder.is_full_for(header, self.chunk_bytes) {
            self.end_chunk()?;
        }
        self.builder.push(header, value);
        Ok(())
    }

    pub(super) fn end_chunk(&mut self) -> Result<(), Error> {
        if self.builder.is_empty() {
            return Ok(());
        }
        let built = self.builder.finish();
        let slot = self.slots.take();
        self.written.lock().insert(slot);
        let chunk = Chunk {
            first: built.first,
            last: built.last,
            records: built.records,
            bytes: built.bytes,
            slot,
            checksum: chunk::checksum(&built.headers),
            dead_bytes: 0,
            dead: Arc::default(),
        };
        chunk::write(self.backend, slot, built)?;
        self.directory.push(chunk);
        Ok(())
    }

    /// Copies the live records of an old chunk, or none of them if one is damaged.
    fn rewrite(&mut self, chunk: &Chunk) -> Result<(), Error> {
        if chunk.is_dead() {
            return Ok(());
        }
        let dead: BTreeSet<_> = chunk.dead.iter().copied().collect();
        let values = chunk.intact_values(self.backend)?;
        let mut live = Vec::new();
        chunk::read_headers(&chunk.headers(self.backend)?, |header| {
            if !dead.contains(&chunk.dead_form(header.rev)) {
                live.push(header.clone());
            }
        })
        .map_err(|detail| chunk.damaged(format!("headers: {detail}")))?;
        let mut records = Vec::with_capacity(live.len());
        for header in live {
            let (value, _) = values
                .get(header.rev, header.value_len)
                .map_err(|detail| chunk.damaged_values(detail))?;
            records.push((header, value));
        }
        records
            .iter()
            .try_for_each(|(header, value)| self.push(header, value))
    }
}
