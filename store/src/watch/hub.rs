//! Watch hub: registry of synced watchers, and fan-out of events to those that match.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::task::Waker;

use bytes::Bytes;
use parking_lot::Mutex;
use proto::encoded;
use proto::mvccpb::Event;
use proto::mvccpb::event::EventType;

use super::change::Change;
use super::mailbox::{Changes, Delivery, Mailbox};
use super::ranges::{Range, Ranges};
use super::stream::Spec;
use crate::metrics::Metrics;
use crate::mvcc::{self, Revision};
use crate::state::Shared;

/// A synced watcher.
pub(super) struct Watcher {
    pub(super) serial: u64,
    pub(super) watch_id: i64,
    pub(super) spec: Spec,
    /// The first revision that it receives.
    pub(super) from: i64,
    pub(super) mailbox: Arc<Mailbox>,
}

/// The watchers of one key or range, by their serial numbers.
type Watchers = BTreeMap<u64, Arc<Watcher>>;

/// The events of one revision for each watcher, by its serial number. A revision is delivered whole.
type Gathered = HashMap<u64, (Arc<Watcher>, Vec<Arc<Change>>)>;

/// What is left to do after deliveries.
#[derive(Default)]
struct Posted {
    /// The watchers whose mailbox was full, which are now unsynced.
    late: Vec<Arc<Watcher>>,
    /// The streams to wake. They are woken together, so that those of one connection share a write.
    readers: Vec<Waker>,
}

impl Posted {
    fn post(&mut self, watcher: &Arc<Watcher>, revision: i64, changes: Changes) {
        let delivery = Delivery {
            watch_id: watcher.watch_id,
            revision,
            changes,
        };
        if !watcher.mailbox.deliver(delivery, &mut self.readers) {
            self.late.push(watcher.clone());
        }
    }
}

#[derive(Default)]
struct Inner {
    /// The newest revision whose events have been delivered.
    published: i64,
    next_serial: u64,
    exact: HashMap<Bytes, Watchers>,
    ranges: Ranges<Watchers>,
}

/// Delivers published events to synced watchers.
pub struct Hub {
    state: Shared,
    inner: Mutex<Inner>,
    metrics: Arc<Metrics>,
}

/// The state of a new watcher.
pub(super) enum Joined {
    /// The hub delivers to it.
    Synced(Arc<Watcher>),
    /// It is unsynced, and must first read the history up to this revision.
    Unsynced(i64),
}

impl Hub {
    /// A hub for events after the state's current revision.
    pub fn new(state: Shared, metrics: Arc<Metrics>) -> Self {
        let published = state.read().store.revision();
        let inner = Inner {
            published,
            ..Default::default()
        };
        Self {
            state,
            inner: Mutex::new(inner),
            metrics,
        }
    }

    /// The state that watchers read the history of.
    pub(super) fn state(&self) -> &Shared {
        &self.state
    }

    pub(super) fn metrics(&self) -> &Metrics {
        &self.metrics
    }

    /// The newest revision whose events have been delivered.
    pub fn published(&self) -> i64 {
        self.inner.lock().published
    }

    /// Delivers the events of revisions that have been applied, in order.
    pub fn publish(&self, batch: Vec<(i64, Vec<Event>)>) {
        let mut inner = self.inner.lock();
        let mut posted = Posted::default();
        for (revision, events) in batch {
            debug_assert!(
                revision > inner.published,
                "revisions are published in order"
            );
            inner.published = revision;
            if inner.exact.is_empty() && inner.ranges.is_empty() {
                continue;
            }
            if mvcc::omitted(&events) == 0 {
                inner.deliver(revision, events, &mut posted);
            } else if inner
                .deliver_from_history(&self.state, revision, &mut posted)
                .is_err()
            {
                // The watchers that it concerns meet the error again, and report it.
                inner.lag_all(revision);
            }
            for late in posted.late.drain(..) {
                inner.remove(&late);
            }
        }
        drop(inner);
        posted.readers.into_iter().for_each(Waker::wake);
    }

    /// Notes that a received snapshot replaced the state without publishing its events, so all watchers must catch up
    /// from history.
    pub fn jumped(&self) {
        let revision = self.state.read().store.revision();
        let mut inner = self.inner.lock();
        let from = inner.published + 1;
        inner.published = revision;
        inner.lag_all(from);
    }

    /// Registers a watcher that starts at `from` as synced, if it has missed no event.
    pub(super) fn join(
        &self,
        watch_id: i64,
        spec: &Spec,
        from: i64,
        mailbox: &Arc<Mailbox>,
    ) -> Joined {
        let mut inner = self.inner.lock();
        if from <= inner.published {
            return Joined::Unsynced(inner.published);
        }
        inner.next_serial += 1;
        let watcher = Arc::new(Watcher {
            serial: inner.next_serial,
            watch_id,
            spec: spec.clone(),
            from,
            mailbox: mailbox.clone(),
        });
        inner
            .watchers_of(spec)
            .insert(watcher.serial, watcher.clone());
        Joined::Synced(watcher)
    }

    /// Number of synced watchers.
    #[cfg(test)]
    pub(super) fn watchers_len(&self) -> usize {
        self.inner.lock().watchers().count()
    }

    /// Unregisters a watcher.
    pub(super) fn leave(&self, watcher: &Arc<Watcher>) {
        self.inner.lock().remove(watcher);
    }
}

impl Inner {
    fn watchers(&self) -> impl Iterator<Item = &Arc<Watcher>> {
        let all = self.ranges.items().chain(self.exact.values());
        all.flat_map(Watchers::values)
    }

    fn watchers_of(&mut self, spec: &Spec) -> &mut Watchers {
        match Range::of(&spec.key, &spec.range_end) {
            None => self.exact.entry(spec.key.clone()).or_default(),
            Some(range) => self.ranges.entry(&range),
        }
    }

    fn remove(&mut self, watcher: &Watcher) {
        let spec = &watcher.spec;
        let watchers = self.watchers_of(spec);
        watchers.remove(&watcher.serial);
        if !watchers.is_empty() {
            return;
        }
        match Range::of(&spec.key, &spec.range_end) {
            None => drop(self.exact.remove(&spec.key)),
            Some(range) => self.ranges.remove(&range),
        }
    }

    /// Makes all watchers read the history from this revision on.
    fn lag_all(&mut self, from: i64) {
        for watcher in self.watchers() {
            watcher
                .mailbox
                .lag(watcher.watch_id, from.max(watcher.from));
        }
        (self.exact, self.ranges) = Default::default();
    }

    /// Delivers one revision.
    fn deliver(&self, revision: i64, events: Vec<Event>, posted: &mut Posted) {
        let changes = events.into_iter().map(Change::new).map(Arc::new);
        if changes.len() == 1 {
            let changes: Arc<[_]> = changes.collect();
            self.for_each_matching(revision, changes[0].event(), |watcher| {
                posted.post(watcher, revision, Changes::Shared(changes.clone()));
            });
            return;
        }
        let mut gathered = Gathered::new();
        for change in changes {
            self.for_each_matching(revision, change.event(), |watcher| {
                let (_, own) = gathered
                    .entry(watcher.serial)
                    .or_insert_with(|| (watcher.clone(), Vec::new()));
                own.push(change.clone());
            });
        }
        for (watcher, own) in gathered.into_values() {
            posted.post(&watcher, revision, Changes::Shared(own.into()));
        }
    }

    /// Delivers a revision whose list of events is abridged. No compaction has removed it, since the apply loop runs
    /// those too.
    fn deliver_from_history(
        &self,
        state: &Shared,
        revision: i64,
        posted: &mut Posted,
    ) -> Result<(), mvcc::Error> {
        // Watchers of the same events share one list, which is gathered for the first of them.
        let mut groups = HashMap::<_, Vec<_>>::new();
        for watcher in self.watchers().filter(|it| revision >= it.from) {
            let spec = &watcher.spec;
            let events = (&spec.key, &spec.range_end, spec.no_put, spec.no_delete);
            groups.entry(events).or_default().push(watcher);
        }
        let mut lists: HashMap<u64, Vec<u8>> = groups
            .values()
            .map(|group| (group[0].serial, Vec::new()))
            .collect();
        let mut from = Revision {
            main: revision,
            sub: 0,
        };
        while from.main == revision {
            let (events, next) =
                state
                    .read()
                    .store
                    .events_step(from, revision, &[], &[0], usize::MAX)?;
            from = next;
            for event in &events {
                self.for_each_matching(revision, event, |watcher| {
                    if let Some(list) = lists.get_mut(&watcher.serial) {
                        encoded::Event::pack(event, list);
                    }
                });
            }
        }
        for group in groups.into_values() {
            let list = Bytes::from(lists.remove(&group[0].serial).unwrap_or_default());
            for watcher in group.into_iter().filter(|_| !list.is_empty()) {
                posted.post(watcher, revision, Changes::Packed(list.clone()));
            }
        }
        Ok(())
    }

    fn for_each_matching(
        &self,
        revision: i64,
        event: &Event,
        mut visit: impl FnMut(&Arc<Watcher>),
    ) {
        let Some(key) = event.kv.as_ref().map(|kv| &kv.key) else {
            return;
        };
        let wanted =
            |watcher: &&Arc<Watcher>| revision >= watcher.from && watcher.spec.wants(event);
        let mut visit_all =
            |watchers: &Watchers| watchers.values().filter(wanted).for_each(&mut visit);
        if let Some(watchers) = self.exact.get(key) {
            visit_all(watchers);
        }
        self.ranges.containing(key, &mut visit_all);
    }
}

impl Spec {
    /// Whether the event passes the watcher's filters.
    pub(super) fn wants(&self, event: &Event) -> bool {
        match event.r#type() {
            EventType::Put => !self.no_put,
            EventType::Delete => !self.no_delete,
        }
    }
}
