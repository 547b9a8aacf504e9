//! A watcher's position in a bucket's ring buffer.

use std::collections::VecDeque;
use std::sync::Arc;

use tokio::sync::{Notify, watch};

use super::reader::{Location, Reader};
use super::routes::{FieldValue, Pending, Route};
use super::{Bucket, Event, Expired, MAX_BATCH_BYTES, Snapshot};
use crate::cache::Entry;

/// The batch size of [`Cursor::more_of`].
const SKIP_BATCH: usize = 64;

/// A watcher's position in a bucket's ring buffer.
#[derive(Debug)]
pub struct Cursor {
    bucket: Arc<Bucket>,
    /// The number of the next event.
    next: u64,
    /// The revision of the last event it has passed.
    passed: i64,
    /// Events up to this revision are skipped. It may be ahead of the cache, if the client comes from a server that has
    /// progressed further.
    since: i64,
    /// `None` in a narrowed cursor.
    count: Option<watch::Receiver<u64>>,
    /// If set, it has the numbers of the next events, in place of `next`.
    route: Option<Arc<Route>>,
    reader: Reader,
}

impl Cursor {
    pub(super) fn new(bucket: &Arc<Bucket>, next: u64, passed: i64, since: i64) -> Self {
        Self {
            bucket: bucket.clone(),
            next,
            passed,
            since,
            count: Some(bucket.count.subscribe()),
            route: None,
            reader: Reader::default(),
        }
    }

    pub(crate) fn bucket(&self) -> &Bucket {
        &self.bucket
    }

    /// The number of events that the bucket had before this cursor's next one. Not for a narrowed cursor.
    pub(crate) fn position(&self) -> u64 {
        self.next
    }

    /// Restricts a new cursor to the events of objects that have or had a field's value. Others neither wake it nor
    /// make it expire.
    pub(crate) fn narrow(&mut self, field: FieldValue) {
        let mut state = self.bucket.state.lock();
        let pending = match self.next < state.ring.first() {
            true => VecDeque::from([self.next]),
            false => state.ring.candidates(self.next, &field),
        };
        let route = Arc::new(Route {
            field,
            pending: VecDeque::from_iter(pending.into_iter().map(Pending::from)).into(),
            wake: Notify::new(),
        });
        state.routes.add(route.clone());
        (self.route, self.count) = (Some(route), None);
    }

    /// See [`Bucket::fan_out`].
    pub(crate) fn fan_out(&self) -> usize {
        self.bucket.fan_out()
    }

    /// Returns the pending events without waiting, up to `limit` events or about [`MAX_BATCH_BYTES`].
    ///
    /// # Errors
    /// The watcher was too slow: its next event has left the ring.
    pub fn take(&mut self, limit: usize) -> Result<Vec<Arc<Event>>, Expired> {
        let mut events = Vec::new();
        let mut bytes = 0;
        while events.len() < limit && bytes < MAX_BATCH_BYTES {
            let Some(location) = self.advance()? else {
                self.reader = Reader::default();
                break;
            };
            let event = self.reader.read(location);
            let is_routed = self
                .route
                .as_ref()
                .is_none_or(|it| it.field.concerns(&event));
            if is_routed && event.revision > self.since {
                self.passed = event.revision;
                bytes += event.object.size();
                events.push(event);
            }
        }
        Ok(events)
    }

    /// Moves past the next event, if there is one.
    fn advance(&mut self) -> Result<Option<Location>, Expired> {
        let mut state = self.bucket.state.lock();
        let mut pending = self.route.as_ref().map(|route| route.pending.lock());
        let number = match &pending {
            Some(pending) => pending.front().map(|it| it.number),
            None => Some(self.next).filter(|next| *next < state.ring.end()),
        };
        let Some(number) = number else {
            return Ok(None);
        };
        let location = state.ring.locate(number).ok_or(Expired {
            asked: self.passed,
            oldest: state.floor,
        })?;
        let Some(pending) = &mut pending else {
            self.next += 1;
            return Ok(Some(location));
        };
        let awaited = pending.pop_front().and_then(|it| it.event.upgrade());
        Ok(Some(awaited.map_or(location, Location::Uncompressed)))
    }

    /// Returns the revision that this cursor has reached: the cache's if no event is pending, and otherwise that of the
    /// last event it passed.
    #[must_use]
    pub(crate) fn reached(&self, cache_revision: i64) -> i64 {
        let state = self.bucket.state.lock();
        let is_at_end = match &self.route {
            Some(route) => route.pending.lock().is_empty(),
            None => self.next == state.ring.end(),
        };
        drop(state);
        if is_at_end {
            cache_revision.max(self.passed)
        } else {
            self.passed
        }
    }

    /// Waits for an event of a matching object, skipping others. A cursor that fell off the ring may have missed one.
    pub(crate) async fn more_of(&mut self, matches: impl Fn(&Entry) -> bool) {
        loop {
            self.more().await;
            match self.take(SKIP_BATCH) {
                Ok(events) if events.iter().all(|event| !matches(&event.object)) => {}
                _ => return,
            }
        }
    }

    /// Waits until there may be more events.
    pub async fn more(&mut self) {
        if let Some(route) = &self.route {
            while route.pending.lock().is_empty() {
                route.wake.notified().await;
            }
        } else if let Some(count) = &mut self.count {
            // The bucket, and with it the sender, is held by this cursor.
            let _ = count.wait_for(|count| *count > self.next).await;
        }
    }
}

impl Drop for Cursor {
    fn drop(&mut self) {
        if let Some(route) = &self.route {
            self.bucket.state.lock().routes.remove(route);
        }
    }
}

impl Bucket {
    /// The events from the number `start` up to a snapshot; with a `field`, at least those that concern it. `None`, also
    /// as an item, means that they have left the ring.
    pub(crate) fn events_until(
        &self,
        start: u64,
        snapshot: &Snapshot,
        field: Option<&FieldValue>,
    ) -> Option<impl Iterator<Item = Option<Arc<Event>>>> {
        let state = self.state.lock();
        let numbers = match field {
            _ if start < state.ring.first() => return None,
            Some(field) => state.ring.candidates(start, field),
            None => (start..snapshot.next).collect(),
        };
        let numbers = numbers.into_iter().take_while(|it| *it < snapshot.next);
        let mut reader = Reader::default();
        Some(numbers.map(move |number| {
            let location = self.state.lock().ring.locate(number)?;
            Some(reader.read(location))
        }))
    }
}
