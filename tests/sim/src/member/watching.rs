//! Clients' watches.

use futures::FutureExt;
use store::watch::{Spec, Stream, Update};

use super::{Failure, Input, Member};
use crate::check::Seen;
use crate::environment::Environment;
use crate::plant::Plant;
use crate::timeline::MS;

/// The most catch-up steps per poll.
const STEPS_MAX: usize = 50;

impl Member {
    /// Opens a watch at its client's next revision.
    pub(super) fn watch(&mut self, number: usize, env: &mut Environment) {
        let plant = env.plant;
        let now = env.agenda.now();
        let Some(running) = &mut self.running else {
            return;
        };
        let watch = &mut env.watching[number];
        if watch.member != Some(self.id) {
            return;
        }
        let mut start = watch.next.unwrap_or(0);
        if plant == Some(Plant::WatchGap) && start > 0 && start <= running.hub.published() {
            start += 1;
        }
        let mut stream = Stream::new(running.hub.clone());
        let spec = Spec {
            key: watch.seen.key.clone(),
            range_end: watch.seen.range_end.clone(),
            start_revision: start,
            no_put: watch.seen.no_put,
            no_delete: watch.seen.no_delete,
            prev_kv: watch.seen.prev_kv,
        };
        env.trace(|| format!("watch {number} begins at {start} with {:x}", self.id));
        let watch = &mut env.watching[number];
        match stream.create(0, spec) {
            Ok((_, revision)) => {
                if watch.next.is_none() {
                    watch.next = Some(revision + 1);
                    watch.seen.seen.push((now, Seen::Begun(revision)));
                }
                running.streams.insert(number, stream);
                self.later(MS, Input::Look(number), env);
            }
            Err(error) => env.report_violation(format!("a watch was refused: {error}")),
        }
    }

    /// Schedules a poll of every watch.
    pub(super) fn schedule_watch_polls(&mut self, env: &mut Environment) {
        let Some(running) = &self.running else {
            return;
        };
        let numbers: Vec<usize> = running.streams.keys().copied().collect();
        for number in numbers {
            let watch = &mut env.watching[number];
            if !watch.is_due {
                watch.is_due = true;
                let mean = watch.slowness;
                let delay = self.random.with_mean(mean);
                self.later(delay, Input::Look(number), env);
            }
        }
    }

    /// Cancels the client's watch on this member.
    pub(crate) fn unwatch(&mut self, number: usize) {
        if let Some(running) = &mut self.running {
            running.streams.remove(&number);
        }
    }

    pub(super) fn poll_watch(
        &mut self,
        number: usize,
        env: &mut Environment,
    ) -> Result<(), Failure> {
        env.trace_detail(|| format!("watch {number} is polled on {:x}", self.id));
        let now = env.agenda.now();
        env.watching[number].is_due = false;
        let Some(running) = &mut self.running else {
            return Ok(());
        };
        let Some(stream) = running.streams.get_mut(&number) else {
            return Ok(());
        };
        for _ in 0..STEPS_MAX {
            let update = match stream.try_next().now_or_never() {
                // It yielded during catch-up.
                None => continue,
                Some(Ok(None)) => break,
                Some(Ok(Some(update))) => update,
                Some(Err(_)) if self.has_rotting_disk => {
                    running.streams.remove(&number);
                    env.disconnect_watch(number, self.id);
                    return Ok(());
                }
                Some(Err(error)) => {
                    return Err(Failure::Broken(format!("watch {number}: {error}")));
                }
            };
            env.trace_detail(|| format!("watch {number} receives {update:?}"));
            let watch = &mut env.watching[number];
            match update {
                Update::Events {
                    revision, events, ..
                } => {
                    let events: Vec<_> = events.iter().map(|event| event.decode()).collect();
                    let last = events.iter().filter_map(|e| e.kv.as_ref()).next_back();
                    watch.next = last.map(|kv| kv.mod_revision + 1).or(watch.next);
                    let seen = Seen::Events { revision, events };
                    watch.seen.seen.push((now, seen));
                }
                Update::Compacted {
                    compact_revision, ..
                } => {
                    watch.next = Some(compact_revision);
                    let seen = Seen::Compacted(compact_revision);
                    watch.seen.seen.push((now, seen));
                    running.streams.remove(&number);
                    env.disconnect_watch(number, self.id);
                    return Ok(());
                }
            }
        }
        if self.random.chance(200)
            && let Some(revision) = stream.progress()
        {
            env.trace_detail(|| format!("watch {number} has progressed to {revision}"));
            let watch = &mut env.watching[number];
            watch.next = watch.next.map(|next| next.max(revision + 1));
            watch.seen.seen.push((now, Seen::Progress(revision)));
        }
        Ok(())
    }
}
