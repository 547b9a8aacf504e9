//! The watch cache: every object but Events in encoded form, kept current by one watch of the whole store.
//!
//! ```text
//! store ─ one watch of /registry/ ─▶ reflector ─┬─▶ bucket (a resource): objects by key, a ring of events
//!                                               └─▶ revision: all changes up to here have been applied
//! get, list  ─▶ read the store's revision ─▶ wait until the cache reaches it ─▶ the objects of a bucket
//!                                            └─ too late ─▶ the store
//! watch      ─▶ a cursor into the ring of a bucket; a slow watcher costs a cursor, not a queue
//! ```
//!
//! Invariants: a bucket's ring holds its events in revision order; an object never reverts to an older revision; a
//! snapshot shows exactly the state of its bucket at the snapshot's revision. A cursor that falls off the ring ends
//! its watch with "too old resource version", never silently.

mod backfill;
mod bucket;
mod consistent;
mod corrupt;
pub(crate) mod custom_shapes;
mod delta;
pub(crate) mod encodings;
mod entry;
mod fresh;
mod guards;
mod history;
mod listing;
mod messages;
mod object;
mod own_writes;
mod pack_queue;
mod pod_row;
pub(crate) mod protobuf;
mod reflector;
mod shape;
mod trees;
mod uncached;

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

use parking_lot::{Mutex, RwLock};
use tokio::sync::watch;

pub use bucket::Cursor;
pub(crate) use bucket::{Bucket, Event, EventKind, Expired, MAX_BATCH_BYTES, Snapshot};
pub(crate) use bucket::{FieldValue, Run, Runs, has_prefix};
pub(crate) use consistent::{Consistent, Wait};
pub(crate) use delta::Decompressor;
pub(crate) use entry::{Entry, set_revision};
pub(crate) use fresh::NotFresh;
pub(crate) use object::{Object, Packer, View};
pub use reflector::run;
pub(crate) use shape::ObjectShape;

use crate::storage::{Leases, Queues, QuotaBatches, Store, StoreError};

/// The resource prefix of Events.
const EVENTS: &str = "events";

/// The watch cache: one bucket per resource, and the revision they have reached.
#[derive(Debug)]
pub struct Cache {
    /// The prefix of all keys, with a trailing slash.
    prefix: String,
    store: Store,
    buckets: RwLock<HashMap<Box<str>, Arc<Bucket>>>,
    /// All changes up to this revision have been applied; 0 until the first list.
    revision: watch::Sender<i64>,
    /// The revision of the last list. No events are known from before it.
    listed: AtomicI64,
    /// The highest revision that a read has waited for in vain.
    overdue: AtomicI64,
    last_late: Mutex<Option<std::time::Instant>>,
    missed: guards::Slot,
    fresh: fresh::Fresh,
    leases: Leases,
    /// The writers that wait for each other, by storage key.
    pub(crate) writers: Queues,
    pub(crate) quota_batches: QuotaBatches,
    /// The TTL of Events, in seconds.
    event_ttl: i64,
    /// The shape of each resource's objects, by resource prefix.
    shapes: shape::ShapeTable,
    /// Set once an object could not be decrypted. Never unset.
    has_corrupt: AtomicBool,
    own_writes: own_writes::OwnWrites,
    pack_queue: Mutex<pack_queue::PackQueue>,
    history: history::Limit,
    pub(crate) messages: messages::Messages,
    pub(crate) trees: trees::Trees,
    holds_events: bool,
    /// `--short-paths`. Without them, each stored value is decoded whole.
    pub(crate) has_short_paths: bool,
    /// The number of stored Events when they were last counted.
    stored_events: AtomicI64,
    pub(crate) event_counts: uncached::EventCounts,
}

impl Cache {
    /// Creates a cache that is empty until [`run`] fills it.
    #[must_use]
    pub fn new(store: Store, prefix: &str, event_ttl: i64) -> Self {
        Self {
            prefix: format!("{}/", prefix.trim_end_matches('/')),
            store,
            buckets: RwLock::default(),
            revision: watch::Sender::new(0),
            listed: AtomicI64::new(0),
            overdue: AtomicI64::new(0),
            last_late: Mutex::default(),
            missed: guards::Slot::default(),
            fresh: fresh::Fresh::default(),
            leases: Leases::default(),
            writers: Queues::default(),
            quota_batches: QuotaBatches::default(),
            event_ttl,
            shapes: shape::ShapeTable::default(),
            has_corrupt: AtomicBool::new(false),
            own_writes: own_writes::OwnWrites::default(),
            pack_queue: Mutex::default(),
            history: history::Limit::default(),
            messages: messages::Messages::default(),
            trees: trees::Trees::default(),
            holds_events: true,
            has_short_paths: true,
            stored_events: AtomicI64::new(0),
            event_counts: uncached::EventCounts::default(),
        }
    }

    /// The prefix of all keys, with a trailing slash.
    #[must_use]
    pub fn prefix(&self) -> &str {
        &self.prefix
    }

    /// Splits a key into its resource prefix and the rest.
    fn split_key<'a>(&self, key: &'a [u8]) -> Option<(&'a str, &'a str)> {
        let key = std::str::from_utf8(key).ok()?;
        crate::storage::keys::split(key.strip_prefix(&*self.prefix)?)
    }

    /// The store that is cached.
    #[must_use]
    pub fn store(&self) -> &Store {
        &self.store
    }

    /// Returns the bucket of a resource prefix (see [`crate::storage::keys`]), creating it on first use.
    #[must_use]
    pub fn bucket(&self, resource_prefix: &str) -> Arc<Bucket> {
        if let Some(found) = self.buckets.read().get(resource_prefix) {
            return found.clone();
        }
        let mut buckets = self.buckets.write();
        let create = || Arc::new(Bucket::since(self.listed.load(Ordering::SeqCst)));
        buckets
            .entry(resource_prefix.into())
            .or_insert_with(create)
            .clone()
    }

    /// Sets the shape of a resource's objects, and rebuilds those already cached. If it had a shape before, its watches
    /// end: their clients hold objects of that shape, and would write them back.
    pub(crate) fn set_shape(&self, resource_prefix: &str, shape: ObjectShape) {
        let bucket = self.bucket(resource_prefix);
        faults::fatal(|| {
            self.shapes.set(resource_prefix, shape, |shape, is_change| {
                bucket.reshape(shape);
                if is_change {
                    bucket.end_watches(self.revision());
                }
            });
        });
    }

    /// Returns the lease for a write of a resource, which starts the TTL again; 0 if its objects do not expire.
    ///
    /// # Errors
    /// The store cannot be written.
    pub async fn lease(&self, resource_prefix: &str) -> Result<i64, StoreError> {
        if resource_prefix != EVENTS || self.event_ttl <= 0 {
            return Ok(0);
        }
        self.leases.of(&self.store, self.event_ttl).await
    }

    /// Returns the revision that the cache has reached.
    #[must_use]
    pub fn revision(&self) -> i64 {
        *self.revision.borrow()
    }

    /// Returns a receiver that is notified whenever the cache's revision advances.
    #[must_use]
    pub fn progress(&self) -> watch::Receiver<i64> {
        self.revision.subscribe()
    }

    /// Returns whether the initial list has been applied.
    #[must_use]
    pub fn is_filled(&self) -> bool {
        self.revision() > 0
    }

    /// Waits until the initial list has been applied.
    pub(crate) async fn filled(&self) {
        let mut progress = self.progress();
        // The sender lives as long as this cache does.
        let _ = progress.wait_for(|revision| *revision > 0).await;
    }

    /// Returns a resource's objects and their revision, no older than the cache was when the call began.
    #[must_use]
    pub fn snapshot(&self, resource_prefix: &str) -> Snapshot {
        let bucket = self.bucket(resource_prefix);
        // Read first, so that the bucket has all changes up to this revision.
        let revision = self.revision();
        bucket.snapshot(revision)
    }

    /// As [`Cache::snapshot`], with only the objects that may have a field's value.
    pub(crate) fn snapshot_where(&self, resource_prefix: &str, field: &FieldValue) -> Snapshot {
        let bucket = self.bucket(resource_prefix);
        bucket.snapshot_where(self.revision(), field)
    }

    /// Waits until the cache is as fresh as the store is now (a linearizable read).
    ///
    /// # Errors
    /// The store cannot be read.
    pub async fn catch_up(&self) -> Result<i64, StoreError> {
        fresh::catch_up(self).await
    }

    /// Waits until the cache has reached a revision.
    ///
    /// # Errors
    /// The wait timed out after a few seconds, so the revision is taken to be in the future.
    pub async fn reach(&self, revision: i64) -> Result<(), NotFresh> {
        fresh::reach(self, revision, fresh::BLOCK_TIMEOUT).await
    }
}
