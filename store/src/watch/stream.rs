//! Watch stream: the watches of one client stream, which share a mailbox.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use proto::encoded::Event;

use super::change::Change;
use super::hub::{Hub, Joined, Watcher};
use super::mailbox::{Changes, Delivery, Mail, Mailbox};
use crate::mvcc::{self, Revision};

/// Bytes of history read for a lagging watch at a time: bounds what a slow client holds.
const HISTORY_BYTES: usize = 512 * 1024;
/// The size up to which deliveries to one watch are merged.
const JOINED_BYTES: usize = 256 * 1024;

/// The parameters of a watch.
#[derive(Clone, Debug, Default)]
pub struct Spec {
    /// First key.
    pub key: Bytes,
    /// Empty for one key, `\0` for all from `key` on, else the excluded end.
    pub range_end: Bytes,
    /// The first revision; 0 starts from now.
    pub start_revision: i64,
    /// Leave out puts.
    pub no_put: bool,
    /// Leave out deletions.
    pub no_delete: bool,
    /// Include the previous pair.
    pub prev_kv: bool,
}

/// Why a watch was not created.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CreateError {
    /// The stream has a watch of that ID.
    #[error("mvcc: duplicate watch ID provided on the WatchStream")]
    DuplicateId,
    /// The range's end is not after its start.
    #[error("mvcc: watcher range is empty")]
    EmptyRange,
}

/// An update to send to the client.
#[derive(Debug)]
pub enum Update {
    /// Events of one or more whole revisions.
    Events {
        /// ID of the watch.
        watch_id: i64,
        /// The store's revision at that time, not below that of any event.
        revision: i64,
        /// The events, in revision order.
        events: Vec<Event>,
    },
    /// The watch has ended because its next events are compacted. It keeps its ID.
    Compacted {
        /// ID of the watch.
        watch_id: i64,
        /// The first revision that could be watched from.
        compact_revision: i64,
    },
}

enum Phase {
    Synced(Arc<Watcher>),
    Lagging {
        from: Revision,
        /// The events read so far, while `from` is inside a revision. A revision is sent whole.
        read: Vec<Event>,
    },
    /// It has ended, but keeps its ID until the client cancels it, as in etcd.
    Compacted,
}

impl Phase {
    fn lagging(main: i64) -> Self {
        Self::Lagging {
            from: Revision { main, sub: 0 },
            read: Vec::new(),
        }
    }
}

struct Watch {
    spec: Spec,
    phase: Phase,
}

/// The watches of one client stream.
pub struct Stream {
    hub: Arc<Hub>,
    mailbox: Arc<Mailbox>,
    watches: HashMap<i64, Watch>,
    next_id: i64,
    /// Unsynced watches, in the order in which they catch up.
    lagging: VecDeque<i64>,
    /// An item that was dequeued while merging deliveries.
    pending: Option<Mail>,
}

enum Step {
    Update(Update),
    /// Progress was made, but there is no update yet.
    Again,
    Idle,
}

impl Stream {
    /// A stream without watches.
    pub fn new(hub: Arc<Hub>) -> Self {
        hub.metrics().watch.streams.inc();
        Self {
            hub,
            mailbox: Arc::default(),
            watches: HashMap::new(),
            next_id: 0,
            lagging: VecDeque::new(),
            pending: None,
        }
    }

    /// Starts a watch under `id`, or, if that is 0, under the next free one. Returns the ID and
    /// the store's revision.
    ///
    /// # Errors
    /// See [`CreateError`].
    pub fn create(&mut self, id: i64, spec: Spec) -> Result<(i64, i64), CreateError> {
        let open = spec.range_end.as_ref() == b"\0";
        if !spec.range_end.is_empty() && !open && spec.range_end <= spec.key {
            return Err(CreateError::EmptyRange);
        }
        if id != 0 && self.watches.contains_key(&id) {
            return Err(CreateError::DuplicateId);
        }
        let mut watch_id = id;
        if id == 0 {
            while self.watches.contains_key(&self.next_id) {
                self.next_id += 1;
            }
            watch_id = self.next_id;
            self.next_id += 1;
        }
        let revision = self.hub.state().read().store.revision();
        let from = match spec.start_revision {
            0 => revision + 1,
            start => start,
        };
        let watch = self.enter(watch_id, spec, from);
        self.hub.metrics().watch.watchers.inc();
        self.watches.insert(watch_id, watch);
        Ok((watch_id, revision))
    }

    /// Ends a watch; false if there is none of that ID.
    pub fn cancel(&mut self, id: i64) -> bool {
        let Some(watch) = self.watches.remove(&id) else {
            return false;
        };
        self.forget(&watch);
        // The client may give the ID to another watch.
        self.lagging.retain(|lagging| *lagging != id);
        self.mailbox.forget(id);
        self.pending.take_if(|mail| mail.watch_id() == id);
        true
    }

    /// Returns the revision up to which all watches of the stream have received every event, if they have all reached a
    /// common one and their start revisions. Returns `None` for a stream without watches.
    pub fn progress(&self) -> Option<i64> {
        if self.watches.is_empty() {
            return None;
        }
        let ids: Vec<i64> = self.watches.keys().copied().collect();
        self.progress_of(&ids)
    }

    /// Returns the revision that the given watches have all reached.
    pub fn progress_of(&self, ids: &[i64]) -> Option<i64> {
        // Read before checking the mailbox, which may lack later revisions.
        let published = self.hub.published();
        if self.pending.is_some() || !self.mailbox.is_empty() {
            return None;
        }
        ids.iter()
            .all(|id| match self.watches.get(id) {
                Some(Watch {
                    phase: Phase::Synced(watcher),
                    spec,
                }) => published >= spec.start_revision && published + 1 >= watcher.from,
                _ => false,
            })
            .then_some(published)
    }

    /// Waits for the next update. Cancel safe.
    ///
    /// # Errors
    /// History could not be read.
    pub async fn next(&mut self) -> Result<Update, mvcc::Error> {
        loop {
            match self.step()? {
                Step::Update(update) => return Ok(update),
                // A long history without a match must not starve other tasks.
                Step::Again => tokio::task::yield_now().await,
                Step::Idle => self.mailbox.arrived().await,
            }
        }
    }

    /// Returns the next update if one is ready.
    ///
    /// # Errors
    /// History could not be read.
    pub async fn try_next(&mut self) -> Result<Option<Update>, mvcc::Error> {
        loop {
            match self.step()? {
                Step::Update(update) => return Ok(Some(update)),
                Step::Again => tokio::task::yield_now().await,
                Step::Idle => return Ok(None),
            }
        }
    }

    fn step(&mut self) -> Result<Step, mvcc::Error> {
        while let Some(mail) = self.pending.take().or_else(|| self.mailbox.take()) {
            match mail {
                Mail::Delivery(delivery) => {
                    if let Some(update) = self.delivered(delivery)? {
                        return Ok(Step::Update(update));
                    }
                }
                Mail::Lagging { watch_id, from } => {
                    if let Some(watch) = self.watches.get_mut(&watch_id) {
                        watch.phase = Phase::lagging(from);
                        self.lagging.push_back(watch_id);
                        self.hub.metrics().watch.slow_watchers.inc();
                    }
                }
            }
        }
        self.catch_up()
    }

    /// Merges the queued deliveries of one watch.
    fn delivered(&mut self, mut delivery: Delivery) -> Result<Option<Update>, mvcc::Error> {
        let watch_id = delivery.watch_id;
        let Some(watch) = self.watches.get(&watch_id) else {
            return Ok(None);
        };
        let mut events = Vec::new();
        let mut bytes = 0;
        loop {
            bytes += delivery.changes.size();
            self.encode(delivery.changes, watch.spec.prev_kv, &mut events)?;
            if bytes >= JOINED_BYTES {
                break;
            }
            match self.mailbox.take() {
                Some(Mail::Delivery(next)) if next.watch_id == watch_id => delivery = next,
                other => {
                    self.pending = other;
                    break;
                }
            }
        }
        Ok(Some(Update::Events {
            watch_id,
            revision: delivery.revision,
            events,
        }))
    }

    fn encode(
        &self,
        changes: Changes,
        wants_previous: bool,
        events: &mut Vec<Event>,
    ) -> Result<(), mvcc::Error> {
        let state = self.hub.state();
        match changes {
            Changes::Shared(changes) => {
                for change in changes.iter() {
                    events.push(change.encoded(wants_previous, state)?);
                }
            }
            Changes::Packed(packed) if wants_previous => {
                for event in Event::unpack(packed) {
                    events.push(Change::new(event.decode()).encoded(true, state)?);
                }
            }
            Changes::Packed(packed) => events.extend(Event::unpack(packed)),
        }
        Ok(())
    }

    /// Reads one batch of history for the next unsynced watch, round-robin.
    fn catch_up(&mut self) -> Result<Step, mvcc::Error> {
        let Some(id) = self.lagging.pop_front() else {
            return Ok(Step::Idle);
        };
        let update = self.read_history(id)?;
        let watch = self.watches.get(&id);
        if watch.is_some_and(|watch| matches!(watch.phase, Phase::Lagging { .. })) {
            self.lagging.push_back(id);
        }
        Ok(update.map_or(Step::Again, Step::Update))
    }

    fn read_history(&mut self, id: i64) -> Result<Option<Update>, mvcc::Error> {
        let Some(watch) = self.watches.get_mut(&id) else {
            return Ok(None);
        };
        let Phase::Lagging { from, read } = &mut watch.phase else {
            return Ok(None);
        };
        let to = match self.hub.join(id, &watch.spec, from.main, &self.mailbox) {
            Joined::Synced(watcher) => {
                watch.phase = Phase::Synced(watcher);
                self.hub.metrics().watch.slow_watchers.dec();
                return Ok(None);
            }
            Joined::Unsynced(published) => published,
        };
        let state = self.hub.state().read();
        let store = &state.store;
        let spec = &watch.spec;
        let compact_revision = store.compact_revision();
        if from.main < compact_revision {
            drop(state);
            watch.phase = Phase::Compacted;
            self.hub.metrics().watch.slow_watchers.dec();
            return Ok(Some(Update::Compacted {
                watch_id: id,
                compact_revision,
            }));
        }
        let (events, next) =
            store.events_step(*from, to, &spec.key, &spec.range_end, HISTORY_BYTES)?;
        let revision = store.revision();
        drop(state);
        let wanted = events.into_iter().filter(|event| spec.wants(event));
        let encoded =
            wanted.map(|event| Change::new(event).encoded(spec.prev_kv, self.hub.state()));
        read.extend(encoded.collect::<Result<Vec<Event>, _>>()?);
        *from = next;
        if read.is_empty() || next.sub > 0 {
            return Ok(None);
        }
        Ok(Some(Update::Events {
            watch_id: id,
            revision,
            events: std::mem::take(read),
        }))
    }

    fn enter(&mut self, id: i64, spec: Spec, from: i64) -> Watch {
        let phase = match self.hub.join(id, &spec, from, &self.mailbox) {
            Joined::Synced(watcher) => Phase::Synced(watcher),
            Joined::Unsynced(_) => {
                self.hub.metrics().watch.slow_watchers.inc();
                self.lagging.push_back(id);
                Phase::lagging(from)
            }
        };
        Watch { spec, phase }
    }

    fn forget(&self, watch: &Watch) {
        match &watch.phase {
            Phase::Synced(watcher) => self.hub.leave(watcher),
            Phase::Lagging { .. } => self.hub.metrics().watch.slow_watchers.dec(),
            Phase::Compacted => {}
        }
        self.hub.metrics().watch.watchers.dec();
    }
}

impl Drop for Stream {
    fn drop(&mut self) {
        for watch in std::mem::take(&mut self.watches).into_values() {
            self.forget(&watch);
        }
        self.hub.metrics().watch.streams.dec();
    }
}
