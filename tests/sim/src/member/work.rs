//! The simulated apply thread: entries, reads, checkpoints, compaction.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use prost::Message;
use store::apply::machine::Compaction;
use store::apply::{Effect, META_KEY, Meta};
use store::backend::{Backend, Batch, MemoryBackend};
use store::command::Command;
use store::mvcc::{Import, Options, Store};
use store::raft::{Committed, Event, Kind, Received};
use store::{read, wal};
use tokio::sync::oneshot;

use super::{Checkpoint, Failure, Input, Member, Running};
use crate::environment::{Environment, Scheduled};
use crate::history::Rejection;
use crate::log::Applied;
use crate::plant::Plant;
use crate::timeline::MS;

/// Bytes of a chunk of a checkpoint: small, so that there are several.
pub(super) const CHUNK_BYTES: usize = 2048;
/// Bytes of values that stay in memory: few, so that most are read back.
pub(super) const INLINE_BYTES_MAX: usize = 4096;

/// A task for the apply thread.
pub(super) enum Task {
    Apply(VecDeque<Committed>),
    Read {
        index: u64,
        waiters: Vec<read::Waiter>,
    },
    Install(Received),
}

impl Member {
    pub(super) fn submit(&mut self, task: Task, env: &mut Environment) {
        let Some(running) = &mut self.running else {
            return;
        };
        running.tasks.push_back(task);
        if !running.is_working {
            running.is_working = true;
            let delay = self.random.with_mean(60);
            self.later(delay, Input::Work, env);
        }
    }

    pub(super) fn work(&mut self, env: &mut Environment) -> Result<(), Failure> {
        let Some(running) = &mut self.running else {
            return Ok(());
        };
        running.is_working = false;
        match running.tasks.pop_front() {
            None => {}
            Some(Task::Apply(mut entries)) => {
                let take = (1 + self.random.below(6) as usize).min(entries.len());
                let batch: Vec<Committed> = entries.drain(..take).collect();
                if !entries.is_empty() {
                    running.tasks.push_front(Task::Apply(entries));
                }
                self.apply(batch, env)?;
            }
            Some(Task::Read { index, waiters }) => {
                let index = match env.plant {
                    Some(Plant::ReadBeforeApplied) => 0,
                    _ => index,
                };
                running.machine.read(index, waiters);
            }
            Some(Task::Install(received)) => self.install(received, env)?,
        }
        self.after_work(env)
    }

    fn after_work(&mut self, env: &mut Environment) -> Result<(), Failure> {
        let Some(running) = &mut self.running else {
            return Ok(());
        };
        for waiter in running.machine.readable(running.applied.0) {
            // The waiter may have timed out.
            let _ = waiter.send(Ok(()));
        }
        if running.checkpoint.is_none()
            && !running.is_halted()
            && let Some((job, mark)) = running.machine.begin_checkpoint()
        {
            running.checkpoint = Some((job, mark.clone()));
            let delay = MS + self.random.with_mean(40 * MS);
            self.later(delay, Input::Checkpoint, env);
            if self.has(Plant::CutBeforeCheckpoint, env) {
                self.enqueue(Event::Checkpointed(mark), env);
            }
        }
        self.compact();
        let Some(running) = &mut self.running else {
            return Ok(());
        };
        if !running.tasks.is_empty() && !running.is_working {
            running.is_working = true;
            let delay = 20 + self.random.with_mean(60);
            self.later(delay, Input::Work, env);
        }
        Ok(())
    }

    fn compact(&mut self) {
        let Some(running) = &mut self.running else {
            return;
        };
        if !running.machine.is_compacting() || self.random.chance(500) {
            return;
        }
        while let Some(job) = running.machine.begin_hash() {
            let hash = job.run().ok();
            running.machine.hashed(hash);
        }
        if running.machine.compact() == Compaction::Idle {
            // It waits for a checkpoint.
        }
    }

    fn apply(&mut self, batch: Vec<Committed>, env: &mut Environment) -> Result<(), Failure> {
        let id = self.id;
        let now = env.agenda.now();
        for mut entry in batch {
            let Some(running) = &mut self.running else {
                return Ok(());
            };
            if running.is_halted() {
                break;
            }
            if env.plant == Some(Plant::AppliedBeforeCommit) && entry.index != running.applied.0 + 1
            {
                continue;
            }
            if env.plant == Some(Plant::OldLeaderExpires) {
                unfence(&mut entry);
            }
            let (index, term, data) = (entry.index, entry.term, entry.data.clone());
            let original_waiter = entry.waiter.take();
            let (sender, mut receiver) = oneshot::channel();
            entry.waiter = Some(sender);
            let twice = env.plant == Some(Plant::DoubleApply)
                && store::command::request_id(&data) % 64 == 7
                && !data.is_empty();
            let mut applied = running.machine.apply(vec![entry]);
            match running.machine.halted() {
                Some(_) if self.has_rotting_disk => break,
                Some(halted) => return Err(Failure::Broken(halted.to_string())),
                None => {}
            }
            if twice {
                apply_again(&running.state, (index, term), &data, &mut applied.effects);
            }
            let outcome = applied.answers.pop();
            let mut events = Vec::new();
            let mut published = Vec::new();
            for effect in applied.effects {
                match effect {
                    Effect::Events(revision, batch) => {
                        events.extend(batch.iter().cloned());
                        published.push((revision, batch));
                    }
                    Effect::LeaseGranted(lease, ttl) => {
                        running.deadlines.insert(lease, ttl, ttl, now / MS);
                    }
                    Effect::LeaseGone(lease) => running.deadlines.remove(lease),
                    _ => {}
                }
            }
            let seen = outcome.as_ref().map(|(_, outcome)| match outcome {
                Ok(reply) => Ok(reply.clone()),
                Err(error) => Err(Rejection::from(error)),
            });
            let revision = running.state.read().store.revision();
            let record = Applied {
                index,
                term,
                data,
                outcome: seen,
                events,
                revision,
            };
            env.log
                .record(id, record, now)
                .map_err(|error| Failure::Broken(error.to_string()))?;
            if !published.is_empty() {
                running.hub.publish(published);
            }
            running.applied = applied.last;
            running.inbox.append(&mut running.withheld);
            for (index, conf) in applied.changed {
                running.changed_at = index;
                let is_late = env.plant == Some(Plant::ChangeLate);
                let to = match is_late {
                    true => &mut running.withheld,
                    false => &mut running.inbox,
                };
                to.push(Event::Changed { index, conf });
            }
            drop(receiver.try_recv());
            if let (Some(waiter), Some((_, outcome))) = (original_waiter, outcome) {
                let _ = waiter.send(Ok(outcome));
            }
            self.enqueue(Event::Applied(index), env);
            self.compare_state(index, env)?;
        }
        self.schedule_watch_polls(env);
        Ok(())
    }

    /// Now and then the whole state is compared with that of others at the same index.
    fn compare_state(&mut self, index: u64, env: &mut Environment) -> Result<(), Failure> {
        if index.is_multiple_of(16) {
            self.digest_state(env)?;
        }
        Ok(())
    }

    /// Compares the whole state with that of others at the same index.
    pub(crate) fn digest_state(&mut self, env: &mut Environment) -> Result<(), Failure> {
        let Some(running) = &self.running else {
            return Ok(());
        };
        if self.has_rotting_disk && running.is_damaged() {
            return Ok(());
        }
        let state = running.state.read();
        let hash = state
            .store
            .hash_kv(0)
            .map_err(|error| Failure::Broken(error.to_string()))?;
        let digest = format!("{hash:?}, {:?}", Meta::of(&state));
        env.log
            .state(self.id, state.applied.0, digest)
            .map_err(|error| Failure::Broken(error.to_string()))
    }

    /// Completes a checkpoint.
    pub(super) fn checkpoint(&mut self, env: &mut Environment) {
        let Some(running) = &mut self.running else {
            return;
        };
        let Some((job, mark)) = running.checkpoint.take() else {
            return;
        };
        let result = job.run();
        let counts = running.machine.checkpointed(result);
        if counts {
            if self.has(Plant::AppliedIndexNotAtomic, env) {
                self.tear_meta(&mark);
            }
            self.enqueue(Event::Checkpointed(mark), env);
        }
    }

    /// Writes the checkpoint's applied index separately from its data.
    fn tear_meta(&self, mark: &store::wal::SnapshotMark) {
        let Some(Running {
            current: backend, ..
        }) = &self.running
        else {
            return;
        };
        if let Ok(Some(bytes)) = backend.get(META_KEY)
            && let Ok(mut meta) = Meta::decode(bytes)
        {
            meta.applied_index = mark.index - 1;
            let mut batch = Batch::default();
            batch.put(META_KEY, meta.encode_to_vec());
            let _ = backend.write(batch).and_then(|()| backend.flush());
        }
    }

    /// Sends all state to a member that has fallen behind too far.
    pub(super) fn send_snapshot(&mut self, to: u64, message: Bytes, env: &mut Environment) {
        let delay = 2 * MS + self.random.with_mean(80 * MS);
        let lost = self.random.chance(100) || env.network.is_cut(self.id, to);
        let view = match lost {
            true => None,
            false => self.view(message, env),
        };
        let ok = view.is_some();
        env.trace(|| format!("{:x} sends {to:x} a snapshot, arrives: {ok}", self.id));
        if let Some(received) = view {
            let what =
                Scheduled::Member(to, super::ANY_INCARNATION, Input::SnapshotArrived(received));
            env.agenda.after(delay, what);
        }
        self.later(delay + MS, Input::SnapshotSent(to, ok), env);
    }

    /// A copy of the whole state, as another member would receive it.
    fn view(&mut self, message: Bytes, env: &mut Environment) -> Option<Received> {
        let running = self.running.as_mut()?;
        let mut state = running.state.write();
        let mut meta = Meta::of(&state);
        let mut conf = state.conf.clone();
        let export = state.store.begin_export()?;
        let (revision, compacted) = (export.revision(), export.compact_revision());
        let backend = Arc::new(MemoryBackend::new());
        let mut import = Import::new(&*backend, CHUNK_BYTES);
        export
            .run(|rev, tombstone, kv| import.push(rev, tombstone, &kv))
            .ok()?;
        if env.plant == Some(Plant::SnapshotWithoutMembership) {
            meta.members.clear();
            meta.voters.clear();
            meta.learners.clear();
            conf = Default::default();
        }
        let extra = vec![(META_KEY.into(), Bytes::from(meta.encode_to_vec()))];
        import.finish(revision, compacted, extra).ok()?;
        drop(state);
        let serial = self.random.draw();
        let path = self.incoming(meta.applied_index, serial);
        env.snapshots.insert(path.clone(), backend);
        Some(Received {
            message,
            index: meta.applied_index,
            term: meta.applied_term,
            conf,
            path,
        })
    }

    /// Handles a complete snapshot, which is durable before Raft sees it.
    pub(super) fn arrived(&mut self, received: Received, env: &mut Environment) {
        if let Some(backend) = env.snapshots.get(&received.path) {
            self.backends.push(Checkpoint {
                index: received.index,
                backend: backend.clone(),
            });
        }
        self.enqueue(Event::Install(received), env);
    }

    /// Discards a snapshot that Raft rejected.
    pub(super) fn reject_snapshot(&mut self, received: &Received, env: &Environment) {
        if let Some(backend) = env.snapshots.get(&received.path) {
            self.discard(backend);
        }
    }

    fn discard(&mut self, backend: &Arc<MemoryBackend>) {
        self.backends.retain(|c| !Arc::ptr_eq(&c.backend, backend));
    }

    /// Replaces the state with a received snapshot.
    fn install(&mut self, received: Received, env: &mut Environment) -> Result<(), Failure> {
        let broken = |text: String| Failure::Broken(format!("a snapshot cannot be used: {text}"));
        let Some(running) = &mut self.running else {
            return Ok(());
        };
        let backend = env
            .snapshots
            .get(&received.path)
            .cloned()
            .ok_or_else(|| broken("it is missing".into()))?;
        let bytes = backend
            .get(META_KEY)
            .ok()
            .flatten()
            .ok_or_else(|| broken("no meta".into()))?;
        let meta = Meta::decode(bytes).map_err(|e| broken(e.to_string()))?;
        let options = Options {
            inline_bytes_max: INLINE_BYTES_MAX,
            chunk_bytes: CHUNK_BYTES,
            values: Some(Arc::new(running.wal.reader())),
        };
        let store = Store::open(backend.clone(), options).map_err(|e| broken(e.to_string()))?;
        let state = meta.restore(store).map_err(|e| broken(e.to_string()))?;
        running.applied = state.applied;
        running.changed_at = 0;
        let now = env.agenda.now() / MS;
        running.deadlines = Default::default();
        running.deadlines.take_over(&state.leases, now);
        running.led_in = 0;
        running.checkpoint = None;
        running.damage = Default::default();
        drop(running.machine.install(state));
        running.hub.jumped();
        let replaced = std::mem::replace(&mut running.current, backend);
        self.discard(&replaced);
        env.trace(|| format!("{:x} is at {} by a snapshot", self.id, received.index));
        self.enqueue(Event::Applied(received.index), env);
        self.schedule_watch_polls(env);
        self.digest_state(env)
    }
}

/// Entries that have been written, as if they were committed.
pub(super) fn uncommitted(entries: &[wal::Entry]) -> VecDeque<Committed> {
    let commands = entries.iter().take_while(|entry| entry.kind == 0);
    let committed = commands.map(|entry| Committed {
        index: entry.index,
        term: entry.term,
        kind: Kind::Command,
        data: entry.data.clone(),
        position: None,
        waiter: None,
    });
    committed.collect()
}

/// Removes the term fence from a lease expiry.
fn unfence(entry: &mut Committed) {
    if entry.data.is_empty() {
        return;
    }
    if let Ok((id, Command::LeaseExpire(mut expire))) = Command::decode(&entry.data) {
        expire.term = entry.term;
        entry.data = Command::LeaseExpire(expire).encode(id);
        entry.position = None;
    }
}

/// Applies a command a second time.
fn apply_again(
    state: &store::apply::Shared,
    (index, term): (u64, u64),
    data: &Bytes,
    effects: &mut store::apply::Effects,
) {
    if let Ok((_, command)) = Command::decode(data) {
        let context = store::apply::EntryContext {
            index,
            term,
            entry: data,
            position: None,
            caller: &store::auth::Caller::default(),
        };
        let _ = store::apply::apply(&mut state.write(), context, command, effects);
    }
}
