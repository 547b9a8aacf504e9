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
use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::view::Pod;

/// An unschedulable pod is retried after this long even without a cluster event, in case one was missed.
const MAX_UNSCHEDULABLE_TIME: Duration = Duration::from_secs(5 * 60);

/// The plugins that rejected a pod; empty after an error.
pub(crate) type UnschedulablePlugins = BTreeSet<&'static str>;

/// The backoff of pods that failed to schedule.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Backoff {
    /// The initial backoff: 1 s.
    pub(crate) first: Duration,
    /// The maximum backoff: 10 s.
    pub(crate) longest: Duration,
}

impl Default for Backoff {
    fn default() -> Self {
        Self {
            first: Duration::from_secs(1),
            longest: Duration::from_secs(10),
        }
    }
}

/// The scheduling queue.
#[derive(Debug, Default)]
pub(crate) struct Queue {
    backoff: Backoff,
    entries: HashMap<Arc<str>, Entry>,
    /// The active queue, ordered by priority and time.
    ready: BTreeSet<(Reverse<i32>, Instant, Arc<str>)>,
    /// Pods in backoff, ordered by its end.
    backing_off: BTreeSet<(Instant, Arc<str>)>,
    /// Unschedulable pods that wait for a cluster event, ordered by since when.
    waiting: BTreeSet<(Instant, Arc<str>)>,
    /// Pods with scheduling gates, or that wait for their ResourceClaims.
    gated: HashSet<Arc<str>>,
}

#[derive(Debug)]
struct Entry {
    pod: Arc<Pod>,
    state: QueueState,
    since: Instant,
    /// How often it has been popped, and when first.
    attempts: Option<(u32, Instant)>,
    rejections: u32,
    failures: u32,
    unschedulable_plugins: UnschedulablePlugins,
    /// Whether its preemption is in flight; until that ends it is not scheduled.
    is_busy: bool,
    /// Whether a helpful cluster event arrived meanwhile.
    is_requeued: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum QueueState {
    Ready,
    BackingOff(Instant),
    Waiting,
    Gated,
    Taken,
}

impl Queue {
    /// Creates an empty queue with the given backoff.
    #[must_use]
    pub(crate) fn new(backoff: Backoff) -> Self {
        Self {
            backoff,
            ..Self::default()
        }
    }

    /// Adds or updates a pending pod. Returns its previous version.
    pub(crate) fn set(&mut self, pod: Arc<Pod>, now: Instant) -> Option<Arc<Pod>> {
        let uid = pod.uid.clone();
        let is_gated = !pod.gates.is_empty();
        let Some(entry) = self.entries.get_mut(&uid) else {
            let entry = Entry {
                pod,
                state: QueueState::Gated,
                since: now,
                attempts: None,
                rejections: 0,
                failures: 0,
                unschedulable_plugins: UnschedulablePlugins::new(),
                is_busy: false,
                is_requeued: false,
            };
            self.entries.insert(uid.clone(), entry);
            self.put(
                &uid,
                if is_gated {
                    QueueState::Gated
                } else {
                    QueueState::Ready
                },
            );
            return None;
        };
        let state = entry.state;
        // Its position in the queue depends on the old version.
        self.unlink(&uid);
        let entry = self.entries.get_mut(&uid)?;
        let old = std::mem::replace(&mut entry.pod, pod);
        let next = match state {
            QueueState::Gated if !is_gated => QueueState::Ready,
            QueueState::Ready | QueueState::BackingOff(_) | QueueState::Waiting if is_gated => {
                QueueState::Gated
            }
            state => state,
        };
        self.put(&uid, next);
        Some(old)
    }

    /// Removes a pod and returns it.
    pub(crate) fn remove(&mut self, uid: &str) -> Option<Arc<Pod>> {
        self.unlink(uid);
        self.entries.remove(uid).map(|entry| entry.pod)
    }

    /// The pod with this UID.
    #[must_use]
    pub(crate) fn get(&self, uid: &str) -> Option<&Arc<Pod>> {
        self.entries.get(uid).map(|entry| &entry.pod)
    }

    /// The numbers of active, backing off, unschedulable and gated pods.
    pub(crate) fn lengths(&self) -> [usize; 4] {
        [
            self.ready.len(),
            self.backing_off.len(),
            self.waiting.len(),
            self.gated.len(),
        ]
    }

    /// Pops the next pod to schedule.
    pub(crate) fn take(&mut self, now: Instant) -> Option<Arc<Pod>> {
        self.advance(now);
        let next = self.ready.first().map(|(_, _, uid)| uid.clone());
        // With an empty active queue the backoff is skipped, except after errors, where it protects the API server.
        let next = next.or_else(|| {
            let mut backing_off = self.backing_off.iter().map(|(_, uid)| uid);
            backing_off
                .find(|uid| self.entries.get(*uid).is_some_and(|it| it.failures == 0))
                .cloned()
        })?;
        self.put(&next, QueueState::Taken);
        let entry = self.entries.get_mut(&next)?;
        entry.attempts.get_or_insert((0, now)).0 += 1;
        Some(entry.pod.clone())
    }

    /// How often a pod has been popped, and when first.
    pub(crate) fn attempts(&self, uid: &str) -> Option<(u32, Instant)> {
        self.entries.get(uid)?.attempts
    }

    /// When [`Queue::take`] may next return a pod without any event.
    #[must_use]
    pub(crate) fn next(&self) -> Option<Instant> {
        let paused = self.backing_off.first().map(|(until, _)| *until);
        let waited = self
            .waiting
            .first()
            .map(|(since, _)| *since + MAX_UNSCHEDULABLE_TIME);
        paused.into_iter().chain(waited).min()
    }

    /// Marks a popped pod as unschedulable.
    pub(crate) fn mark_unschedulable(&mut self, uid: &str, by: UnschedulablePlugins, now: Instant) {
        self.unlink(uid);
        if let Some(entry) = self.entries.get_mut(uid) {
            entry.rejections += 1;
            entry.failures = 0;
            entry.unschedulable_plugins = by;
            entry.since = now;
            self.put(uid, QueueState::Waiting);
        }
    }

    /// Requeues a popped pod with backoff after an error.
    pub(crate) fn failed(&mut self, uid: &str, now: Instant) {
        self.unlink(uid);
        if let Some(entry) = self.entries.get_mut(uid) {
            entry.failures += 1;
            entry.unschedulable_plugins.clear();
            entry.since = now;
            self.wake(uid, now);
        }
    }

    /// Requeues a pod whose victims could not be deleted. Each attempt is also a refusal, which resets `failures`, so
    /// the backoff grows with the refusals.
    pub(crate) fn preemption_failed(&mut self, uid: &str, now: Instant) {
        if let Some(entry) = self.entries.get_mut(uid) {
            entry.failures = entry.failures.max(entry.rejections);
            self.wake(uid, now);
        }
    }

    /// Sets a popped pod aside until it is updated or [`Queue::ungate`] selects it. That does not count as an attempt.
    pub(crate) fn gate(&mut self, uid: &str) {
        if let Some(entry) = self.entries.get_mut(uid) {
            entry.attempts = entry
                .attempts
                .filter(|it| it.0 > 1)
                .map(|(count, first)| (count - 1, first));
        }
        self.put(uid, QueueState::Gated);
    }

    /// Activates the selected pods, unless they have scheduling gates.
    pub(crate) fn ungate(&mut self, is_ready: impl Fn(&Pod) -> bool) {
        let gated = self.gated.iter().filter_map(|uid| self.get(uid));
        let ready = gated.filter(|pod| pod.gates.is_empty() && is_ready(pod));
        let ready: Vec<Arc<str>> = ready.map(|pod| pod.uid.clone()).collect();
        for uid in ready {
            self.put(&uid, QueueState::Ready);
        }
    }

    /// Gives a pod a backoff that neither an event nor an idle queue cuts short.
    pub(crate) fn defer(&mut self, uid: &str, until: Instant) {
        if let Some(entry) = self.entries.get_mut(uid) {
            entry.failures = entry.failures.max(1);
        }
        self.put(uid, QueueState::BackingOff(until));
    }

    /// Marks the start or end of a pod's preemption.
    pub(crate) fn set_busy(&mut self, uid: &str, is_busy: bool, now: Instant) {
        let Some(entry) = self.entries.get_mut(uid) else {
            return;
        };
        entry.is_busy = is_busy;
        if !is_busy && std::mem::take(&mut entry.is_requeued) {
            self.wake(uid, now);
        }
    }

    /// Handles a cluster event: requeues the pods for which `helps`, given the pod and its rejecting plugins, is true.
    pub(crate) fn handle_event(
        &mut self,
        now: Instant,
        mut helps: impl FnMut(&Pod, &UnschedulablePlugins) -> bool,
    ) {
        let waiting = self.waiting.iter().map(|(_, uid)| uid);
        let requeued = waiting.filter(|uid| {
            let entry = self.entries.get(*uid);
            entry.is_some_and(|entry| helps(&entry.pod, &entry.unschedulable_plugins))
        });
        let requeued: Vec<Arc<str>> = requeued.cloned().collect();
        for uid in requeued {
            self.wake(&uid, now);
        }
    }

    /// Makes a pod schedulable again, after its backoff.
    pub(crate) fn wake(&mut self, uid: &str, now: Instant) {
        let Some(entry) = self.entries.get_mut(uid) else {
            return;
        };
        if entry.is_busy {
            entry.is_requeued = true;
            return;
        }
        let count = entry.failures.max(if entry.failures == 0 {
            entry.rejections
        } else {
            0
        });
        let factor = 1_u32
            .checked_shl(count.saturating_sub(1))
            .unwrap_or(u32::MAX);
        let delay = match count {
            0 => Duration::ZERO,
            _ => self
                .backoff
                .first
                .saturating_mul(factor)
                .min(self.backoff.longest),
        };
        let until = entry.since + delay;
        self.put(
            uid,
            if until > now {
                QueueState::BackingOff(until)
            } else {
                QueueState::Ready
            },
        );
    }

    /// Moves the pods whose backoff or timeout has expired.
    fn advance(&mut self, now: Instant) {
        while let Some((until, uid)) = self.backing_off.first().cloned()
            && until <= now
        {
            self.put(&uid, QueueState::Ready);
        }
        while let Some((since, uid)) = self.waiting.first().cloned()
            && since + MAX_UNSCHEDULABLE_TIME <= now
        {
            self.put(&uid, QueueState::Ready);
        }
    }

    fn unlink(&mut self, uid: &str) {
        let Some(entry) = self.entries.get(uid) else {
            return;
        };
        let uid = entry.pod.uid.clone();
        match entry.state {
            QueueState::Ready => drop(self.ready.remove(&(
                Reverse(entry.pod.priority),
                entry.since,
                uid,
            ))),
            QueueState::BackingOff(until) => drop(self.backing_off.remove(&(until, uid))),
            QueueState::Waiting => drop(self.waiting.remove(&(entry.since, uid))),
            QueueState::Gated => drop(self.gated.remove(&uid)),
            QueueState::Taken => {}
        }
    }

    fn put(&mut self, uid: &str, state: QueueState) {
        self.unlink(uid);
        let Some(entry) = self.entries.get_mut(uid) else {
            return;
        };
        entry.state = state;
        let uid = entry.pod.uid.clone();
        match state {
            QueueState::Ready => drop(self.ready.insert((
                Reverse(entry.pod.priority),
                entry.since,
                uid,
            ))),
            QueueState::BackingOff(until) => drop(self.backing_off.insert((until, uid))),
            QueueState::Waiting => drop(self.waiting.insert((entry.since, uid))),
            QueueState::Gated => drop(self.gated.insert(uid)),
            QueueState::Taken => {}
        }
    }
}
