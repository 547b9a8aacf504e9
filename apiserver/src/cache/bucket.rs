//! The watch cache of one resource: its current objects and a ring buffer of recent events.

mod ahead;
mod block;
mod cursor;
mod digests;
mod event;
mod index;
mod key_watch;
mod reader;
mod ring;
mod routes;
mod runs;
mod shared_frames;
mod snapshot;
mod unpacked;

use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::watch;

use super::object::Recent;
use super::{Entry, Object, ObjectShape};
pub use cursor::Cursor;
pub(crate) use event::{Event, EventKind};
use index::FieldIndex;
use ring::Ring;
pub(crate) use routes::FieldValue;
use routes::Routes;
pub(crate) use runs::{Run, Runs};
use shared_frames::SharedFrames;
use snapshot::Objects;
pub(crate) use snapshot::Snapshot;
pub(crate) use snapshot::has_prefix;
use unpacked::Unpacked;

/// Events this young are kept, for watches that resume (Kubernetes' `eventFreshDuration`).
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
pub(crate) const MAX_BATCH_BYTES: usize = 256 * 1024;

/// The cached objects and recent events of one resource.
#[derive(Debug, Default)]
pub struct Bucket {
    state: Mutex<State>,
    /// Publishes the total number of events, to wake watchers.
    count: watch::Sender<u64>,
    unpacked: Unpacked,
    pub(super) backfill: super::backfill::Slot,
    pub(crate) digests: digests::Digests,
}

#[derive(Debug, Default)]
struct State {
    objects: Objects,
    ahead: ahead::Ahead,
    ring: Ring,
    /// The revision of the last event that left the ring, or of the last list: a watch cannot
    /// begin before it.
    floor: i64,
    /// The revision of the last event.
    last: i64,
    /// See [`Bucket::epoch`]. Chosen on first use.
    epoch: Option<u64>,
    routes: Routes,
    /// Built by the first list that needs it.
    index: Option<FieldIndex>,
    /// The snapshots of paginated lists with the time of their last use, oldest first.
    paged: VecDeque<(Snapshot, Instant)>,
    listed: Option<runs::Listed>,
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

    /// Returns the current objects. `cache_revision` is the cache's revision, read before this call.
    pub(super) fn snapshot(&self, cache_revision: i64) -> Snapshot {
        let state = self.state.lock();
        state.snapshot(state.objects.clone(), cache_revision)
    }

    /// As [`Bucket::snapshot`], with only the objects that may have a field's value. A bucket indexes one field.
    pub(super) fn snapshot_where(&self, cache_revision: i64, field: &FieldValue) -> Snapshot {
        let state = &mut *self.state.lock();
        state.index.take_if(|it| it.position != field.position);
        let build = || FieldIndex::new(field.position, state.objects.values());
        let keys = state.index.get_or_insert_with(build).keys(&field.value);
        let objects = keys.filter_map(|key| state.objects.get_key_value(key));
        let objects = objects.map(|(key, it)| (key.clone(), it.clone())).collect();
        state.snapshot(objects, cache_revision)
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

    /// Whether the bucket has exactly the objects of a list.
    pub(super) fn holds(&self, objects: &[Object]) -> bool {
        let state = self.state.lock();
        let is_cached = |object: &Object| {
            // Other encryption keys can make the same revision readable or unreadable, without an event.
            state.objects.get(object.key()).is_some_and(|cached| {
                cached.revision() == object.revision()
                    && cached.is_decodable() == object.is_decodable()
            })
        };
        state.objects.size() == objects.len() && objects.iter().all(is_cached)
    }

    /// Replaces the contents with a list. The events that lead there are unknown, so all cursors expire.
    pub(super) fn reset(&self, objects: Vec<Object>, revision: i64) {
        let objects = by_key(objects);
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
    pub(super) fn reshape(&self, shape: &ObjectShape) {
        let mut state = self.state.lock();
        (state.index, state.epoch) = (None, None);
        state.paged.clear();
        state.ahead.clear();
        state.objects = by_key(state.objects.values().map(|it| it.with_shape(shape)));
        state.listed = None;
    }

    /// Expires all cursors and drops the recent events, so that every watcher lists again. The cache has reached
    /// `revision`.
    pub(super) fn end_watches(&self, revision: i64) {
        let mut state = self.state.lock();
        state.routes.expire();
        state.routes = Routes::default();
        state.ring = Ring::starting_at(state.ring.end() + 1);
        state.floor = state.floor.max(state.last).max(revision);
        drop(state);
        self.notify_watchers();
    }

    /// Applies a write.
    pub(super) fn put(&self, object: impl Into<Object>) {
        self.state.lock().put(object.into(), &self.unpacked);
        self.notify_watchers();
    }

    /// Replaces an object with its packed form, unless it has changed meanwhile.
    pub(super) fn set_packed(&self, recent: &Arc<Recent>, packed: Object) {
        let state = &mut *self.state.lock();
        if let Some(Object::Recent(current)) = state.objects.get(packed.key())
            && Arc::ptr_eq(current, recent)
        {
            state.listed = None;
            state.objects.insert_mut(packed.shared_key(), packed);
        }
    }

    /// Applies a deletion.
    pub(super) fn remove(&self, key: &str, revision: i64) {
        self.state.lock().remove(key, revision, &self.unpacked);
        self.notify_watchers();
    }

    /// The memory that the recent events and their frames hold.
    pub(super) fn history_memory(&self) -> usize {
        let ring = &self.state.lock().ring;
        ring.memory() + ring.frames().map(SharedFrames::memory).sum::<usize>()
    }

    /// Drops all frames, and the oldest events until the rest hold at most this much memory, or only the newest is left.
    pub(super) fn shrink_history(&self, memory: usize) {
        let state = &mut *self.state.lock();
        state.ring.trim_awaited(0);
        state.ring.frames().for_each(SharedFrames::release);
        while let Some(oldest) = state.ring.oldest()
            && state.ring.len() > 1
            && state.ring.memory() > memory
        {
            state.floor = state.floor.max(oldest.revision);
            state.ring.pop();
        }
    }

    fn notify_watchers(&self) {
        let count = {
            let ring = &mut self.state.lock().ring;
            ring.readers = self.fan_out();
            ring.end()
        };
        self.count.send_replace(count);
    }

    /// The number of cursors that read every event.
    fn fan_out(&self) -> usize {
        self.count.receiver_count()
    }

    /// The [position](Cursor::position) of a cursor that has taken all events so far.
    pub(crate) fn event_count(&self) -> u64 {
        self.state.lock().ring.end()
    }

    /// A random number that changes whenever the objects change other than by a watch event of the store.
    pub(crate) fn epoch(&self) -> u64 {
        *self.state.lock().epoch.get_or_insert_with(rand::random)
    }

    /// Returns the object with this key.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<Arc<Entry>> {
        Some(self.unpack(&self.object(key)?))
    }

    /// As [`Object::entry`], and shares the entry with other recent readers.
    pub(crate) fn unpack(&self, object: &Object) -> Arc<Entry> {
        self.unpacked.entry(object)
    }

    /// As [`Bucket::get`], without unpacking.
    pub(crate) fn object(&self, key: &str) -> Option<Object> {
        self.state.lock().newest(key).cloned()
    }

    /// The number of objects.
    #[must_use]
    pub fn len(&self) -> usize {
        self.state.lock().objects.size()
    }

    /// Whether there are no objects.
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
    pub(crate) fn follow_on(self: &Arc<Self>, snapshot: &Snapshot) -> Cursor {
        Cursor::new(self, snapshot.next, snapshot.revision, 0)
    }
}

impl State {
    fn snapshot(&self, objects: Objects, cache_revision: i64) -> Snapshot {
        Snapshot {
            objects,
            revision: cache_revision.max(self.last),
            next: self.ring.end(),
            since: self.last.max(self.floor),
            unpacked: OnceLock::new(),
            remainders: Vec::new(),
        }
    }

    fn put(&mut self, object: Object, unpacked: &Unpacked) {
        let before = self.objects.get(object.key()).map(|it| unpacked.entry(it));
        let entry = unpacked.entry(&object);
        self.objects.insert_mut(object.shared_key(), object);
        self.push(Event::put(entry, before));
    }

    fn remove(&mut self, key: &str, revision: i64, unpacked: &Unpacked) {
        if let Some(before) = self.objects.get(key).map(|it| unpacked.entry(it)) {
            self.objects.remove_mut(key);
            self.push(Event::deletion(before, revision));
        }
    }

    fn push(&mut self, event: Event) {
        let (at, event) = (event.at, Arc::new(event));
        self.last = event.revision;
        self.listed = None;
        self.overtake(&event.object.key, event.revision);
        if let Some(index) = &mut self.index {
            index.update(event.before.as_deref(), event.after());
        }
        self.paged.retain(|(_, used)| at - *used < PAGED_FOR);
        let ring = &mut self.ring;
        self.routes.deliver(&event, ring.end(), ring.first());
        ring.push(event, |entry| {
            let current = self.objects.get(&*entry.key).and_then(Object::as_plain);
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

fn by_key(objects: impl IntoIterator<Item = Object>) -> Objects {
    objects
        .into_iter()
        .map(|it| (it.shared_key(), it))
        .collect()
}

#[cfg(test)]
mod tests;
