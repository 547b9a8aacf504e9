//! Watch stream: the watches of one client stream, which share a mailbox.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use proto::encoded::Event;
use proto::mvccpb;

use super::batch::{Batch, MERGED_BYTES_MAX};
use super::change::Change;
use super::hub::{Hub, Joined, Watcher};
use super::mailbox::{Changes, Delivery, Mail, Mailbox};
use crate::mvcc::{self, Revision};

/// Bytes of history read for a lagging watch at a time: bounds what a slow client holds.
const HISTORY_BYTES: usize = 512 * 1024;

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
        /// Where the next read of history begins, which may be inside a revision.
        from: Revision,
        /// Events that were read. Their previous values are looked up only as responses need them.
        read: VecDeque<mvccpb::Event>,
        /// The events before those, encoded.
        batch: Batch,
    },
    /// It has ended, but keeps its ID until the client cancels it, as in etcd.
    Compacted,
}

impl Phase {
    fn lagging(main: i64) -> Self {
        Self::Lagging {
            from: Revision { main, sub: 0 },
            read: VecDeque::new(),
            batch: Batch::default(),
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
    pub(crate) fn progress_of(&self, ids: &[i64]) -> Option<i64> {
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

    /// Merges the queued deliveries of one watch, as far as they fit into a small response.
    fn delivered(&mut self, delivery: Delivery) -> Result<Option<Update>, mvcc::Error> {
        let (watch_id, mut revision) = (delivery.watch_id, delivery.revision);
        let Some(watch) = self.watches.get(&watch_id) else {
            return Ok(None);
        };
        let mut events = Vec::new();
        self.encode(&delivery.changes, watch.spec.prev_kv, &mut events)?;
        let mut bytes: usize = events.iter().map(Event::size).sum();
        while bytes < MERGED_BYTES_MAX {
            self.pending = self.mailbox.take();
            let Some(Mail::Delivery(next)) = &self.pending else {
                break;
            };
            // Only shared events keep their encoding, in case they have to wait for the next response.
            if next.watch_id != watch_id || !matches!(next.changes, Changes::Shared(_)) {
                break;
            }
            let merged = events.len();
            self.encode(&next.changes, watch.spec.prev_kv, &mut events)?;
            bytes += events[merged..].iter().map(Event::size).sum::<usize>();
            if bytes > MERGED_BYTES_MAX {
                events.truncate(merged);
                break;
            }
            revision = next.revision;
            self.pending = None;
        }
        Ok(Some(Update::Events {
            watch_id,
            revision,
            events,
        }))
    }

    fn encode(
        &self,
        changes: &Changes,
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
                for event in Event::unpack(packed.clone()) {
                    events.push(Change::new(event.decode()).encoded(true, state)?);
                }
            }
            Changes::Packed(packed) => events.extend(Event::unpack(packed.clone())),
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
        let Phase::Lagging { from, read, batch } = &mut watch.phase else {
            return Ok(None);
        };
        let spec = &watch.spec;
        let mut to = None;
        if read.is_empty() && (batch.is_empty() || from.sub > 0) {
            match self.hub.join(id, spec, from.main, &self.mailbox) {
                Joined::Synced(watcher) => {
                    watch.phase = Phase::Synced(watcher);
                    self.hub.metrics().watch.slow_watchers.dec();
                    return Ok(None);
                }
                Joined::Unsynced(published) => to = Some(published),
            }
        }
        let state = self.hub.state().read();
        let store = &state.store;
        let compact_revision = store.compact_revision();
        // Events that were read before a compaction would lack their previous values.
        if read.front().map_or(from.main, revision_of) < compact_revision {
            drop(state);
            watch.phase = Phase::Compacted;
            self.hub.metrics().watch.slow_watchers.dec();
            return Ok(Some(Update::Compacted {
                watch_id: id,
                compact_revision,
            }));
        }
        if let Some(to) = to {
            let (events, next) =
                store.events_step(*from, to, &spec.key, &spec.range_end, HISTORY_BYTES)?;
            *read = events.into();
            read.retain(|event| spec.wants(event));
            *from = next;
        }
        let revision = store.revision();
        drop(state);
        let update = |events| Update::Events {
            watch_id: id,
            revision,
            events,
        };
        while let Some(event) = read.pop_front() {
            let at = revision_of(&event);
            let encoded = Change::new(event).encoded(spec.prev_kv, self.hub.state())?;
            if let Some(events) = batch.push(at, encoded) {
                return Ok(Some(update(events)));
            }
        }
        Ok((from.sub == 0 && !batch.is_empty()).then(|| update(batch.take())))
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

fn revision_of(event: &mvccpb::Event) -> i64 {
    event.kv.as_ref().map_or(0, |kv| kv.mod_revision)
}
