//! Watchers indexed by a field's value. A pod's event wakes the kubelet of its node, not all kubelets.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::Event;
use crate::cache::Entry;

/// The value that a selector requires of a field, which is given by its position in [`Entry::fields`].
#[derive(Clone, Debug)]
pub(crate) struct FieldValue {
    pub(crate) position: usize,
    pub(crate) value: Box<str>,
}

impl FieldValue {
    /// The position that stands for the object's key.
    pub(super) const KEY: usize = usize::MAX;

    /// Selects the events of one object. Its name would not: every namespace has a `kube-root-ca.crt`.
    pub(crate) fn key(key: impl Into<Box<str>>) -> Self {
        Self {
            position: Self::KEY,
            value: key.into(),
        }
    }

    /// Whether an event may concern an object with this value. One that cannot be decoded may have any.
    pub(super) fn concerns(&self, event: &Event) -> bool {
        let has = |entry: &Entry| {
            value_at(entry, self.position).is_none_or(|found| *found == *self.value)
        };
        has(&event.object) || event.before.as_deref().is_some_and(has)
    }
}

/// The events that one indexed watcher has yet to take.
#[derive(Debug)]
pub(super) struct Route {
    pub(super) field: FieldValue,
    /// In ascending order.
    pub(super) pending: Mutex<VecDeque<Pending>>,
    pub(super) wake: Notify,
}

/// An event that a route has queued.
#[derive(Debug)]
pub(super) struct Pending {
    pub(super) number: u64,
    /// Alive while the ring has it uncompressed. The ring takes this reference as a sign that the event is awaited.
    pub(super) event: Weak<Event>,
}

impl From<u64> for Pending {
    fn from(number: u64) -> Self {
        let event = Weak::new();
        Self { number, event }
    }
}

impl Route {
    /// `oldest` is the number of the oldest event in the ring.
    fn push(&self, event: &Arc<Event>, number: u64, oldest: u64) {
        let mut pending = self.pending.lock();
        // An expired watcher's queue does not grow.
        let is_expired = pending.front().is_some_and(|first| first.number < oldest);
        if !is_expired && pending.back().is_none_or(|last| last.number != number) {
            let event = Arc::downgrade(event);
            pending.push_back(Pending { number, event });
        }
        self.wake.notify_one();
    }
}

/// The routes of one value are keyed by their address, since every node may have one.
type ByValue = HashMap<Box<str>, HashMap<usize, Arc<Route>>>;

/// All indexed watchers of a bucket, by the field's position and value.
#[derive(Debug, Default)]
pub(super) struct Routes(HashMap<usize, ByValue>);

impl Routes {
    pub(super) fn add(&mut self, route: Arc<Route>) {
        let by_value = self.0.entry(route.field.position).or_default();
        let routes = by_value.entry(route.field.value.clone()).or_default();
        routes.insert(Arc::as_ptr(&route).addr(), route);
    }

    pub(super) fn remove(&mut self, route: &Arc<Route>) {
        let FieldValue { position, value } = &route.field;
        if let Some(by_value) = self.0.get_mut(position)
            && let Some(routes) = by_value.get_mut(value)
        {
            routes.remove(&Arc::as_ptr(route).addr());
            if routes.is_empty() {
                by_value.remove(value);
            }
        }
    }

    /// Queues an event for the watchers that it [concerns](FieldValue::concerns).
    pub(super) fn deliver(&self, event: &Arc<Event>, number: u64, oldest: u64) {
        let push = |route: &Arc<Route>| route.push(event, number, oldest);
        for (position, by_value) in &self.0 {
            for entry in std::iter::once(&event.object).chain(&event.before) {
                match value_at(entry, *position) {
                    Some(value) => by_value
                        .get(value)
                        .into_iter()
                        .flat_map(HashMap::values)
                        .for_each(push),
                    None => by_value.values().flat_map(HashMap::values).for_each(push),
                }
            }
        }
    }

    /// Makes all watchers wait for the first event ever, which must have left the ring.
    pub(super) fn expire(&self) {
        for route in self
            .0
            .values()
            .flat_map(HashMap::values)
            .flat_map(HashMap::values)
        {
            route.pending.lock().push_front(0.into());
            route.wake.notify_one();
        }
    }
}

fn value_at(entry: &Entry, position: usize) -> Option<&str> {
    if position == FieldValue::KEY {
        return Some(&entry.key);
    }
    entry.fields.get(position).map(|value| &**value)
}
