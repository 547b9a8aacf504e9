//! The replicated state machine, without threads: applies batches of Raft entries and collects their side effects. The
//! caller, [`super::worker`] or the simulation, performs the effects.

use std::collections::{BTreeMap, VecDeque};

use parking_lot::RwLockWriteGuard;
use prost::Message;

use super::{
    ApplyStats, Effect, Effects, EntryContext, Error, META_KEY, Meta, Outcome, Shared, State, apply,
};
use crate::auth::Notice;
use crate::cluster::Conf;
use crate::command::Command;
use crate::mvcc;
use crate::mvcc::{Begun, Rewrite};
use crate::outcome::{ProposalWaiter, ReadWaiter};
use crate::raft::{Committed, Kind};
use crate::wal::SnapshotMark;

/// WAL bytes between checkpoints. A larger value amortizes their cost and keeps more short-lived revisions out of them,
/// but a restart replays about this much.
const CHECKPOINT_LOG_BYTES: usize = 64 * 1024 * 1024;
/// The approximate WAL overhead of an entry, in bytes.
const LOG_OVERHEAD: usize = 32;
/// Versions removed in one slice of a physical compaction, as in etcd.
const COMPACT_SLICE_VERSIONS: usize = 1_000;

/// The state machine, with its bookkeeping for checkpoints, compaction and hashes.
pub struct Machine {
    /// The state, of which this is the only writer.
    pub state: Shared,
    waiting_reads: BTreeMap<u64, Vec<ReadWaiter>>,
    /// Whether a checkpoint is in progress.
    is_checkpointing: bool,
    /// Whether a physical compaction is in progress.
    is_compacting: bool,
    /// Compactions whose hash has not started, each with the previous compact revision.
    hashes_wanted: VecDeque<(i64, i64)>,
    /// The partly built hash plan of the first of them.
    hash_planned: Option<mvcc::HashPlan>,
    /// Whether the next hash waits for a checkpoint or a backup, or a compaction only waits for its hash.
    is_hash_waiting: bool,
    /// Number of hash jobs in flight.
    hashes_running: usize,
    /// The last WAL index at startup; entries up to it are being replayed.
    replay_end: u64,
    /// The WAL's snapshot mark at startup. A state that is rebuilt from the whole log takes no checkpoint before it,
    /// which the next start would take for damage.
    marked: u64,
    /// Bytes of the log applied since the last checkpoint began.
    bytes_since_checkpoint: usize,
    /// Bytes of the log before that, which no durable checkpoint covers yet.
    bytes_in_checkpoint: usize,
    /// Why the next entry cannot be applied.
    halted: Option<Halted>,
    /// Entries of the log applied since the last checkpoint began.
    entries_since_checkpoint: u64,
    /// Entries between checkpoints, if there is a limit besides the bytes.
    checkpoint_entries: Option<u64>,
}

/// An entry needs stored data that cannot be read. The state is as it was before that entry.
#[derive(Debug, thiserror::Error)]
#[error("cannot apply log entry {index}: {cause}")]
pub struct Halted {
    index: u64,
    pub(crate) cause: mvcc::Error,
}

/// The result of applying a batch.
pub struct Applied {
    /// Index and term of the last entry.
    pub last: (u64, u64),
    /// The side effects, in order.
    pub effects: Effects,
    /// Results of configuration changes, which Raft must receive before `last`.
    pub changed: Vec<(u64, Option<Conf>)>,
    /// Results to deliver to waiting proposers, after the effects.
    pub answers: Vec<(ProposalWaiter, Outcome)>,
    /// The data size after the batch.
    pub live_bytes: u64,
    /// The store's revision after the batch.
    pub revision: i64,
    /// The auth revision after the batch.
    pub auth_revision: u64,
    /// Counts of the applied commands, for metrics.
    pub stats: ApplyStats,
}

/// The result of one slice of a physical compaction.
#[derive(Debug, PartialEq, Eq)]
pub enum Compaction {
    /// Nothing can be removed at present.
    Idle,
    /// The compaction needs further steps.
    More,
    /// That was the last slice.
    Done,
}

impl Machine {
    /// Creates a machine at `state`. Log entries up to `replay_end` are replayed; `checkpoint_entries` is
    /// `--snapshot-count`, if it was set.
    pub fn new(state: Shared, replay_end: u64, checkpoint_entries: Option<u64>) -> Self {
        // A long log has been replayed in part already.
        let replayed = state.read().store.bytes_since_checkpoint();
        Self {
            state,
            waiting_reads: BTreeMap::new(),
            is_checkpointing: false,
            // Resumes an unfinished compaction.
            is_compacting: true,
            hashes_wanted: VecDeque::new(),
            hash_planned: None,
            is_hash_waiting: false,
            hashes_running: 0,
            replay_end,
            marked: 0,
            bytes_since_checkpoint: replayed as usize,
            bytes_in_checkpoint: 0,
            halted: None,
            entries_since_checkpoint: 0,
            checkpoint_entries,
        }
    }

    /// Takes no checkpoint before the WAL's snapshot mark.
    pub(crate) fn with_mark(self, marked: u64) -> Self {
        Self { marked, ..self }
    }

    /// Applies entries, which must follow the applied index, under one hold of the state lock. From an entry that meets
    /// damaged data on, all are dropped until a Raft snapshot is installed.
    pub fn apply(&mut self, batch: Vec<Committed>) -> Applied {
        let state = self.state.clone();
        self.apply_locked(state.write(), batch)
    }

    /// As [`Machine::apply`], for a caller that has taken the lock.
    pub(super) fn apply_locked(
        &mut self,
        mut state: RwLockWriteGuard<'_, State>,
        batch: Vec<Committed>,
    ) -> Applied {
        let mut effects = Effects::new();
        let mut changed = Vec::new();
        let mut outcomes = Vec::with_capacity(batch.len());
        let mut stats = ApplyStats::default();
        for entry in batch {
            if self.halted.is_some() {
                break;
            }
            self.entries_since_checkpoint += 1;
            self.bytes_since_checkpoint += entry.data.len() + LOG_OVERHEAD;
            let before = effects.len();
            let (term, revision) = (state.applied.1, state.store.revision());
            assert!(
                entry.term >= term,
                "entry {} has term {}, after one of term {term}",
                entry.index,
                entry.term
            );
            let outcome = match try_execute(&mut state, &entry, &mut effects) {
                Ok(outcome) => outcome,
                Err(halted) => {
                    self.halted = Some(halted);
                    break;
                }
            };
            assert!(
                (revision..=revision + 1).contains(&state.store.revision()),
                "entry {} has moved the revision from {revision} to {}",
                entry.index,
                state.store.revision()
            );
            if let Some(outcome) = &outcome {
                stats.record(&entry.data, outcome, &effects[before..]);
            }
            if entry.index <= self.replay_end {
                // A replayed token may have expired long ago.
                effects.pop_if(|last| matches!(last, Effect::Auth(Notice::Assigned { .. })));
            }
            if entry.kind != Kind::Command {
                let accepted = !matches!(outcome, Some(Err(_)));
                changed.push((entry.index, accepted.then(|| state.conf.clone())));
            }
            outcomes.extend(entry.waiter.zip(outcome));
        }
        let live_bytes = state.store.live_bytes();
        let revision = state.store.revision();
        let auth_revision = state.auth.revision();
        let last = state.applied;
        // Lets waiting readers in before the next commands, which are often already queued.
        RwLockWriteGuard::unlock_fair(state);
        for effect in &effects {
            if let Effect::Compacted { previous, revision } = *effect {
                self.compacted(last.0, previous, revision);
            }
        }
        Applied {
            last,
            effects,
            changed,
            answers: outcomes,
            live_bytes,
            revision,
            auth_revision,
            stats,
        }
    }

    /// Why nothing is applied any more.
    pub fn halted(&self) -> Option<&Halted> {
        self.halted.as_ref()
    }

    fn compacted(&mut self, index: u64, previous: i64, revision: i64) {
        // etcd's hashes do not outlive a restart either.
        if index >= self.replay_end {
            self.hashes_wanted.push_back((previous, revision));
        }
        self.is_compacting = true;
    }

    /// Registers reads that wait until `index` is applied; see [`Machine::readable`].
    pub fn read(&mut self, index: u64, waiters: Vec<ReadWaiter>) {
        self.waiting_reads.entry(index).or_default().extend(waiters);
    }

    /// Removes and returns the reads whose index has been applied.
    pub fn readable(&mut self, applied: u64) -> Vec<ReadWaiter> {
        if self.waiting_reads.is_empty() {
            return Vec::new();
        }
        let later = self.waiting_reads.split_off(&(applied + 1));
        let now = std::mem::replace(&mut self.waiting_reads, later);
        now.into_values().flatten().collect()
    }

    /// Whether a physical compaction is in progress.
    pub fn is_compacting(&self) -> bool {
        self.is_compacting
    }

    /// Whether the compaction waits for a checkpoint, a backup or a hash.
    pub(crate) fn is_hash_waiting(&self) -> bool {
        self.is_hash_waiting
    }

    /// Removes one batch of compacted history. The compaction hash must have been started first: see
    /// [`Machine::begin_hash`]. The last batch waits for that hash, since a client that waits for the compaction may
    /// request it next.
    pub fn compact(&mut self) -> Compaction {
        if !self.is_compacting || !self.hashes_wanted.is_empty() {
            return Compaction::Idle;
        }
        let done = self
            .state
            .write()
            .store
            .compact_step(COMPACT_SLICE_VERSIONS);
        self.is_hash_waiting = done && self.hashes_running > 0;
        if self.is_hash_waiting {
            return Compaction::Idle;
        }
        self.is_compacting = !done;
        match done {
            true => Compaction::Done,
            false => Compaction::More,
        }
    }

    /// Plans one slice of the hash that a compaction needs before it removes anything. Returns the job once the plan is
    /// complete; `None` before that, if no hash is needed, or while a checkpoint or backup blocks it.
    pub fn begin_hash(&mut self) -> Option<mvcc::HashJob> {
        let (previous, revision) = self.hashes_wanted.front().copied()?;
        let mut plan = self.hash_planned.take().unwrap_or_else(|| {
            let state = self.state.read();
            state.store.plan_compaction_hash(previous, revision)
        });
        if !plan.step(&self.state.read().store) {
            self.hash_planned = Some(plan);
            return None;
        }
        let begun = plan.begin(&mut self.state.write().store);
        self.is_hash_waiting = matches!(begun, Begun::Busy(_));
        match begun {
            Begun::Job(job) => {
                self.hashes_wanted.pop_front();
                self.hashes_running += 1;
                Some(job)
            }
            Begun::Busy(plan) => {
                self.hash_planned = Some(plan);
                None
            }
            Begun::Stale => None,
        }
    }

    /// Records the result of a hash job; `None` if it failed.
    pub fn hashed(&mut self, hash: Option<mvcc::HashKv>) {
        self.hashes_running -= 1;
        if let Some(hash) = hash {
            self.state.write().store.remember_hash(hash);
        }
    }

    /// Begins a checkpoint if enough entries have been applied since the last one. None begins during a backup, which
    /// reads the last checkpoint.
    pub fn begin_checkpoint(&mut self) -> Option<(mvcc::CheckpointJob, SnapshotMark)> {
        if self.is_checkpoint_due() {
            self.checkpoint(Rewrite::default())
        } else {
            None
        }
    }

    pub(super) fn is_checkpoint_due(&self) -> bool {
        let enough = self.checkpoint_entries;
        self.bytes_since_checkpoint >= CHECKPOINT_LOG_BYTES
            || enough.is_some_and(|enough| self.entries_since_checkpoint >= enough)
    }

    /// Bytes of the log applied since the last checkpoint began.
    pub(super) fn bytes_since_checkpoint(&self) -> u64 {
        self.bytes_since_checkpoint as u64
    }

    /// Applied bytes of the log that no durable checkpoint covers.
    pub(super) fn unsaved_bytes(&self) -> u64 {
        (self.bytes_since_checkpoint + self.bytes_in_checkpoint) as u64
    }

    /// Begins a checkpoint, if one can begin now.
    pub(crate) fn checkpoint(
        &mut self,
        rewrite: Rewrite,
    ) -> Option<(mvcc::CheckpointJob, SnapshotMark)> {
        if self.is_checkpointing {
            return None;
        }
        let mut state = self.state.write();
        if state.store.is_exporting() || state.applied.0 < self.marked.max(1) {
            return None;
        }
        let meta = Meta::of(&state);
        let mark = Meta::mark(&state);
        let extra = vec![(META_KEY.into(), Some(meta.encode_to_vec().into()))];
        let job = state.store.begin_checkpoint_with(extra, rewrite);
        self.is_checkpointing = true;
        self.bytes_in_checkpoint += std::mem::take(&mut self.bytes_since_checkpoint);
        self.entries_since_checkpoint = 0;
        Some((job, mark))
    }

    /// Finishes a checkpoint. Returns false if it failed, or a Raft snapshot has replaced its state.
    pub fn checkpointed(&mut self, result: Result<mvcc::CheckpointDone, mvcc::Error>) -> bool {
        if !std::mem::take(&mut self.is_checkpointing) {
            return false;
        }
        match result {
            Ok(done) => {
                self.state.write().store.finish_checkpoint(done);
                self.bytes_in_checkpoint = 0;
                true
            }
            // The WAL still has the data.
            Err(error) => {
                tracing::warn!(%error, "failed to save a snapshot");
                false
            }
        }
    }

    /// Replaces the state with a Raft snapshot's, and returns the old one.
    pub fn install(&mut self, state: State) -> State {
        let mut present = self.state.write();
        assert!(
            state.applied.0 >= present.applied.0,
            "snapshot at index {} is older than the applied index {}",
            state.applied.0,
            present.applied.0
        );
        self.is_checkpointing = false;
        self.is_compacting = true;
        self.hashes_wanted.clear();
        self.hash_planned = None;
        self.is_hash_waiting = false;
        self.halted = None;
        self.bytes_in_checkpoint = 0;
        self.bytes_since_checkpoint = 0;
        self.entries_since_checkpoint = 0;
        std::mem::replace(&mut *present, state)
    }
}

/// Applies one entry; returns `None` for the empty entry that a new leader appends.
///
/// # Panics
/// If a committed command cannot be decoded, or its data cannot be read from disk: continuing would make this member
/// diverge.
pub(crate) fn execute(
    state: &mut State,
    entry: &Committed,
    effects: &mut Effects,
) -> Option<Outcome> {
    try_execute(state, entry, effects).unwrap_or_else(|halted| panic!("{halted}"))
}

/// As [`execute`], but data that cannot be read is an error.
pub(crate) fn try_execute(
    state: &mut State,
    entry: &Committed,
    effects: &mut Effects,
) -> Result<Option<Outcome>, Halted> {
    assert!(
        entry.index == state.applied.0 + 1,
        "entry {} does not follow the applied index {}",
        entry.index,
        state.applied.0
    );
    let before = std::mem::replace(&mut state.applied, (entry.index, entry.term));
    if entry.kind == Kind::Leave {
        super::leave_joint(state)
            .unwrap_or_else(|error| panic!("log entry {}: {error}", entry.index));
        return Ok(None);
    }
    if entry.data.is_empty() {
        return Ok(None);
    }
    let (_, caller, command) = Command::decode_by(&entry.data)
        .unwrap_or_else(|error| panic!("log entry {}: {error}", entry.index));
    // A proposer that has given up has also returned the memory budget of its reply.
    let is_awaited = entry
        .waiter
        .as_ref()
        .is_some_and(|waiter| !waiter.is_closed());
    let command = if !is_awaited && state.store.abridges {
        super::cost::without_reply(state, &caller, command)
    } else {
        command
    };
    let context = EntryContext {
        index: entry.index,
        term: entry.term,
        entry: &entry.data,
        position: entry.position,
        caller: &caller,
    };
    match apply(state, context, command, effects) {
        Err(Error::Mvcc(cause)) if cause.is_damage() => {
            state.applied = before;
            Err(Halted {
                index: entry.index,
                cause,
            })
        }
        outcome => Ok(Some(outcome)),
    }
}

#[cfg(test)]
mod tests;
