//! WAL writer with group commit: all pending entries become one append and one fsync.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::Link;
use super::driver::{Event, PersistJob};
use super::engine::Engine;
use crate::combining_queue::{Consumer, HEAVY, Inbox, Work};
use crate::metrics::Metrics;
use crate::wal::{self, Batch, SnapshotMark, Wal};

/// How long to wait before a full disk is tried again.
pub(super) const RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// How often free disk space is checked while idle.
const IDLE_INTERVAL: Duration = Duration::from_secs(1);

/// An append that takes longer is logged, at most once per [`SLOW_WARNING_INTERVAL`].
const SLOW_APPEND: Duration = Duration::from_millis(100);
const SLOW_WARNING_INTERVAL: Duration = Duration::from_secs(10);

/// Writing this many bytes takes as long as applying one command.
const BYTES_PER_COMMAND: usize = 4096;

/// A job for the WAL writer.
pub enum Job {
    /// Append this to the WAL and fsync it.
    Persist(PersistJob),
    /// A checkpoint is durable, so segments that end before index `before` can be removed.
    Cut {
        /// Index and term of the checkpoint.
        mark: SnapshotMark,
        /// The first entry that is still wanted.
        before: u64,
    },
    /// Finish the queued work and exit.
    Stop,
}

impl Work for Job {
    fn weight(&self) -> usize {
        match self {
            Self::Persist(job) => {
                let bytes: usize = job.entries.iter().map(|entry| entry.data.len()).sum();
                1 + bytes / BYTES_PER_COMMAND
            }
            Self::Cut { .. } | Self::Stop => HEAVY,
        }
    }
}

/// Jobs merged into one append.
#[derive(Debug, Default)]
pub struct Gathered {
    /// The merged batch to append.
    pub batch: Batch,
    /// The number of the last job.
    pub number: Option<u64>,
    /// The first entry that is still wanted, once a checkpoint covers those before.
    pub cut_before: Option<u64>,
    /// Whether the writer stops after this batch.
    pub stop: bool,
}

/// Merges as many jobs as fit one append. A snapshot mark precedes an append's entries, so it starts a new one.
pub fn gather(jobs: &mut VecDeque<Job>) -> Gathered {
    let mut gathered = Gathered::default();
    while let Some(job) = jobs.pop_front() {
        let has_mark = match &job {
            Job::Persist(job) => job.snapshot.is_some(),
            Job::Cut { .. } => true,
            Job::Stop => false,
        };
        if has_mark && !gathered.batch.is_empty() {
            jobs.push_front(job);
            break;
        }
        match job {
            Job::Persist(job) => {
                if job.snapshot.is_some() {
                    gathered.batch.snapshot = job.snapshot;
                }
                gathered.batch.entries.extend(job.entries);
                gathered.batch.hard_state = Some(job.hard_state);
                gathered.number = Some(job.number);
            }
            Job::Cut { mark, before } => {
                gathered.batch.snapshot = Some(mark);
                gathered.cut_before = Some(before);
            }
            Job::Stop => gathered.stop = true,
        }
    }
    gathered
}

/// The WAL writer: consumer of the queue of [`Job`]s.
pub(super) struct Persister {
    pub(super) wal: Wal,
    pub(super) jobs: Inbox<Job>,
    pub(super) engine: Arc<Engine>,
    pub(super) link: Arc<Link>,
    pub(super) metrics: Arc<Metrics>,
    /// Why the WAL could not be written; nothing after the last confirmed job may be acknowledged.
    pub(super) error: Arc<Mutex<Option<wal::Error>>>,
    /// Dequeued jobs that are not yet written.
    pub(super) taken: VecDeque<Job>,
    /// The time of the last write.
    pub(super) wrote: Instant,
    /// The batch that failed on a full disk.
    pub(super) rejected: Option<Gathered>,
    /// When a slow append was last logged.
    pub(super) warned: Option<Instant>,
}

impl Consumer for Persister {
    fn work(&mut self) -> bool {
        self.taken.extend(self.jobs.by_ref());
        self.write().unwrap_or_else(|error| {
            *self.error.lock() = Some(error);
            false
        })
    }

    fn look_after(&mut self) -> Duration {
        if self.wal.lend_space(self.link.disk_space.wants_loan.get()) {
            self.update_disk_full();
        }
        if self.rejected.is_some() {
            return RETRY_INTERVAL;
        }
        let idle = self.wrote.elapsed();
        if idle < IDLE_INTERVAL {
            return IDLE_INTERVAL - idle;
        }
        // Nothing is proposed while the disk is full, so no append would detect free space.
        self.wal.check_space();
        self.update_disk_full();
        IDLE_INTERVAL
    }
}

impl Persister {
    /// Writes the dequeued jobs. Returns false after a stop.
    fn write(&mut self) -> Result<bool, wal::Error> {
        while let Some(mut gathered) = self.next() {
            if gathered.cut_before.is_some() {
                // A state that is being rebuilt from the whole log passes through older checkpoints, and needs that
                // log until it has reached the mark.
                let marked = self.wal.marked_index();
                if gathered
                    .batch
                    .snapshot
                    .take_if(|mark| mark.index < marked)
                    .is_some()
                {
                    gathered.cut_before = None;
                }
                let sound = &self.link.disk_space.first_sound_segment;
                self.wal.retire_before(sound.load(Ordering::Relaxed));
            }
            if !self.append(&gathered)? {
                let is_stop = |job: &Job| matches!(job, Job::Stop);
                let stops = gathered.stop || self.taken.iter().any(is_stop);
                // The WAL thread retries after its backoff, even if this attempt ran inline.
                self.rejected = Some(gathered);
                return Ok(!stops);
            }
            if let Some(before) = gathered.cut_before {
                self.cut(before)?;
            }
            if gathered.stop {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Removes what the checkpoint covers. The entries from `before` on are kept for lagging followers, if that is
    /// affordable.
    fn cut(&mut self, before: u64) -> Result<(), wal::Error> {
        let space = &self.link.disk_space;
        let keeps_nothing = space.wants_short_wal.set(false)
            || (space.is_tight.get() && self.link.is_sole_voter())
            || self.wal.space_is_low()
            || self.wal.has_retired_segment();
        let removed = self
            .wal
            .cut(if keeps_nothing { u64::MAX } else { before })?;
        tracing::debug!(removed, before, "truncated WAL");
        self.wal.check_space();
        self.update_disk_full();
        Ok(())
    }

    fn next(&mut self) -> Option<Gathered> {
        let rejected = self.rejected.take();
        rejected.or_else(|| (!self.taken.is_empty()).then(|| gather(&mut self.taken)))
    }

    /// False when the disk is full.
    fn append(&mut self, gathered: &Gathered) -> Result<bool, wal::Error> {
        let batch = &gathered.batch;
        let started = Instant::now();
        let appended = self.engine.while_writing(|| self.wal.append(batch));
        // Otherwise the report below causes a round.
        if appended.is_err() || gathered.number.is_none() {
            self.engine.wake();
        }
        let positions = match appended {
            Ok(positions) => positions,
            Err(wal::Error::NoSpace { .. }) => {
                self.link.disk_space.is_wal_exhausted.set(true);
                if !self.link.disk_space.is_wal_low.set(true) {
                    tracing::warn!(
                        "no space left for the WAL; writes are blocked until space is freed"
                    );
                }
                return Ok(false);
            }
            Err(error) => return Err(error),
        };
        self.wrote = Instant::now();
        let took = self.wrote - started;
        self.engine.fast_path.wrote(batch.entries.len(), took);
        let bytes: usize = batch.entries.iter().map(|e| e.data.len()).sum();
        let disk = &self.metrics.disk;
        disk.wal_write_bytes.add(bytes as i64);
        disk.wal_fsync.observe(took.as_secs_f64());
        disk.wal_write
            .observe(self.wal.last_write_took().as_secs_f64());
        self.warn_if_slow(took, bytes);
        self.update_disk_full();
        let indexes = batch.entries.iter().map(|entry| entry.index);
        let positions = indexes.zip(positions).collect();
        if let Some(number) = gathered.number {
            let event = Event::Persisted { number, positions };
            match self.taken.is_empty() && self.jobs.is_empty() {
                true => self.engine.persisted(event),
                // The next append takes priority over running this round inline.
                false => self.engine.push_and_wake(event),
            }
        }
        Ok(true)
    }

    fn warn_if_slow(&mut self, took: Duration, bytes: usize) {
        let is_due = |warned: Instant| warned.elapsed() >= SLOW_WARNING_INTERVAL;
        if took > SLOW_APPEND && self.warned.is_none_or(is_due) {
            self.warned = Some(self.wrote);
            tracing::warn!(?took, "expected-duration" = ?SLOW_APPEND, bytes, "slow fdatasync");
        }
    }

    fn update_disk_full(&self) {
        let space = &self.link.disk_space;
        space.is_wal_low.set(self.wal.space_is_low());
        space.is_wal_exhausted.set(self.wal.is_exhausted());
    }
}
