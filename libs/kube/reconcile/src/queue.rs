//! The controller work queue: deduplicates keys, never gives one key to two workers, and supports delayed requeues.
//!
//! A key that is added while a worker has it is requeued when the worker is done, so that no change is lost.
//! Source of the rules: client-go, `util/workqueue`.

mod metrics;
mod ready;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap};
use std::convert::Infallible;
use std::fmt::{Debug, Display, Formatter};
use std::future::Future;
use std::hash::Hash;
use std::pin::pin;
use std::time::Duration;

use faults::Unit;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::limiter::{LONGEST, Limiter};
use metrics::Metrics;
use ready::Ready;

/// Longer delays, which come from fields of objects, could overflow an `Instant`. The key is handled early instead.
const MAX_DELAY: Duration = Duration::from_secs(365 * 24 * 60 * 60);

/// What the queue does with a key after a reconcile.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Next {
    /// Success: resets the key's backoff.
    Done,
    /// Failure: requeues the key with backoff.
    Retry,
    /// Requeues the key after this delay, without counting a failure.
    After(Duration),
}

/// A work queue. Its size is bounded by the number of distinct keys.
#[derive(Debug)]
pub struct Queue<K> {
    name: &'static str,
    state: Mutex<State<K>>,
    wake: Notify,
}

#[derive(Debug)]
struct State<K> {
    ready: Ready<K>,
    /// In `ready`, or to be put there when its worker is done; since when.
    dirty: HashMap<K, Instant>,
    /// Held by a worker; since when.
    active: HashMap<K, Instant>,
    /// Delayed keys, by due time and insertion order.
    later: BTreeMap<(Instant, u64), K>,
    due: HashMap<K, (Instant, u64)>,
    order: u64,
    limiter: Limiter<K>,
    metrics: Option<Metrics>,
}

impl<K: Clone + Eq + Hash> Default for Queue<K> {
    fn default() -> Self {
        Self::new(LONGEST)
    }
}

impl<K: Clone + Eq + Hash> Queue<K> {
    /// Creates an empty queue with a maximum backoff of `longest`.
    #[must_use]
    pub fn new(longest: Duration) -> Self {
        Self {
            name: "a queue",
            state: Mutex::new(State {
                ready: Ready::new(),
                dirty: HashMap::new(),
                active: HashMap::new(),
                later: BTreeMap::new(),
                due: HashMap::new(),
                order: 0,
                limiter: Limiter::new(longest, Instant::now()),
                metrics: None,
            }),
            wake: Notify::new(),
        }
    }

    /// Exports the `workqueue_*` metrics of a new queue under this name, which should be that of Kubernetes' queue.
    #[must_use]
    pub fn named(mut self, name: &'static str) -> Self {
        self.name = name;
        self.state.get_mut().metrics = Some(Metrics::new(name));
        self
    }

    /// Enqueues a key.
    pub fn add(&self, key: K) {
        self.state.lock().add(key);
        self.wake.notify_one();
    }

    /// Enqueues a key after a delay; of two pending delays, the earlier applies.
    pub fn add_after(&self, key: K, delay: Duration) {
        if delay.is_zero() {
            return self.add(key);
        }
        self.state
            .lock()
            .add_at(key, Instant::now() + delay.min(MAX_DELAY));
        self.wake.notify_one();
    }

    /// Counts a failure and enqueues the key after its backoff.
    pub fn add_limited(&self, key: K) {
        let now = Instant::now();
        {
            let mut state = self.state.lock();
            let delay = state.limiter.failed(key.clone(), now);
            state.add_at(key, now + delay);
        }
        self.wake.notify_one();
    }

    /// Lets keys that are added from here on overtake the waiting ones, except those that are urgent. A controller calls
    /// this before its initial pass. `is_urgent` must not use the queue.
    pub fn move_to_backlog(&self, is_urgent: impl Fn(&K) -> bool) {
        self.state.lock().ready.move_to_backlog(is_urgent);
    }

    /// Takes the next key, which no other worker gets until [`Queue::done`]. Cancel safe.
    pub async fn take(&self) -> K {
        loop {
            let next = {
                let mut state = self.state.lock();
                let now = Instant::now();
                state.promote(now);
                if let Some(key) = state.ready.pop() {
                    let added = state.dirty.remove(&key).unwrap_or(now);
                    state.active.insert(key.clone(), now);
                    if let Some(metrics) = &mut state.metrics {
                        metrics.taken(added, now);
                    }
                    if !state.ready.is_empty() {
                        self.wake.notify_one();
                    }
                    return key;
                }
                state.later.keys().next().map(|(at, _)| *at)
            };
            match next {
                Some(at) => {
                    tokio::select! {
                        () = self.wake.notified() => {}
                        () = tokio::time::sleep_until(at) => {}
                    }
                }
                None => self.wake.notified().await,
            }
        }
    }

    /// Marks a taken key as processed.
    pub fn done(&self, key: &K, next: Next) {
        {
            let mut state = self.state.lock();
            if let Some(taken) = state.active.remove(key)
                && let Some(metrics) = &state.metrics
            {
                metrics.done(taken);
            }
            if state.dirty.contains_key(key) {
                state.ready.push(key.clone());
            }
            if next != Next::Retry {
                state.limiter.forget(key);
            }
        }
        self.wake.notify_one();
        match next {
            Next::Done => {}
            Next::Retry => self.add_limited(key.clone()),
            Next::After(delay) => self.add_after(key.clone(), delay),
        }
    }

    /// Hands keys to `handle`, up to `workers` at the same time, for as long as the future is polled. A key that
    /// causes a panic is logged and retried with backoff.
    pub async fn run<F, Fut>(&self, workers: usize, handle: F) -> Infallible
    where
        K: Debug,
        F: Fn(K) -> Fut,
        Fut: Future<Output = Next>,
    {
        let (handle, queue) = (&handle, self.name);
        let contained = |key: K| async move {
            let item = Item(queue, key.clone());
            let handling = pin!(async { handle(key).await });
            let next = faults::catch_async(Unit::Reconcile, item, handling).await;
            next.unwrap_or(Next::Retry)
        };
        self.work(workers, contained).await
    }

    /// As [`Queue::run`], but a panic reaches the caller.
    pub async fn work<F, Fut>(&self, workers: usize, handle: F) -> Infallible
    where
        F: Fn(K) -> Fut,
        Fut: Future<Output = Next>,
    {
        let handle = &handle;
        let all = (0..workers.max(1)).map(|_| async move {
            loop {
                let key = self.take().await;
                let next = handle(key.clone()).await;
                self.done(&key, next);
                // A long run of keys that need no request would keep other tasks from the thread.
                tokio::task::coop::consume_budget().await;
            }
        });
        let (never, _, _) = futures::future::select_all(all.map(Box::pin)).await;
        never
    }
}

/// A queue's name and one of its keys, for the log.
struct Item<K>(&'static str, K);

impl<K: Debug> Display for Item<K> {
    fn fmt(&self, out: &mut Formatter<'_>) -> std::fmt::Result {
        write!(out, "{:?} in {}", self.1, self.0)
    }
}

impl<K: Clone + Eq + Hash> State<K> {
    fn add(&mut self, key: K) {
        if self.dirty.contains_key(&key) {
            self.ready.expedite(key);
            return;
        }
        self.dirty.insert(key.clone(), Instant::now());
        if let Some(metrics) = &mut self.metrics {
            metrics.added();
        }
        if !self.active.contains_key(&key) {
            self.ready.push(key);
        }
    }

    fn add_at(&mut self, key: K, at: Instant) {
        if let Some(metrics) = &self.metrics {
            metrics.delayed();
        }
        if let Some(known) = self.due.get(&key) {
            if known.0 <= at {
                return;
            }
            self.later.remove(known);
        }
        self.order += 1;
        self.due.insert(key.clone(), (at, self.order));
        self.later.insert((at, self.order), key);
    }

    fn promote(&mut self, now: Instant) {
        while let Some(entry) = self.later.first_entry() {
            if entry.key().0 > now {
                break;
            }
            let key = entry.remove();
            self.due.remove(&key);
            self.add(key);
        }
    }
}
