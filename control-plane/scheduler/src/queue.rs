//! The scheduling queue: every pending pod, in one of these states:
//!
//! ```text
//!          ┌─────────── a cluster event helps ───────────┐
//!          ▼                                             │
//! new ─▶ ready ─▶ taken (being scheduled) ─▶ waiting (unschedulable) ─▶ backoff ─▶ ready
//!          ▲                    └─▶ removed: it is bound                  │
//!          └── gates are removed ── gated          nothing else is ready ─┘
//! ```
//!
//! Pods are ordered by priority, then by time in the queue. An unschedulable pod waits for a cluster event that may
//! help, and then for its backoff: 1 s after the first failure, doubling up to 10 s. The backoff is cut short when no
//! other pod is ready. The current time is passed in.
//!
//! Source of the rules: Kubernetes, `pkg/scheduler/backend/queue`.

#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::view::Pod;

/// A pod that nothing has helped for so long is tried again, in case something was missed.
const LONGEST_WAIT: Duration = Duration::from_secs(5 * 60);

/// Who has refused a pod; none if something went wrong instead.
pub type Refusers = BTreeSet<&'static str>;

/// How long refused pods pause.
#[derive(Clone, Copy, Debug)]
pub struct Pauses {
    /// After the first refusal: 1 s.
    pub first: Duration,
    /// At most: 10 s.
    pub longest: Duration,
}

impl Default for Pauses {
    fn default() -> Self {
        Self {
            first: Duration::from_secs(1),
            longest: Duration::from_secs(10),
        }
    }
}

/// See the module.
#[derive(Debug, Default)]
pub struct Queue {
    pauses: Pauses,
    entries: HashMap<Arc<str>, Entry>,
    /// Pods that can be served, by importance and time.
    ready: BTreeSet<(Reverse<i32>, Instant, Arc<str>)>,
    /// Pods that pause, by the end of that.
    pausing: BTreeSet<(Instant, Arc<str>)>,
    /// Pods that wait for something to happen, by since when.
    waiting: BTreeSet<(Instant, Arc<str>)>,
}

#[derive(Debug)]
struct Entry {
    pod: Arc<Pod>,
    place: Place,
    since: Instant,
    refusals: u32,
    failures: u32,
    refusers: Refusers,
    /// Whether it is making room for itself: until that is done it is not served.
    is_busy: bool,
    /// Whether something has helped meanwhile.
    is_helped: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Place {
    Ready,
    Pausing(Instant),
    Waiting,
    Gated,
    Taken,
}

impl Queue {
    /// An empty queue.
    #[must_use]
    pub fn new(pauses: Pauses) -> Self {
        Self {
            pauses,
            ..Self::default()
        }
    }

    /// A pod wants a node, or is other than before. Tells how it was.
    pub fn set(&mut self, pod: Arc<Pod>, now: Instant) -> Option<Arc<Pod>> {
        let uid = pod.uid.clone();
        let is_gated = !pod.gates.is_empty();
        let Some(entry) = self.entries.get_mut(&uid) else {
            let entry = Entry {
                pod,
                place: Place::Gated,
                since: now,
                refusals: 0,
                failures: 0,
                refusers: Refusers::new(),
                is_busy: false,
                is_helped: false,
            };
            self.entries.insert(uid.clone(), entry);
            if !is_gated {
                self.put(&uid, Place::Ready);
            }
            return None;
        };
        let place = entry.place;
        // Its place in the order depends on how it was.
        self.lift(&uid);
        let entry = self.entries.get_mut(&uid)?;
        let old = std::mem::replace(&mut entry.pod, pod);
        let next = match place {
            Place::Gated if !is_gated => Place::Ready,
            Place::Ready | Place::Pausing(_) | Place::Waiting if is_gated => Place::Gated,
            place => place,
        };
        self.put(&uid, next);
        Some(old)
    }

    /// A pod wants no node any more. This is how it was.
    pub fn remove(&mut self, uid: &str) -> Option<Arc<Pod>> {
        self.lift(uid);
        self.entries.remove(uid).map(|entry| entry.pod)
    }

    /// A pod by its identity.
    #[must_use]
    pub fn get(&self, uid: &str) -> Option<&Arc<Pod>> {
        self.entries.get(uid).map(|entry| &entry.pod)
    }

    /// Takes the pod whose turn it is.
    pub fn take(&mut self, now: Instant) -> Option<Arc<Pod>> {
        self.advance(now);
        let next = self.ready.first().map(|(_, _, uid)| uid.clone());
        // Nobody else wants to be served: why pause? Only after failures, which may hurt somebody.
        let next = next.or_else(|| {
            let mut pausing = self.pausing.iter().map(|(_, uid)| uid);
            pausing
                .find(|uid| self.entries.get(*uid).is_some_and(|it| it.failures == 0))
                .cloned()
        })?;
        self.put(&next, Place::Taken);
        self.get(&next).cloned()
    }

    /// When [`Queue::take`] may have something that it does not have now.
    #[must_use]
    pub fn next(&self) -> Option<Instant> {
        let paused = self.pausing.first().map(|(until, _)| *until);
        let waited = self.waiting.first().map(|(since, _)| *since + LONGEST_WAIT);
        paused.into_iter().chain(waited).min()
    }

    /// A pod that was taken has been refused.
    pub fn refused(&mut self, uid: &str, by: Refusers, now: Instant) {
        self.lift(uid);
        if let Some(entry) = self.entries.get_mut(uid) {
            entry.refusals += 1;
            entry.failures = 0;
            entry.refusers = by;
            entry.since = now;
            self.put(uid, Place::Waiting);
        }
    }

    /// Something went wrong with a pod that was taken: it comes again after its pause.
    pub fn failed(&mut self, uid: &str, now: Instant) {
        self.lift(uid);
        if let Some(entry) = self.entries.get_mut(uid) {
            entry.failures += 1;
            entry.refusers.clear();
            entry.since = now;
            self.wake(uid, now);
        }
    }

    /// A pod makes room for itself, or has done so.
    pub fn set_busy(&mut self, uid: &str, is_busy: bool, now: Instant) {
        let Some(entry) = self.entries.get_mut(uid) else {
            return;
        };
        entry.is_busy = is_busy;
        if !is_busy && std::mem::take(&mut entry.is_helped) {
            self.wake(uid, now);
        }
    }

    /// Something has happened: pods that it `helps`, by what they are and who has refused them, are tried
    /// again.
    pub fn hear(&mut self, now: Instant, mut helps: impl FnMut(&Pod, &Refusers) -> bool) {
        let waiting = self.waiting.iter().map(|(_, uid)| uid);
        let helped = waiting.filter(|uid| {
            let entry = self.entries.get(*uid);
            entry.is_some_and(|entry| helps(&entry.pod, &entry.refusers))
        });
        let helped: Vec<Arc<str>> = helped.cloned().collect();
        for uid in helped {
            self.wake(&uid, now);
        }
    }

    /// A pod may be served again, after its pause.
    pub fn wake(&mut self, uid: &str, now: Instant) {
        let Some(entry) = self.entries.get_mut(uid) else {
            return;
        };
        if entry.is_busy {
            entry.is_helped = true;
            return;
        }
        let count = entry.failures.max(if entry.failures == 0 {
            entry.refusals
        } else {
            0
        });
        let factor = 1_u32
            .checked_shl(count.saturating_sub(1))
            .unwrap_or(u32::MAX);
        let pause = match count {
            0 => Duration::ZERO,
            _ => self
                .pauses
                .first
                .saturating_mul(factor)
                .min(self.pauses.longest),
        };
        let until = entry.since + pause;
        self.put(
            uid,
            if until > now {
                Place::Pausing(until)
            } else {
                Place::Ready
            },
        );
    }

    /// Moves on those whose time has come.
    fn advance(&mut self, now: Instant) {
        while let Some((until, uid)) = self.pausing.first().cloned()
            && until <= now
        {
            self.put(&uid, Place::Ready);
        }
        while let Some((since, uid)) = self.waiting.first().cloned()
            && since + LONGEST_WAIT <= now
        {
            self.put(&uid, Place::Ready);
        }
    }

    fn lift(&mut self, uid: &str) {
        let Some(entry) = self.entries.get(uid) else {
            return;
        };
        let uid = entry.pod.uid.clone();
        match entry.place {
            Place::Ready => drop(self.ready.remove(&(
                Reverse(entry.pod.priority),
                entry.since,
                uid,
            ))),
            Place::Pausing(until) => drop(self.pausing.remove(&(until, uid))),
            Place::Waiting => drop(self.waiting.remove(&(entry.since, uid))),
            Place::Gated | Place::Taken => {}
        }
    }

    fn put(&mut self, uid: &str, place: Place) {
        self.lift(uid);
        let Some(entry) = self.entries.get_mut(uid) else {
            return;
        };
        entry.place = place;
        let uid = entry.pod.uid.clone();
        match place {
            Place::Ready => drop(self.ready.insert((
                Reverse(entry.pod.priority),
                entry.since,
                uid,
            ))),
            Place::Pausing(until) => drop(self.pausing.insert((until, uid))),
            Place::Waiting => drop(self.waiting.insert((entry.since, uid))),
            Place::Gated | Place::Taken => {}
        }
    }
}
