//! The part of the apply loop that may run on a producer's thread.
//!
//! The producers write the WAL and carry log entries, and votes and heartbeat responses wait for the WAL. So they neither
//! wait for the state lock, nor apply a command whose cost grows with the store.

use std::time::Duration;

use super::{COMMANDS_PER_HOLD_MAX, Run, TASKS_PER_TURN_MAX, Task};
use crate::apply::cost;
use crate::raft::Committed;

/// Long enough for short reads to release the state lock.
const LOCK_TIMEOUT: Duration = Duration::from_millis(1);

impl Run {
    /// Runs tasks up to the first that could take long, which is left to the apply thread.
    pub(super) fn run_brief_tasks(&mut self) {
        for _ in 0..TASKS_PER_TURN_MAX {
            if self.deferred.is_some() {
                break;
            }
            match self.worker.tasks.next() {
                None => break,
                Some(Task::Apply(entries)) => self.apply_or_defer(entries),
                Some(Task::Read { index, waiters }) => self.worker.machine.read(index, waiters),
                other => self.deferred = other,
            }
            self.complete_reads();
        }
        if self.deferred.is_some() {
            self.worker.apply_queue.unpark();
        }
    }

    fn apply_or_defer(&mut self, batch: Vec<Committed>) {
        let shared = self.worker.machine.state.clone();
        // The archive's queue can be full, and is not waited for here either.
        if self.worker.archive.is_none()
            && !self.is_halted()
            && batch.len() <= COMMANDS_PER_HOLD_MAX
            && batch.iter().all(|entry| cost::is_bounded(&entry.data))
            && let Some(state) = shared.try_write_for(LOCK_TIMEOUT)
        {
            let started = self.begin_batch(&batch);
            let applied = self.worker.machine.apply_locked(state, batch);
            self.finish_batch(applied, started);
        } else {
            self.deferred = Some(Task::Apply(batch));
        }
    }
}
