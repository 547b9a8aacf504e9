//! The simulated WAL thread: all queued jobs become one append and one fsync.

use store::raft::{Event, Gathered, Job, gather};
use store::wal::{self, Batch};

use super::{Failure, Input, Member};
use crate::environment::Environment;
use crate::plant::Plant;
use crate::timeline::{MS, Time};

/// How long to wait before a full disk is tried again; as long as the real thread waits.
const RETRY: Time = 200 * MS;

/// An append in flight.
pub(super) struct Writing {
    gathered: Gathered,
    /// Reported before it was done.
    is_reported: bool,
}

impl Writing {
    pub(super) fn batch(&self) -> &Batch {
        &self.gathered.batch
    }
}

impl Member {
    pub(super) fn persist(&mut self, job: Job, env: &mut Environment) {
        if let Some(running) = &mut self.running {
            running.jobs.push_back(job);
            self.start_write(env);
        }
    }

    /// Checks that a vote stays as it is for the rest of its term, also across restarts.
    pub(super) fn check_vote(&mut self, state: &store::wal::HardState) -> Result<(), Failure> {
        let Some(running) = &mut self.running else {
            return Ok(());
        };
        let (term, vote) = std::mem::replace(&mut running.ballot, (state.term, state.vote));
        if term == state.term && vote != 0 && vote != state.vote {
            let text = format!("it has taken back its vote for {vote:x} in term {term}");
            return Err(Failure::Broken(text));
        }
        Ok(())
    }

    /// Starts the next append unless one is in flight.
    fn start_write(&mut self, env: &mut Environment) {
        let is_leader = self.is_leader();
        let Some(running) = &mut self.running else {
            return;
        };
        if running.writing.is_some() || running.jobs.is_empty() {
            return;
        }
        let mut gathered = gather(&mut running.jobs);
        if env.plant == Some(Plant::VoteNotPersisted)
            && let Some(hard_state) = &mut gathered.batch.hard_state
        {
            hard_state.vote = 0;
        }
        let early = match env.plant {
            Some(Plant::AckBeforeSync) => true,
            Some(Plant::FollowerAnswersBeforeSync) => !is_leader,
            _ => false,
        };
        let number = gathered.number.filter(|_| early);
        running.writing = Some(Writing {
            gathered,
            is_reported: early,
        });
        if let Some(number) = number {
            let positions = Vec::new();
            self.enqueue(Event::Persisted { number, positions }, env);
        }
        let delay = 20 + self.random.with_mean(self.sync);
        self.later(delay, Input::Written, env);
    }

    /// Handles the completion or failure of a write.
    pub(super) fn written(&mut self, env: &mut Environment) -> Result<(), Failure> {
        let Some(running) = &mut self.running else {
            return Ok(());
        };
        let Some(writing) = running.writing.take() else {
            return Ok(());
        };
        let positions = match running.wal.append(&writing.gathered.batch) {
            Ok(positions) => positions,
            Err(wal::Error::NoSpace { .. }) => {
                running.is_full = true;
                running.writing = Some(writing);
                self.later(RETRY, Input::Written, env);
                return Ok(());
            }
            Err(error @ wal::Error::Order { .. }) => {
                return Err(Failure::Broken(error.to_string()));
            }
            Err(_) => return Err(Failure::Disk),
        };
        if let Some(hard_state) = &writing.gathered.batch.hard_state {
            running.durable_commit = hard_state.commit;
        }
        if let Some(before) = writing.gathered.cut_before {
            running.wal.cut(before).map_err(|_| Failure::Disk)?;
        }
        running.is_full = running.wal.space_is_low();
        let entries = writing.gathered.batch.entries.iter();
        let positions = entries.map(|entry| entry.index).zip(positions).collect();
        if let Some(number) = writing.gathered.number
            && !writing.is_reported
        {
            self.enqueue(Event::Persisted { number, positions }, env);
        }
        self.start_write(env);
        Ok(())
    }

    /// Probes for free space, which would go unnoticed without writes.
    pub(super) fn probe_space(&mut self) {
        if let Some(running) = &mut self.running
            && running.is_full
            && running.writing.is_none()
        {
            running.wal.check_space();
            running.is_full = running.wal.space_is_low();
        }
    }
}
