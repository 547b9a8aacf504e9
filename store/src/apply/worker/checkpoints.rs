//! The apply loop's checkpoints: runs its own, and installs those that it receives as Raft snapshots.

use std::sync::atomic::Ordering;
use std::time::Instant;

use super::{Run, Task};
use crate::apply::Meta;
use crate::damage::FoundBy;
use crate::raft::Received;
use crate::wal::SnapshotMark;
use crate::{auth, backend, mvcc};

impl Run {
    pub(super) fn start_checkpoint(&mut self) {
        let space = &self.worker.raft.link().disk_space;
        let begun = self.schedule.next(&mut self.worker.machine, space);
        if std::mem::replace(&mut self.has_loan, space.wants_loan.get()) != self.has_loan {
            self.worker.raft.wake_wal();
        }
        let Some((job, mark)) = begun else {
            return;
        };
        self.is_checkpoint_stale = false;
        let queue = self.worker.apply_queue.clone();
        let metrics = self.worker.metrics.clone();
        let progress = space.checkpoint_progress.clone();
        let spawned = std::thread::Builder::new()
            .name("checkpoint".into())
            .spawn(move || {
                let disk = &metrics.disk;
                let result = disk
                    .snap_save_total
                    .observe_closure_duration(|| job.run_reporting(&progress));
                if let Ok(done) = &result {
                    disk.backend_commit.observe(done.commit_took.as_secs_f64());
                }
                // The worker is gone if the member is stopping; the checkpoint is durable regardless.
                queue.push_and_wake(Task::Checkpointed(result, mark));
            });
        if let Err(error) = spawned {
            let error = backend::Error::Engine {
                step: "start",
                source: error.into(),
            };
            self.checkpointed(Err(error.into()), SnapshotMark::default());
        }
    }

    pub(super) fn checkpointed(
        &mut self,
        result: Result<mvcc::CheckpointDone, mvcc::Error>,
        mark: SnapshotMark,
    ) {
        let link = self.worker.raft.link();
        let error = result.as_ref().err().filter(|_| !self.is_checkpoint_stale);
        self.schedule.ended(error, &link.disk_space);
        if result.as_ref().is_ok_and(|done| done.is_stuck) {
            self.schedule.stop_reclaiming(&link.disk_space);
        }
        if let Some(error) = error.filter(|error| error.is_corruption()) {
            link.damage.report(FoundBy::Checkpoint, error.to_string());
        }
        if self.worker.machine.checkpointed(result) {
            link.damage.withdraw(FoundBy::Checkpoint);
            tracing::info!(index = mark.index, "saved snapshot");
            // The WAL may be truncated only after the archive is durable.
            if let Some(archive) = &self.worker.archive {
                archive.sync();
            }
            self.worker.raft.checkpointed(mark);
        }
    }

    /// Replaces the state with a received snapshot.
    ///
    /// # Panics
    /// If the snapshot cannot be opened: the WAL already continues after it, so there is no way back.
    pub(super) fn install(&mut self, received: &Received) {
        let mut state = self
            .worker
            .snapshots
            .open(received)
            .unwrap_or_else(|error| {
                panic!(
                    "cannot open received snapshot {}: {error}",
                    received.path.display()
                )
            });
        state.store.abridges = true;
        let last = state.applied;
        let mark = Meta::mark(&state);
        let replaced = self.worker.machine.install(state);
        drop(replaced);
        self.is_checkpoint_stale = true;
        let is_repair = self.worker.raft.link().damage.replaced();
        if is_repair {
            self.worker.snapshots.repaired(received);
        } else {
            self.worker.snapshots.installed(received);
        }
        let worker = &self.worker;
        {
            let state = worker.machine.state.read();
            worker.space.set_live(state.store.live_bytes());
            worker
                .revision
                .store(state.store.revision(), Ordering::Release);
            worker.leases.replaced(&state.leases);
            // The snapshot does not say which tokens are still valid.
            let notice = auth::Notice::Enabled(state.auth.is_enabled());
            worker.tokens.notice(notice, Instant::now());
        }
        worker.hub.jumped();
        worker.compacting.send_replace(true);
        self.publish_members();
        self.applied(last);
        worker.raft.checkpointed(mark);
        tracing::info!(index = last.0, term = last.1, "applied snapshot");
        if is_repair {
            worker.metrics.repair.repairs.inc();
            tracing::warn!(
                index = last.0,
                "repaired damaged data with a snapshot from the leader"
            );
        }
        self.complete_reads();
    }
}
