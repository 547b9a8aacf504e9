//! A resource's last events before the cache was filled, read from the store when a watch is resumed after a restart.
//! The previous server may not have delivered them.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};

use super::listing::decode_one;
use super::{Cache, Decompressor, Event};
use crate::storage::keys::after_prefix;
use crate::storage::{Change, StoreError, Stored};

/// The limits of one backfill. Beyond them, a list is cheaper.
const MAX_MEMORY: usize = 16 << 20;
const TIMEOUT: Duration = Duration::from_secs(5);
/// How long a backfill is kept for other clients, which all reconnect at about the same time.
const KEPT_FOR: Duration = Duration::from_secs(30);

/// A bucket's latest backfill. The lock is held while one is read.
pub(super) type Slot = Mutex<Option<Arc<Backfill>>>;

#[derive(Debug)]
pub(crate) struct Backfill {
    epoch: u64,
    /// The events follow this revision; 0 if no older ones can be had.
    pub(crate) since: i64,
    /// In revision order, up to the revision of the cache's list.
    pub(crate) events: Vec<Arc<Event>>,
}

impl Cache {
    /// The revision at which the cache was filled.
    pub(crate) fn listed_revision(&self) -> i64 {
        self.listed.load(Ordering::SeqCst)
    }

    /// Returns the events after `since` that precede the cache's list. It may also return older ones, and only the
    /// newest or none if they exceed the limits, so the caller must verify the state that they start from.
    pub(crate) async fn backfill(&self, resource_prefix: &str, mut since: i64) -> Arc<Backfill> {
        let bucket = self.bucket(resource_prefix);
        let mut slot = bucket.backfill.lock().await;
        let (epoch, listed) = (bucket.epoch(), self.listed_revision());
        // Clients come with many different revisions, and each event is read only once.
        let (until, mut events) = match slot.clone().filter(|it| it.epoch == epoch) {
            Some(kept) if kept.since <= since => return kept,
            Some(kept) => (kept.since, kept.events.clone()),
            None => (listed, Vec::new()),
        };
        let budget = MAX_MEMORY - events.iter().map(|it| it.memory()).sum::<usize>();
        let older = timeout(
            TIMEOUT,
            self.read_events(resource_prefix, since, until, budget),
        )
        .await;
        let older = older.unwrap_or_else(|error| Err(StoreError::Unavailable(error.to_string())));
        let (older, is_complete) = older.unwrap_or_else(|error| {
            tracing::debug!(resource = resource_prefix, %error, "failed to read past events");
            (VecDeque::new(), false)
        });
        events.splice(..0, older);
        if !is_complete {
            // Still older events would leave a gap, and other clients must not each wait for another attempt.
            since = 0;
        }
        let backfill = Arc::new(Backfill {
            epoch,
            since,
            events,
        });
        if slot.replace(backfill.clone()).is_none() {
            let bucket = bucket.clone();
            tokio::spawn(async move {
                sleep(KEPT_FOR).await;
                *bucket.backfill.lock().await = None;
            });
        }
        backfill
    }

    /// Returns the newest events of a range of revisions that fit into `budget` bytes, and whether those are all.
    async fn read_events(
        &self,
        resource_prefix: &str,
        since: i64,
        until: i64,
        budget: usize,
    ) -> Result<(VecDeque<Arc<Event>>, bool), StoreError> {
        let start = format!("{}{resource_prefix}/", self.prefix).into_bytes();
        let mut watch = self
            .store
            .watch(&start, &after_prefix(&start), since + 1)
            .await?;
        let (mut events, mut memory, mut reached) = (VecDeque::new(), 0, since);
        let mut is_complete = true;
        while reached < until {
            let batch = watch.next_or_progress().await?;
            for change in batch.changes.iter().filter(|it| it.revision() <= until) {
                if let Some(event) = self.read_event(change).await? {
                    memory += event.memory();
                    events.push_back(Arc::new(event));
                }
                while memory > budget
                    && let Some(oldest) = events.pop_front()
                {
                    memory -= oldest.memory();
                    is_complete = false;
                }
            }
            reached = batch.revision;
        }
        Ok((events, is_complete))
    }

    /// Completes a change with the previous state of its object.
    async fn read_event(&self, change: &Change) -> Result<Option<Event>, StoreError> {
        let (Change::Put(Stored { key, revision, .. }) | Change::Delete { key, revision }) = change;
        let before = self.store.list(key, &[], 1, revision - 1).await?.items;
        let decode = |stored| {
            let (_, object) = decode_one(self, &self.shapes.hold(), stored)?;
            Some(object.entry(&mut Decompressor::default()))
        };
        let before = before.first().and_then(decode);
        Ok(match change {
            Change::Put(stored) => decode(stored).map(|object| Event::put(object, before)),
            Change::Delete { .. } => before.map(|before| Event::deletion(before, *revision)),
        })
    }
}
