//! The WAL's write path: create, open, append and truncate.

mod space;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::RwLock;

use super::error::Error;
use super::frame::{self, Builder, PAYLOAD_BYTES_MAX};
use super::readahead::Readahead;
use super::reader::{Files, Reader};
use super::record::{Body, FORMAT, Record};
use super::replay::{self, State, Visit};
use super::segment::{self, Writable};
use super::span::{Disorder, Span};
use super::{Batch, Entry, HardState, Options, Position, Replay, SnapshotMark, Step, Summary};
use crate::disk::Disk;

/// The write-ahead log of one member. One owner appends; [`Reader`]s read beside it.
pub struct Wal {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    options: Options,
    metadata: Bytes,
    hard_state: HardState,
    snapshot: Option<SnapshotMark>,
    span: Span,
    /// The sequence number of the next frame.
    sequence: u64,
    files: Files,
    /// Each segment with frames, and the highest index of an entry in it (0 for none).
    last_indexes: BTreeMap<u64, u64>,
    current: Writable,
    /// The preallocated next segment.
    spare: Option<Writable>,
    /// Whether the current segment or the spare lacks disk space, as after a sparse copy.
    is_sparse: bool,
    /// Whether it lacks that space on purpose.
    is_lending: bool,
    /// Segments below this number take no more frames, if there is a spare.
    retired_before: u64,
    last_write_took: Duration,
    /// The range that a failed append may have written, which must be zeroed before the next write.
    dirty: Option<Dirty>,
    /// The error after which nothing is acknowledged any more.
    stopped: Option<String>,
    frame: Builder,
}

struct Dirty {
    segment: Writable,
    from: u64,
    until: u64,
}

impl Wal {
    /// Creates a log in `dir`, whose last component is created if need be.
    ///
    /// `metadata` is opaque, and repeated in each segment. Fails with [`Error::Exists`] if there is a WAL. Leftovers of
    /// an interrupted creation are replaced.
    pub fn create(
        disk: Arc<dyn Disk>,
        dir: &Path,
        metadata: &[u8],
        options: Options,
    ) -> Result<Wal, Error> {
        disk.create_dir_all(dir)
            .map_err(Error::io("create directory", dir))?;
        if let Some(parent) = dir.parent() {
            disk.sync_dir(parent).map_err(Error::io("sync", parent))?;
        }
        let (_, segments) = replay::read(&*disk, dir, &mut |_| {})?;
        if segments.iter().any(|segment| !segment.is_empty()) {
            return Err(Error::Exists {
                dir: dir.to_owned(),
            });
        }
        for leftover in segments.iter().rev() {
            disk.remove(&leftover.path)
                .map_err(Error::io("remove", &leftover.path))?;
        }
        let first = segment::reserve(&*disk, dir, 0, options.segment_bytes)?;
        let mut wal = Wal {
            disk,
            dir: dir.to_owned(),
            options,
            metadata: Bytes::copy_from_slice(metadata),
            hard_state: HardState::default(),
            snapshot: None,
            span: Span::new(false),
            sequence: 0,
            files: Files::default(),
            last_indexes: BTreeMap::new(),
            current: first.clone(),
            spare: None,
            is_sparse: false,
            is_lending: false,
            retired_before: 0,
            last_write_took: Duration::ZERO,
            dirty: None,
            stopped: None,
            frame: Builder::default(),
        };
        wal.write(&Body::default(), first)?;
        wal.reserve_spare();
        Ok(wal)
    }

    /// Opens the log in `dir` and returns all its entries.
    ///
    /// Fails with [`Error::Empty`] if there is none, and with [`Error::Corrupt`],
    /// [`Error::Missing`] or [`Error::Format`] if it cannot be trusted.
    pub fn open(disk: Arc<dyn Disk>, dir: &Path, options: Options) -> Result<(Wal, Replay), Error> {
        let mut entries: Vec<(Entry, Position)> = Vec::new();
        let (wal, summary) = Wal::open_with(disk, dir, options, &mut |step| match step {
            Step::Entry(entry, position) => entries.push((entry.to_entry(), position)),
            Step::Truncate { from } => {
                let kept = entries.partition_point(|(entry, _)| entry.index < from);
                entries.truncate(kept);
            }
            Step::Covered(_) => {}
        })?;
        let replay = Replay {
            metadata: summary.metadata,
            hard_state: summary.hard_state,
            snapshot: summary.snapshot,
            entries,
        };
        Ok((wal, replay))
    }

    /// Opens the log in `dir`, and shows each entry to `visit` without keeping it.
    ///
    /// Entries are visited in write order; before replacements, `visit` is instructed to drop the old ones. After an
    /// error, discard what was visited.
    pub fn open_with(
        disk: Arc<dyn Disk>,
        dir: &Path,
        options: Options,
        visit: &mut Visit<'_>,
    ) -> Result<(Wal, Summary), Error> {
        let (state, segments) = replay::read(&*disk, dir, visit)?;
        let State {
            metadata: Some(metadata),
            hard_state,
            snapshot,
            span,
            sequence: Some(sequence),
        } = state
        else {
            return Err(Error::Empty {
                dir: dir.to_owned(),
            });
        };
        let torn_bytes = segment::blank_torn(&segments)?;
        let last = segments.iter().rposition(|segment| !segment.is_empty());
        let current = Writable::from(&segments[last.unwrap_or_default()]);
        let spare = segments.get(last.map_or(0, |last| last + 1));
        let files = segments
            .iter()
            .filter(|segment| !segment.is_empty())
            .map(|segment| {
                let open = Readahead::new(segment.file.clone(), segment.size);
                open.written(segment.end.tail);
                (segment.number, Arc::new(open))
            })
            .collect();
        let mut wal = Wal {
            disk,
            dir: dir.to_owned(),
            options,
            metadata: metadata.clone(),
            hard_state,
            snapshot: snapshot.clone(),
            span,
            sequence,
            files: Arc::new(RwLock::new(files)),
            last_indexes: segments
                .iter()
                .filter(|segment| !segment.is_empty())
                .map(|segment| (segment.number, segment.last_index))
                .collect(),
            current,
            spare: spare.map(Writable::from),
            is_sparse: false,
            is_lending: false,
            retired_before: 0,
            last_write_took: Duration::ZERO,
            dirty: None,
            stopped: None,
            frame: Builder::default(),
        };
        wal.settle()?;
        let summary = Summary {
            metadata,
            hard_state,
            snapshot,
            last_index: wal.span.last(),
            torn_bytes,
        };
        Ok((wal, summary))
    }

    /// Makes `batch` durable, and returns the positions of its entries.
    ///
    /// After [`Error::NoSpace`] and [`Error::Order`] the log is unchanged and usable. Any other error stops it, and
    /// every further append fails with [`Error::Stopped`]: after a failed fsync the disk's contents are unknown.
    pub fn append(&mut self, batch: &Batch) -> Result<Vec<Position>, Error> {
        if let Some(cause) = &self.stopped {
            return Err(Error::Stopped {
                cause: cause.clone(),
            });
        }
        if batch.is_empty() {
            return Ok(Vec::new());
        }
        let body = Body::of(batch);
        let span = self.check(batch, &body)?;
        let result = self.append_checked(&body);
        match &result {
            Ok(positions) => {
                assert_eq!(
                    positions.len(),
                    batch.entries.len(),
                    "each entry has a position"
                );
                self.span = span;
                self.remember(batch);
                self.reserve_spare();
            }
            // Zeroes the partial write now or, if the disk is too full even for that, at the next append.
            Err(Error::NoSpace { .. }) => {
                if let Err(error @ Error::Io { .. }) = self.blank_dirty() {
                    self.stopped = Some(error.to_string());
                }
            }
            Err(error) => self.stopped = Some(error.to_string()),
        }
        result
    }

    /// Removes the segments that have only entries below `before_index`, and returns their number.
    ///
    /// Entries after the last snapshot mark are always kept, and so is the current segment.
    pub fn cut(&mut self, before_index: u64) -> Result<usize, Error> {
        let after_mark = self.marked_index() + 1;
        let bound = before_index.min(after_mark);
        let mut removed = 0;
        while let Some((&number, &last_index)) = self.last_indexes.first_key_value()
            && number != self.current.number
            && last_index < bound
        {
            let path = segment::path(&self.dir, number);
            self.disk
                .remove(&path)
                .map_err(Error::io("remove", &path))?;
            self.last_indexes.remove(&number);
            self.files.write().remove(&number);
            // Synced one by one, so that a crash cannot leave a gap.
            self.sync_dir()?;
            removed += 1;
        }
        Ok(removed)
    }

    /// A reader of this log's entries.
    pub fn reader(&self) -> Reader {
        Reader {
            dir: self.dir.as_path().into(),
            files: self.files.clone(),
        }
    }

    /// The index of the last entry, or of the snapshot mark if no entry follows it.
    pub fn last_index(&self) -> u64 {
        self.span.last()
    }

    /// The index of the last snapshot mark, or 0.
    pub(crate) fn marked_index(&self) -> u64 {
        self.snapshot.as_ref().map_or(0, |mark| mark.index)
    }

    /// Moves on from the segments below this number, so that [`Wal::cut`] can remove them.
    pub(crate) fn retire_before(&mut self, number: u64) {
        self.retired_before = number;
    }

    /// Whether such a segment is still part of the log.
    pub(crate) fn has_retired_segment(&self) -> bool {
        self.last_indexes
            .range(..self.retired_before)
            .next()
            .is_some()
    }

    /// The duration of the last append without its sync.
    pub(crate) fn last_write_took(&self) -> Duration {
        self.last_write_took
    }

    /// The span after `batch`, if the batch keeps the log's order.
    fn check(&self, batch: &Batch, body: &Body<'_>) -> Result<Span, Error> {
        let reject = |reason| Error::Order { reason };
        let disordered = |rule: Disorder| reject(rule.to_string());
        // A copy, because a batch that is rejected or does not fit the disk must change nothing.
        let mut span = self.span.clone();
        if let Some(mark) = &batch.snapshot {
            if mark.index == 0 {
                return Err(reject("a snapshot mark needs an index".to_owned()));
            }
            span.mark(mark).map_err(disordered)?;
        }
        for entry in &batch.entries {
            span.entry(entry.index, entry.term).map_err(disordered)?;
        }
        let commit = batch.hard_state.unwrap_or(self.hard_state).commit;
        if commit > span.last() {
            return Err(reject(format!(
                "commit index {commit} is beyond the last entry {}",
                span.last()
            )));
        }
        if body.len > PAYLOAD_BYTES_MAX {
            return Err(reject(format!("payload exceeds {PAYLOAD_BYTES_MAX} bytes")));
        }
        Ok(span)
    }

    fn append_checked(&mut self, body: &Body<'_>) -> Result<Vec<Position>, Error> {
        self.blank_dirty()?;
        let is_retired = self.current.number < self.retired_before && self.spare.is_some();
        if !is_retired && self.current.tail + frame::disk_bytes(body.len) <= self.current.size {
            return self.write(body, self.current.clone());
        }
        let next = self.next_segment(body)?;
        self.write(body, next)
    }

    /// Returns a blank next segment that is large enough for `body`.
    fn next_segment(&mut self, body: &Body<'_>) -> Result<Writable, Error> {
        let number = self.current.number + 1;
        // The head contains the size as a varint, so assume the longest.
        let needed = frame::disk_bytes(self.head(u64::MAX).len + body.len);
        if let Some(spare) = &self.spare
            && spare.size >= needed
        {
            return Ok(spare.clone());
        }
        if let Some(spare) = self.spare.take() {
            self.disk
                .remove(&spare.path)
                .map_err(Error::io("remove", &spare.path))?;
        }
        let size = self.options.segment_bytes.max(needed);
        let next = segment::reserve(&*self.disk, &self.dir, number, size)?;
        self.spare = Some(next.clone());
        Ok(next)
    }

    /// Writes and syncs one frame at the tail of `segment`, with the head if it is the first.
    fn write(&mut self, body: &Body<'_>, segment: Writable) -> Result<Vec<Position>, Error> {
        let mut frame = std::mem::take(&mut self.frame);
        let positions = self.fill(&mut frame, body, &segment);
        let bytes = frame.finish(segment.number, segment.tail, self.sequence);
        let end = segment.tail + bytes.len() as u64;
        assert!(end <= segment.size, "a frame fits into its segment");
        let started = Instant::now();
        let written = segment.file.write_at(bytes, segment.tail);
        self.last_write_took = started.elapsed();
        self.frame = frame;
        if let Err(error) = written {
            let error = Error::io("write", &segment.path)(error);
            self.dirty = Some(Dirty {
                from: segment.tail,
                until: end,
                segment,
            });
            return Err(error);
        }
        self.sync(&segment)?;
        self.written(segment, end);
        Ok(positions)
    }

    /// Builds the frame for the tail of `segment`, and returns the positions of its entries.
    fn fill(&self, frame: &mut Builder, body: &Body<'_>, segment: &Writable) -> Vec<Position> {
        let head = match segment.tail {
            0 => self.head(segment.size),
            _ => Body::default(),
        };
        frame.begin(head.len + body.len);
        let mut positions = Vec::with_capacity(body.records.len());
        for record in head.records.iter().chain(&body.records) {
            let at = record.encode(frame);
            if let Record::Entry(entry) = record {
                positions.push(Position {
                    segment: segment.number,
                    offset: segment.tail + at,
                    len: entry.data.len() as u32,
                });
            }
        }
        positions
    }

    /// Advances the tail past a durable frame.
    fn written(&mut self, segment: Writable, end: u64) {
        debug_assert!(
            (segment.number, end) > (self.current.number, self.current.tail),
            "the log only grows"
        );
        if self.spare.as_ref().map(|spare| spare.number) == Some(segment.number) {
            self.spare = None;
        }
        self.last_indexes.entry(segment.number).or_default();
        self.files
            .write()
            .entry(segment.number)
            .or_insert_with(|| Arc::new(Readahead::new(segment.file.clone(), segment.size)))
            .written(end);
        self.current = Writable {
            tail: end,
            ..segment
        };
        self.sequence += 1;
    }

    fn remember(&mut self, batch: &Batch) {
        if let Some(mark) = &batch.snapshot {
            self.snapshot = Some(mark.clone());
        }
        if let Some(state) = batch.hard_state {
            self.hard_state = state;
        }
        let last = batch.entries.last().map_or(0, |entry| entry.index);
        let known = self.last_indexes.entry(self.current.number).or_default();
        *known = last.max(*known);
    }

    /// The records that open a segment of `size` bytes.
    fn head(&self, size: u64) -> Body<'_> {
        let none = Record::Snapshot(0, 0, &[]);
        Body::new(vec![
            Record::Head {
                format: FORMAT,
                segment_bytes: size,
            },
            Record::Metadata(&self.metadata),
            Record::HardState(self.hard_state),
            self.snapshot.as_ref().map_or(none, Record::snapshot),
        ])
    }

    /// After opening, syncs the replayed data and prepares the spare segment.
    fn settle(&mut self) -> Result<(), Error> {
        // The last append may have been written and read back without ever having been synced:
        // the process may have died in between, and the log is about to be relied on.
        let current = self.current.clone();
        self.sync(&current)?;
        self.sync_dir()?;
        if let Some(spare) = self
            .spare
            .take_if(|spare| spare.size < self.options.segment_bytes)
        {
            self.disk
                .remove(&spare.path)
                .map_err(Error::io("remove", &spare.path))?;
        }
        let has_holes = |segment: &Writable| {
            segment
                .file
                .unallocated_bytes()
                .is_ok_and(|bytes| bytes > 0)
        };
        let is_sparse = self.writable().any(has_holes);
        // The checkpoint of a sparse copy needs its own reserve first, so the holes wait for `check_space`.
        self.is_sparse = is_sparse;
        if !is_sparse {
            self.reserve_spare();
        }
        Ok(())
    }

    /// Durably zeroes a failed append, so that a crash cannot mix its sectors with those of the next frame.
    fn blank_dirty(&mut self) -> Result<(), Error> {
        if let Some(dirty) = &self.dirty {
            segment::blank(&*dirty.segment.file, dirty.from, dirty.until)
                .map_err(Error::io("write", &dirty.segment.path))?;
            self.sync(&dirty.segment)?;
            self.dirty = None;
        }
        Ok(())
    }

    fn sync(&self, segment: &Writable) -> Result<(), Error> {
        if self.options.unsafe_no_fsync {
            return Ok(());
        }
        // Even a full disk is fatal here, since it is unknown which data the sync lost.
        segment.file.sync().map_err(|source| Error::Io {
            step: "sync",
            file: segment.path.clone(),
            source,
        })
    }

    fn sync_dir(&self) -> Result<(), Error> {
        self.disk
            .sync_dir(&self.dir)
            .map_err(Error::io("sync", &self.dir))
    }
}
