//! Watcher hub of the v2 store: registers watches and delivers events to them.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use prost::Message as _;
use tokio::sync::mpsc;

use super::{Event, path};
use crate::receive_budget::{ReceiveBudget, Share};

/// The queue capacity of a watcher. As in etcd, one that falls further behind is dropped.
const WAITING_MAX: usize = 100;
/// The bytes of the large events in all queues. Beyond that, only watchers that keep up stay.
const WAITING_BYTES_MAX: usize = 128 << 20;

/// An event in the queues of its watchers.
struct Queued {
    event: Arc<Event>,
    /// `None` if the budget was exhausted.
    share: Option<Share>,
}

/// The parameters of a watch.
#[derive(Debug, Clone)]
pub(super) struct WatchSpec {
    pub(super) key: String,
    /// Whether descendants are watched too.
    pub(super) recursive: bool,
    /// Whether the watch continues after its first event.
    pub(super) stream: bool,
    /// The first index to report.
    pub(super) since: u64,
}

struct Watcher {
    id: u64,
    spec: WatchSpec,
    events: mpsc::Sender<Arc<Queued>>,
}

impl Watcher {
    /// Sends the event if it matches. A watcher with a full queue is dropped.
    fn notify(
        &self,
        queued: &Arc<Queued>,
        at_its_key: bool,
        is_removed: bool,
    ) -> Option<Retention> {
        let matches = self.spec.recursive || at_its_key || is_removed;
        if !matches || queued.event.index() < self.spec.since {
            return None;
        }
        if queued.share.is_none() && self.events.capacity() < WAITING_MAX {
            return Some(Retention::Remove);
        }
        match self.events.try_send(queued.clone()) {
            Ok(()) if self.spec.stream => Some(Retention::Keep),
            _ => Some(Retention::Remove),
        }
    }
}

#[derive(PartialEq, Eq)]
enum Retention {
    Keep,
    Remove,
}

/// All watchers, by path.
pub(super) struct Watchers {
    by_path: HashMap<String, Vec<Watcher>>,
    ids: u64,
    budget: ReceiveBudget,
}

impl Default for Watchers {
    fn default() -> Self {
        Self {
            by_path: HashMap::new(),
            ids: 0,
            budget: ReceiveBudget::new(WAITING_BYTES_MAX),
        }
    }
}

/// A registered watch, which is cancelled on drop.
pub struct Watching {
    events: mpsc::Receiver<Arc<Queued>>,
    /// The store's index when it began.
    pub began: u64,
    /// Whether the watch continues after its first event.
    pub is_stream: bool,
    registration: Registration,
}

/// A watcher's registration, or the sender that keeps an unregistered one's stream open.
enum Registration {
    Registered {
        watchers: Arc<Mutex<Watchers>>,
        key: String,
        id: u64,
    },
    Unregistered {
        _open: mpsc::Sender<Arc<Queued>>,
    },
}

impl Watching {
    /// A watch that gets one event from the history and, as in etcd, no others.
    pub(super) fn of_past(event: Arc<Event>, began: u64, is_stream: bool) -> Self {
        let (sender, events) = mpsc::channel(1);
        // The channel is new, so it has capacity.
        let _ = sender.try_send(Arc::new(Queued { event, share: None }));
        Self {
            events,
            began,
            is_stream,
            registration: Registration::Unregistered { _open: sender },
        }
    }

    /// A watch for future events.
    pub(super) fn of_future(watchers: &Arc<Mutex<Watchers>>, spec: WatchSpec, began: u64) -> Self {
        let (sender, events) = mpsc::channel(WAITING_MAX);
        let (key, is_stream) = (spec.key.clone(), spec.stream);
        let id = watchers.lock().add(spec, sender);
        let watchers = watchers.clone();
        Self {
            events,
            began,
            is_stream,
            registration: Registration::Registered { watchers, key, id },
        }
    }

    /// Returns the next event; `None` when the watch has ended.
    pub async fn next(&mut self) -> Option<Arc<Event>> {
        Some(self.events.recv().await?.event.clone())
    }
}

impl Drop for Watching {
    fn drop(&mut self) {
        if let Registration::Registered { watchers, key, id } = &self.registration {
            watchers.lock().remove(key, *id);
        }
    }
}

impl Watchers {
    fn add(&mut self, spec: WatchSpec, events: mpsc::Sender<Arc<Queued>>) -> u64 {
        self.ids += 1;
        let id = self.ids;
        let watcher = Watcher {
            id,
            events,
            spec: spec.clone(),
        };
        self.by_path.entry(spec.key).or_default().push(watcher);
        id
    }

    fn remove(&mut self, key: &str, id: u64) {
        if let Some(watchers) = self.by_path.get_mut(key) {
            watchers.retain(|watcher| watcher.id != id);
            if watchers.is_empty() {
                self.by_path.remove(key);
            }
        }
    }

    /// The number of watchers.
    pub(super) fn count(&self) -> usize {
        self.by_path.values().map(Vec::len).sum()
    }

    /// Notifies the watchers of the `removed` paths in order, then those of the event's key and its ancestors.
    pub(super) fn broadcast(&mut self, event: &Arc<Event>, removed: &[String]) {
        if self.by_path.is_empty() {
            return;
        }
        let mut share = self.budget.share();
        let queued = &Arc::new(Queued {
            event: event.clone(),
            share: share.hold(event.encoded_len()).then_some(share),
        });
        for path in removed {
            self.broadcast_at(queued, path, true);
        }
        self.broadcast_at(queued, "/", false);
        for step in path::steps(&event.node.key) {
            self.broadcast_at(queued, step, false);
        }
    }

    fn broadcast_at(&mut self, queued: &Arc<Queued>, at: &str, is_removed: bool) {
        let Some(watchers) = self.by_path.get_mut(at) else {
            return;
        };
        let key = &queued.event.node.key;
        let at_its_key = key == at;
        if at_its_key || !path::is_hidden_from(at, key) {
            watchers.retain(|watcher| {
                watcher.notify(queued, at_its_key, is_removed) != Some(Retention::Remove)
            });
        }
        if watchers.is_empty() {
            self.by_path.remove(at);
        }
    }
}
