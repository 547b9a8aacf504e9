//! The apply loop: applies batches of committed entries, publishes watch events, then responds to waiting requests.
//!
//! It is the consumer of a [`crate::combining_queue`], so it runs either on the apply thread or inline on a producer's
//! thread, always under the queue's consumer lock. It also starts checkpoints, removes compacted history between
//! commands, and installs received Raft snapshots.

mod checkpoints;
mod inline;

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use super::machine::{Applied, Compaction, Machine};
use super::metrics::ApplyMetrics;
use super::schedule::Schedule;
use super::{Effect, Effects, State};
use crate::alarm::Space;
use crate::archive::{self, Archive};
use crate::clock;
use crate::cluster::Members;
use crate::combining_queue::{CombiningQueue, Consumer, Inbox};
use crate::damage::FoundBy;
use crate::metrics::Metrics;
pub(crate) use crate::raft::apply_task::Task;
use crate::raft::{Committed, Handle, Received};
use crate::responder::Responder;
use crate::throttle::Throttle;
use crate::{auth, lease, watch};

/// How long the thread waits for work before it runs its housekeeping.
const IDLE: Duration = Duration::from_millis(500);
/// How often a compaction polls for the checkpoint or hash that it waits for.
const COMPACTION_POLL: Duration = Duration::from_millis(10);
/// The maximum number of tasks per turn, since an inline caller has other work.
const TASKS_PER_TURN_MAX: usize = 16;
/// The maximum number of commands applied per acquisition of the state lock, so that readers are not starved.
const COMMANDS_PER_HOLD_MAX: usize = 128;

/// Storage of received Raft snapshots.
pub(crate) trait Snapshots: Send {
    /// Loads the state of a received snapshot.
    ///
    /// # Errors
    /// The snapshot cannot be read.
    fn open(&self, received: &Received) -> Result<State, Box<dyn std::error::Error + Send + Sync>>;

    /// Called after the snapshot has replaced the state, whose old checkpoint is now obsolete.
    fn installed(&self, received: &Received);

    /// As [`Snapshots::installed`], if the old checkpoint is damaged.
    fn repaired(&self, received: &Received) {
        self.installed(received);
    }

    /// Removes a snapshot that is not needed.
    fn discard(&self, path: &Path);
}

/// The apply loop's dependencies; [`Worker::start`] runs it.
pub(crate) struct Worker {
    /// The state machine, owned by this worker.
    pub(crate) machine: Machine,
    /// Receiving end of the apply queue.
    pub(crate) tasks: Inbox<Task>,
    /// Sending end of the apply queue.
    pub(crate) apply_queue: Arc<CombiningQueue<Task>>,
    /// Receives the applied index.
    pub(crate) raft: Handle,
    /// Delivers results to waiting requests.
    pub(crate) responder: Responder,
    /// Receives watch events.
    pub(crate) hub: Arc<watch::Hub>,
    /// Tracks lease expiry.
    pub(crate) leases: Arc<lease::Lessor>,
    /// Receives the data size, for the quota.
    pub(crate) space: Arc<Space>,
    /// The store's revision, readable without the state lock.
    pub(crate) revision: Arc<AtomicI64>,
    /// Receives auth token updates.
    pub(crate) tokens: Arc<auth::Tokens>,
    /// Publishes membership changes.
    pub(crate) members: tokio::sync::watch::Sender<Members>,
    /// Whether a physical compaction is in progress.
    pub(crate) compacting: tokio::sync::watch::Sender<bool>,
    /// Storage of received Raft snapshots.
    pub(crate) snapshots: Box<dyn Snapshots>,
    /// The member's metrics.
    pub(crate) metrics: Arc<Metrics>,
    /// `--warning-apply-duration`.
    pub(crate) warn_after: Duration,
    /// The command archive, if enabled.
    pub(crate) archive: Option<Archive>,
}

struct Run {
    worker: Worker,
    /// A task that an inline caller has dequeued and left to the apply thread.
    deferred: Option<Task>,
    /// The compaction's rate limit, and when its next slice is due.
    throttle: Throttle,
    next_slice: Instant,
    schedule: Schedule,
    /// Whether a Raft snapshot has replaced the state since the last checkpoint began.
    is_checkpoint_stale: bool,
    /// Whether the WAL writer was last asked to lend its space.
    has_loan: bool,
    metrics_recorder: ApplyMetrics,
    /// When the physical compaction began.
    compaction_since: Option<Instant>,
}

impl Worker {
    /// Starts the thread.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub(crate) fn start(self) -> std::io::Result<JoinHandle<()>> {
        self.machine.state.write().store.abridges = true;
        let queue = self.apply_queue.clone();
        let run = Run {
            metrics_recorder: ApplyMetrics::new(self.metrics.clone(), self.warn_after),
            throttle: Throttle::between_commands(self.raft.link().applied_index()),
            worker: self,
            deferred: None,
            next_slice: Instant::now(),
            schedule: Schedule::default(),
            is_checkpoint_stale: false,
            has_loan: false,
            compaction_since: None,
        };
        std::thread::Builder::new()
            .name("apply".into())
            .spawn(move || queue.work(Box::new(run)))
    }
}

impl Consumer for Run {
    fn work_inline(&mut self) -> bool {
        self.run_brief_tasks();
        true
    }

    fn work(&mut self) -> bool {
        for _ in 0..TASKS_PER_TURN_MAX {
            let Some(task) = self.deferred.take().or_else(|| self.worker.tasks.next()) else {
                break;
            };
            match task {
                Task::Apply(entries) => self.apply(entries),
                Task::Read { index, waiters } => {
                    self.worker.machine.read(index, waiters);
                    self.complete_reads();
                }
                Task::Hashed(hash) => {
                    self.worker.machine.hashed(hash);
                    self.compact();
                }
                Task::Checkpointed(result, mark) => self.checkpointed(result, mark),
                Task::Install(received) => self.install(&received),
                Task::Discard(received) => self.worker.snapshots.discard(&received.path),
                // A running checkpoint is not awaited: the WAL still has everything, and shutdown must be quick.
                Task::Stop => return false,
            }
        }
        true
    }

    fn look_after(&mut self) -> Duration {
        if self.is_halted() {
            return IDLE;
        }
        if Instant::now() >= self.next_slice {
            self.compact();
        }
        self.start_checkpoint();
        let machine = &self.worker.machine;
        match (machine.is_compacting(), machine.is_hash_waiting()) {
            (true, false) => self.next_slice.saturating_duration_since(Instant::now()),
            (true, true) => COMPACTION_POLL,
            (false, _) => IDLE,
        }
    }
}

impl Run {
    fn is_halted(&self) -> bool {
        self.worker.raft.link().damage.is_halted()
    }

    fn apply(&mut self, entries: Vec<Committed>) {
        let mut entries = entries.into_iter().peekable();
        while entries.peek().is_some() {
            let batch: Vec<Committed> = entries.by_ref().take(COMMANDS_PER_HOLD_MAX).collect();
            self.apply_batch(batch);
        }
        self.complete_reads();
    }

    fn apply_batch(&mut self, batch: Vec<Committed>) {
        self.archive(&batch);
        if self.is_halted() {
            return;
        }
        let started = self.begin_batch(&batch);
        let applied = self.worker.machine.apply(batch);
        self.finish_batch(applied, started);
    }

    fn begin_batch(&mut self, batch: &[Committed]) -> Instant {
        if let Some(position) = batch.last().and_then(|entry| entry.position) {
            self.schedule.reached(position.segment);
        }
        self.metrics_recorder.begin(batch)
    }

    fn finish_batch(&mut self, applied: Applied, started: Instant) {
        self.metrics_recorder
            .record(&applied.stats, started.elapsed());
        self.worker.space.set_live(applied.live_bytes);
        self.worker
            .revision
            .store(applied.revision, Ordering::Release);
        let auth_revision = &self.worker.metrics.server.auth_revision;
        auth_revision.set(i64::try_from(applied.auth_revision).unwrap_or(i64::MAX));
        // Watchers and tokens learn of a write before its client does.
        self.perform(applied.effects);
        for (index, conf) in applied.changed {
            self.worker.raft.changed(index, conf);
        }
        self.applied(applied.last);
        self.worker.responder.outcomes(applied.answers);
        let link = self.worker.raft.link();
        if let Some(halted) = self.worker.machine.halted() {
            link.damage.report(FoundBy::Apply, halted.to_string());
        }
        if self
            .schedule
            .applied(&self.worker.machine, &link.disk_space)
        {
            self.worker.apply_queue.unpark();
        }
    }

    /// Queues commands for the archive before they are applied, and so before they are acknowledged.
    fn archive(&mut self, batch: &[Committed]) {
        let Some(archive) = &mut self.worker.archive else {
            return;
        };
        let now = i64::try_from(clock::unix().as_millis()).unwrap_or(i64::MAX);
        let wanted = batch.iter().filter(|entry| archive.wants(entry.index));
        let entries = wanted.map(|entry| archive::Entry::of(entry, now)).collect();
        archive.append(entries);
    }

    fn applied(&self, (index, term): (u64, u64)) {
        let worker = &self.worker;
        debug_assert!(
            index >= worker.raft.link().applied_index(),
            "the applied index only grows"
        );
        worker.raft.link().set_applied(index, term);
        worker.raft.applied(index);
        worker.metrics.server.proposals_applied.set(index as i64);
    }

    fn perform(&mut self, effects: Effects) {
        let mut events = Vec::new();
        for effect in effects {
            match effect {
                Effect::Events(revision, batch) => events.push((revision, batch)),
                Effect::LeaseGranted(lease, ttl) => self.worker.leases.granted(lease, ttl),
                Effect::LeaseGone(id) => self.worker.leases.gone(id),
                Effect::Compacted { .. } => {
                    self.compaction_since.get_or_insert_with(Instant::now);
                    self.worker.compacting.send_replace(true);
                    // Leaves the work to the apply thread, since this may be an inline caller.
                    self.worker.apply_queue.unpark();
                }
                Effect::Membership(_) => self.publish_members(),
                Effect::Auth(notice) => self.worker.tokens.notice(notice, Instant::now()),
            }
        }
        if !events.is_empty() {
            self.worker.hub.publish(events);
        }
    }

    fn publish_members(&self) {
        let members = self.worker.machine.state.read().members.clone();
        self.worker.members.send_replace(members);
    }

    fn complete_reads(&mut self) {
        let applied = self.worker.raft.link().applied_index();
        let waiters = self.worker.machine.readable(applied);
        self.worker.responder.reads(waiters);
    }

    /// Prepares the hash of compacted history, or removes a slice of it.
    fn compact(&mut self) {
        if !self.worker.machine.is_compacting() {
            return;
        }
        let slice = Instant::now();
        self.start_hash();
        let outcome = self.worker.machine.compact();
        let worked = slice.elapsed();
        self.metrics_recorder.slice(worked);
        let applied = self.worker.raft.link().applied_index();
        self.next_slice = slice + worked + self.throttle.delay(worked, applied);
        match outcome {
            Compaction::Idle => return,
            Compaction::More => {}
            Compaction::Done => {
                self.metrics_recorder
                    .compacted(self.compaction_since.take());
                self.schedule
                    .compacted(&self.worker.machine, &self.worker.raft.link().disk_space);
                self.worker.compacting.send_replace(false);
                tracing::info!("finished scheduled compaction");
            }
        }
        let live = self.worker.machine.state.read().store.live_bytes();
        self.worker.space.set_live(live);
    }

    /// Starts a hash job. The compaction proceeds even if it fails.
    fn start_hash(&mut self) {
        let Some(job) = self.worker.machine.begin_hash() else {
            return;
        };
        let queue = self.worker.apply_queue.clone();
        let spawned = std::thread::Builder::new()
            .name("hash".into())
            .spawn(move || {
                let hash = job.run().inspect_err(
                    |error| tracing::warn!(%error, "failed to compute compaction hash"),
                );
                // The worker is gone when the member stops.
                queue.push_and_wake(Task::Hashed(hash.ok()));
            });
        if let Err(error) = spawned {
            tracing::warn!(%error, "failed to start compaction hash thread");
            self.worker.machine.hashed(None);
        }
    }
}
