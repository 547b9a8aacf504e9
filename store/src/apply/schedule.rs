//! Decides when the apply loop takes a checkpoint: to truncate the WAL, to return disk space, or after a failure
//! (docs/adr/0035).

use std::sync::atomic::Ordering;
use std::time::Instant;

use super::machine::Machine;
use super::retry::Retry;
use crate::backend;
use crate::disk_space::{DefragError, DefragWaiter, DiskSpace};
use crate::mvcc::{self, CheckpointJob, Rewrite};
use crate::wal::SnapshotMark;

const MIB: u64 = 1 << 20;
/// With less free space the disk is tight, and checkpoints are this small.
const TIGHT_FREE_BYTES: u64 = 384 * MIB;
const TIGHT_CHECKPOINT_BYTES: u64 = 16 * MIB;
/// The unsaved bytes whose checkpoint still fits into the space that the WAL can lend.
const LENDABLE_BYTES: u64 = 32 * MIB;
/// The space that a checkpoint needs beyond its records.
const MARGIN_BYTES: u64 = 32 * MIB;
/// The free space is looked up after this many applied bytes.
const PROBE_BYTES: u64 = 2 * MIB;
/// Below this size a Raft snapshot costs less than the WAL segments that would be kept to avoid it.
const SMALL_STORE_BYTES: u64 = 64 * MIB;
/// Failed checkpoints after which a sweep is given up. The first takes out the loan.
const SWEEP_FAILURES_MAX: usize = 3;

/// The checkpoint schedule of a member.
#[derive(Default)]
pub(super) struct Schedule {
    /// Whether a job has yet to report back, even one of a state that was replaced.
    is_running: bool,
    retry: Retry,
    /// Whether the last checkpoint failed for lack of space.
    was_out_of_space: bool,
    /// The unsaved bytes, in units of [`PROBE_BYTES`], at which the free space was looked up.
    probed_at: Option<u64>,
    /// The WAL segments at which the last checkpoint began, and of the last entry.
    segments: Option<(u64, u64)>,
    /// Whether the garbage has changed since it was last found to be little.
    has_new_garbage: bool,
    /// [`mvcc::Store::removed`] after the last compaction.
    removed: u64,
    sweep: Option<Sweep>,
}

/// A series of checkpoints that returns all unused space: for a defragmentation, or after a compaction on a full disk.
#[derive(Default)]
struct Sweep {
    /// Whether a checkpoint is needed even if the chunks hold no garbage, for the sake of the WAL.
    is_forced: bool,
    failures: usize,
    waiters: Vec<DefragWaiter>,
}

impl Schedule {
    /// Entries of this WAL segment are being applied.
    pub(super) fn reached(&mut self, segment: u64) {
        self.segments.get_or_insert((segment, segment)).1 = segment;
    }

    /// Accounts for a batch. Returns whether [`Schedule::next`] should be called soon.
    pub(super) fn applied(&self, machine: &Machine, space: &DiskSpace) -> bool {
        if self.is_running {
            space
                .applied_during_checkpoint
                .store(machine.bytes_since_checkpoint(), Ordering::Relaxed);
        }
        self.probed_at != Some(machine.unsaved_bytes() / PROBE_BYTES)
    }

    /// A physical compaction has ended.
    pub(super) fn compacted(&mut self, machine: &Machine, space: &DiskSpace) {
        self.has_new_garbage = true;
        let removed = machine.state.read().store.removed();
        let has_removed = std::mem::replace(&mut self.removed, removed) != removed;
        if has_removed && (space.is_full() || self.was_out_of_space) {
            self.begin_sweep(true);
        }
    }

    /// Begins a checkpoint if one is due.
    pub(super) fn next(
        &mut self,
        machine: &mut Machine,
        space: &DiskSpace,
    ) -> Option<(CheckpointJob, SnapshotMark)> {
        self.probe(machine, space);
        if self.is_running {
            return None;
        }
        let requests = std::mem::take(&mut *space.defrag_requests.lock());
        if !requests.is_empty() {
            let had_damage = space.first_sound_segment.load(Ordering::Relaxed) > 0;
            let is_forced = had_damage || space.is_full() || machine.unsaved_bytes() >= MIB;
            self.begin_sweep(is_forced).waiters.extend(requests);
        }
        let rewrite = Rewrite {
            is_thorough: self.sweep.is_some(),
            is_tight: space.is_tight.get(),
        };
        let reclaims = self.should_reclaim(machine, space, rewrite);
        if !reclaims && !self.is_log_long(machine, space) && !self.retry.is_due(Instant::now) {
            return None;
        }
        let begun = machine.checkpoint(rewrite)?;
        if reclaims && machine.state.read().store.live_bytes() < SMALL_STORE_BYTES {
            space.wants_short_wal.set(true);
        }
        if let Some(sweep) = &mut self.sweep {
            sweep.is_forced = false;
        }
        space.checkpoint_progress.store(0, Ordering::Relaxed);
        self.segments = self.segments.map(|(_, last)| (last, last));
        self.is_running = true;
        Some(begun)
    }

    /// The running checkpoint has ended.
    pub(super) fn ended(&mut self, error: Option<&mvcc::Error>, space: &DiskSpace) {
        space.applied_during_checkpoint.store(0, Ordering::Relaxed);
        self.is_running = false;
        self.probed_at = None;
        self.has_new_garbage = true;
        self.was_out_of_space = matches!(
            error,
            Some(mvcc::Error::Backend(backend::Error::Full { .. }))
        );
        let Some(error) = error else {
            return self.retry.succeeded();
        };
        self.retry.failed(Instant::now());
        let Some(sweep) = &mut self.sweep else {
            return;
        };
        sweep.failures += 1;
        if self.was_out_of_space && !space.is_wal_apart.get() && sweep.failures < SWEEP_FAILURES_MAX
        {
            space.wants_loan.set(true);
        } else {
            self.end_sweep(&Err(DefragError(error.to_string())), space);
        }
    }

    /// The remaining garbage is in damaged chunks.
    pub(super) fn stop_reclaiming(&mut self, space: &DiskSpace) {
        self.has_new_garbage = false;
        self.end_sweep(
            &Err(DefragError("some values are damaged".to_owned())),
            space,
        );
    }

    /// Ends the sweep, if there is one.
    fn end_sweep(&mut self, result: &Result<(), DefragError>, space: &DiskSpace) {
        space.wants_loan.set(false);
        for waiter in self.sweep.take().unwrap_or_default().waiters {
            // The client may have gone.
            let _ = waiter.send(result.clone());
        }
    }

    fn begin_sweep(&mut self, is_forced: bool) -> &mut Sweep {
        let has_failed = std::mem::take(&mut self.retry).has_failed();
        let sweep = self.sweep.get_or_insert_default();
        sweep.is_forced |= is_forced || has_failed;
        sweep.failures = 0;
        sweep
    }

    /// Whether a checkpoint is due to return space. Ends a sweep that has nothing left to do.
    fn should_reclaim(&mut self, machine: &Machine, space: &DiskSpace, rewrite: Rewrite) -> bool {
        // A compaction's hash has to wait for checkpoints, and its garbage is not complete yet.
        let is_of_interest = self.sweep.is_some() || self.has_new_garbage;
        if !is_of_interest || self.retry.has_failed() || machine.is_compacting() {
            return false;
        }
        let store = &machine.state.read().store;
        if store.is_exporting() {
            return false;
        }
        let Some(sweep) = &self.sweep else {
            if store.has_pinned_garbage() {
                return false;
            }
            self.has_new_garbage = store.has_much_garbage();
            return self.has_new_garbage;
        };
        let is_left = sweep.is_forced || store.has_garbage(rewrite);
        if !is_left {
            self.end_sweep(&Ok(()), space);
        }
        is_left
    }

    fn is_log_long(&self, machine: &Machine, space: &DiskSpace) -> bool {
        let bytes = machine.bytes_since_checkpoint();
        // A small entry that is synced alone takes a whole sector, so few bytes can fill many segments.
        let segments = self
            .segments
            .map_or(0, |(first, last)| last.saturating_sub(first));
        machine.is_checkpoint_due()
            || segments > 1
            || (space.is_tight.get() && bytes >= TIGHT_CHECKPOINT_BYTES)
            || (space.is_full() && (segments > 0 || bytes >= MIB / 2))
    }

    /// Looks up the free space, and stops new data while a checkpoint of the unsaved part is still possible.
    fn probe(&mut self, machine: &Machine, space: &DiskSpace) {
        let unsaved = machine.unsaved_bytes();
        let step = Some(unsaved / PROBE_BYTES);
        if std::mem::replace(&mut self.probed_at, step) == step
            && !space.is_checkpoint_blocked.get()
        {
            return;
        }
        let free = machine.state.read().store.free_bytes();
        space.is_tight.set(free < TIGHT_FREE_BYTES);
        let is_beyond_loan =
            space.is_wal_apart.get() || (self.was_out_of_space && unsaved >= LENDABLE_BYTES);
        space
            .is_checkpoint_blocked
            .set(is_beyond_loan && free < unsaved + MARGIN_BYTES);
    }
}
