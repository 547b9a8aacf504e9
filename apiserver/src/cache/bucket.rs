//! The watch cache of one resource: its current objects and a ring buffer of recent events.

mod block;
mod cursor;
mod index;
mod ring;
mod routes;

use std::collections::VecDeque;
use std::ops::Bound;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rpds::RedBlackTreeMapSync;
use tokio::sync::watch;

use super::{Entry, ObjectShape};
pub use cursor::Cursor;
use index::FieldIndex;
use ring::Ring;
pub(crate) use routes::FieldValue;
use routes::Routes;

/// Objects by `<namespace>/<name>`. A copy shares all that has not changed since.
type Objects = RedBlackTreeMapSync<Box<str>, Arc<Entry>>;

/// Events this young are kept, for watches that resume (upstream's `eventFreshDuration`).
const KEPT_FOR: Duration = Duration::from_secs(75);
/// The minimum and maximum number of events kept, whatever their age.
const KEPT_MIN: usize = 100;
const KEPT_MAX: usize = 100_000;
/// The maximum bytes of objects in the ring, before compression. The newest event is always kept.
const KEPT_BYTES: usize = 64 * 1024 * 1024;

/// The most snapshots that are kept for the next pages of lists, and how long after their last use.
const PAGED_MAX: usize = 8;
const PAGED_FOR: Duration = Duration::from_secs(30);

/// A batch taken from the ring ends with the event that brings it to this many bytes.
pub const TAKEN_BYTES: usize = 256 * 1024;

/// The cached objects and recent events of one resource.
#[derive(Debug, Default)]
pub struct Bucket {
    state: Mutex<State>,
    /// Publishes the total number of events, to wake watchers.
    count: watch::Sender<u64>,
}

#[derive(Debug, Default)]
struct State {
    objects: Objects,
    ring: Ring,
    /// The revision of the last event that left the ring, or that the first list was of: a watch cannot
    /// begin before it.
    floor: i64,
    /// The revision of the last event.
    last: i64,
    routes: Routes,
    /// Built by the first list that needs it.
    index: Option<FieldIndex>,
    /// The snapshots of paginated lists with the time of their last use, oldest first.
    paged: VecDeque<(Snapshot, Instant)>,
}

/// What happened to an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventKind {
    /// The object was created.
    Added,
    /// The object was modified.
    Modified,
    /// The object was deleted.
    Deleted,
}

/// An event of one object.
#[derive(Debug)]
pub struct Event {
    /// The event type.
    pub kind: EventKind,
    /// The revision of the event.
    pub revision: i64,
    /// The object after it; of a deletion its last state with the revision of the deletion.
    pub object: Arc<Entry>,
    /// The object before it.
    pub before: Option<Arc<Entry>>,
    /// When it was taken in.
    at: Instant,
}

/// The state of a bucket at one revision.
#[derive(Clone, Debug)]
pub struct Snapshot {
    objects: Objects,
    /// The revision of this state.
    pub revision: i64,
    /// The number of the first event that is not in it.
    next: u64,
    /// Nothing has changed since this revision, or one before it.
    since: i64,
}

/// The requested events have left the ring buffer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("too old resource version: {asked} ({oldest})")]
pub struct Expired {
    /// The requested revision.
    pub asked: i64,
    /// The oldest revision that can still be watched from.
    pub oldest: i64,
}

impl Event {
    /// Returns the same event with its objects in another form.
    pub(crate) fn with_objects(&self, object: Arc<Entry>, before: Option<Arc<Entry>>) -> Self {
        Self {
            object,
            before,
            ..*self
        }
    }

    fn memory(&self) -> usize {
        self.object.memory() + self.before.as_ref().map_or(0, |before| before.memory())
    }

    /// Returns the previous object with the event's revision, which a watcher receives when the object stops matching
    /// its selector.
    #[must_use]
    pub fn before_as_of(&self) -> Option<Arc<Entry>> {
        let before = self.before.as_ref()?;
        Some(Arc::new(before.as_of(self.revision)))
    }
}

impl Bucket {
    /// Creates an empty bucket as of a list at this revision. No watch can start before it.
    pub(super) fn since(floor: i64) -> Self {
        Self {
            state: Mutex::new(State {
                floor,
                ..State::default()
            }),
            ..Self::default()
        }
    }

    /// Returns the current objects. `taken_in` is the cache's revision, read before this call.
    pub(super) fn snapshot(&self, taken_in: i64) -> Snapshot {
        let state = self.state.lock();
        state.snapshot(state.objects.clone(), taken_in)
    }

    /// As [`Bucket::snapshot`], with only the objects that may have a field's value. A bucket indexes one field.
    pub(super) fn snapshot_where(&self, taken_in: i64, field: &FieldValue) -> Snapshot {
        let state = &mut *self.state.lock();
        state.index.take_if(|it| it.position != field.position);
        let build = || FieldIndex::new(field.position, state.objects.values().map(|it| &**it));
        let keys = state.index.get_or_insert_with(build).keys(&field.value);
        let entries = keys.filter_map(|key| state.objects.get(key));
        let objects = entries.map(|it| (it.key.clone(), it.clone())).collect();
        state.snapshot(objects, taken_in)
    }

    /// Keeps a whole snapshot for a while, so that the next page of its list does not have to be read from the store.
    pub(crate) fn keep_for_paging(&self, snapshot: Snapshot) {
        let paged = &mut self.state.lock().paged;
        paged.retain(|(other, _)| other.revision != snapshot.revision);
        if paged.len() == PAGED_MAX {
            paged.pop_front();
        }
        paged.push_back((snapshot, Instant::now()));
    }

    /// Returns the snapshot that was kept for this revision.
    pub(crate) fn kept_for_paging(&self, revision: i64) -> Option<Snapshot> {
        let state = self.state.lock();
        let mut kept = state.paged.iter().map(|(snapshot, _)| snapshot);
        kept.find(|it| it.revision == revision).cloned()
    }

    /// Replaces the contents with the result of a relist. Changed objects become events at their own revisions, and
    /// missing ones become deletions at the list's. Objects created and deleted between the two lists are unknown, so
    /// no watch can start before this one.
    pub(super) fn replace(&self, objects: Vec<Entry>, revision: i64) {
        let mut state = self.state.lock();
        let is_first = state.floor == 0 && state.objects.is_empty();
        state.floor = revision;
        state.index = None;
        if is_first {
            for entry in objects {
                state.objects.insert_mut(entry.key.clone(), Arc::new(entry));
            }
            return;
        }
        let mut old = state.objects.clone();
        let mut changed = Vec::new();
        for entry in objects {
            let known = old.get(&entry.key).map(|known| known.revision);
            old.remove_mut(&entry.key);
            if known != Some(entry.revision) {
                changed.push(entry);
            }
        }
        changed.sort_by_key(|entry| entry.revision);
        for entry in changed {
            state.put(entry);
        }
        for (key, _) in &old {
            state.remove(key, revision);
        }
        drop(state);
        self.notify_watchers();
    }

    /// Whether a list can follow from the state that the bucket had at revision `known`: each object that differs
    /// was written after it. Otherwise the store has another history.
    pub(super) fn is_continued_by(&self, objects: &[Entry], known: i64) -> bool {
        let state = self.state.lock();
        objects.iter().all(|entry| {
            let cached = state.objects.get(&entry.key);
            // Other encryption keys can make the same revision readable or unreadable, without an event.
            let is_same = |cached: &Arc<Entry>| {
                cached.revision == entry.revision && cached.bare.is_ok() == entry.bare.is_ok()
            };
            entry.revision > known || cached.is_some_and(is_same)
        })
    }

    /// Replaces the contents with a list from a store that has another history. No events lead there, so all cursors
    /// expire.
    pub(super) fn reset(&self, objects: Vec<Entry>, revision: i64) {
        let objects = objects.into_iter();
        let objects = objects.map(|entry| (entry.key.clone(), Arc::new(entry)));
        let objects = objects.collect();
        let mut state = self.state.lock();
        state.routes.expire();
        *state = State {
            objects,
            ring: Ring::starting_at(state.ring.end() + 1),
            floor: revision,
            ..State::default()
        };
        drop(state);
        self.notify_watchers();
    }

    /// Rebuilds the cached objects for a new shape. This emits no event, because nothing was written.
    pub(super) fn remake(&self, shape: &ObjectShape) {
        let mut state = self.state.lock();
        state.index = None;
        state.paged.clear();
        let remade = state.objects.values().map(|entry| entry.remade(shape));
        let remade: Vec<Entry> = remade.collect();
        for entry in remade {
            state.objects.insert_mut(entry.key.clone(), Arc::new(entry));
        }
    }

    /// Applies a write.
    pub(super) fn put(&self, entry: Entry) {
        self.state.lock().put(entry);
        self.notify_watchers();
    }

    /// Applies a deletion.
    pub(super) fn remove(&self, key: &str, revision: i64) {
        self.state.lock().remove(key, revision);
        self.notify_watchers();
    }

    /// The memory that the recent events hold.
    pub(super) fn history_memory(&self) -> usize {
        self.state.lock().ring.memory()
    }

    /// Drops the oldest events until the rest hold at most this much memory, or only the newest is left.
    pub(super) fn shrink_history(&self, memory: usize) {
        let state = &mut *self.state.lock();
        while let Some(oldest) = state.ring.oldest()
            && state.ring.len() > 1
            && state.ring.memory() > memory
        {
            state.floor = state.floor.max(oldest.revision);
            state.ring.pop();
        }
    }

    fn notify_watchers(&self) {
        self.count.send_replace(self.event_count());
    }

    /// The [position](Cursor::position) of a cursor that has taken all events so far.
    pub(crate) fn event_count(&self) -> u64 {
        self.state.lock().ring.end()
    }

    /// Returns the object with this key.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<Arc<Entry>> {
        self.state.lock().objects.get(key).cloned()
    }

    /// How many objects there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.state.lock().objects.size()
    }

    /// Whether there is none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns a cursor over the events after a revision.
    ///
    /// # Errors
    /// Those events have left the ring buffer.
    pub fn follow(self: &Arc<Self>, revision: i64) -> Result<Cursor, Expired> {
        let state = self.state.lock();
        if revision < state.floor {
            return Err(Expired {
                asked: revision,
                oldest: state.floor,
            });
        }
        let next = state.ring.after(revision);
        Ok(Cursor::new(self, next, revision, revision))
    }

    /// Returns a cursor over the events after a snapshot of this bucket.
    #[must_use]
    pub fn follow_on(self: &Arc<Self>, snapshot: &Snapshot) -> Cursor {
        Cursor::new(self, snapshot.next, snapshot.revision, 0)
    }
}

impl State {
    fn snapshot(&self, objects: Objects, taken_in: i64) -> Snapshot {
        Snapshot {
            objects,
            revision: taken_in.max(self.last),
            next: self.ring.end(),
            since: self.last.max(self.floor),
        }
    }

    fn put(&mut self, entry: Entry) {
        let entry = Arc::new(entry);
        let before = self.objects.get(&entry.key).cloned();
        self.objects.insert_mut(entry.key.clone(), entry.clone());
        let kind = match before {
            Some(_) => EventKind::Modified,
            None => EventKind::Added,
        };
        self.push(kind, entry.revision, entry, before);
    }

    fn remove(&mut self, key: &str, revision: i64) {
        let Some(before) = self.objects.get(key).cloned() else {
            return;
        };
        self.objects.remove_mut(key);
        // Watchers see the last state with the revision of the deletion.
        let last = before.as_of(revision);
        self.push(EventKind::Deleted, revision, Arc::new(last), Some(before));
    }

    fn push(
        &mut self,
        kind: EventKind,
        revision: i64,
        object: Arc<Entry>,
        before: Option<Arc<Entry>>,
    ) {
        let at = Instant::now();
        self.last = revision;
        if let Some(index) = &mut self.index {
            let current = (kind != EventKind::Deleted).then_some(&*object);
            index.update(before.as_deref(), current);
        }
        self.paged.retain(|(_, used)| at - *used < PAGED_FOR);
        let event = Arc::new(Event {
            kind,
            revision,
            object,
            before,
            at,
        });
        let ring = &mut self.ring;
        self.routes.deliver(&event, ring.end(), ring.first());
        ring.push(event, |entry| {
            let current = self.objects.get(&entry.key);
            current.is_some_and(|current| Arc::ptr_eq(current, entry))
        });
        while let Some(oldest) = ring.oldest() {
            let is_old = at.duration_since(oldest.at) > KEPT_FOR && ring.len() > KEPT_MIN;
            let is_large = ring.bytes() > KEPT_BYTES && ring.len() > 1;
            if !is_old && !is_large && ring.len() <= KEPT_MAX {
                break;
            }
            self.floor = self.floor.max(oldest.revision);
            ring.pop();
        }
    }
}

impl Snapshot {
    /// Whether no object has changed between two snapshots of a bucket.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        self.objects.ptr_eq(&other.objects)
    }

    /// Returns this snapshot as of an earlier revision, or `None` if the objects may have differed then.
    #[must_use]
    pub fn as_of(mut self, revision: i64) -> Option<Self> {
        let is_same = self.since <= revision && revision <= self.revision;
        self.revision = revision;
        is_same.then_some(self)
    }

    /// How many objects there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.objects.size()
    }

    /// Whether there is none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.objects.is_empty()
    }

    /// Returns the object with this key.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&Arc<Entry>> {
        self.objects.get(key)
    }

    /// The objects whose keys begin with `prefix`, from `start` on, by ascending key.
    pub fn from<'a>(
        &'a self,
        prefix: &'a str,
        start: &'a str,
    ) -> impl Iterator<Item = &'a Arc<Entry>> {
        let first = if start > prefix { start } else { prefix };
        self.objects
            .range::<str, _>((Bound::Included(first), Bound::Unbounded))
            .take_while(move |(key, _)| key.starts_with(prefix))
            .map(|(_, entry)| entry)
    }
}

#[cfg(test)]
mod tests;
