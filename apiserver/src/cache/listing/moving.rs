//! A listing that no compaction interrupts, however long it takes.
//!
//! Each page is read at the store's current revision, while a watch collects the last change of each key. Once the watch
//! has passed the last page, a key without a change is as it was read, and any other is as its change says.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::watch;

use super::{Listing, Page};
use crate::blocking;
use crate::cache::Cache;
use crate::storage::keys::after_prefix;
use crate::storage::{Change, StoreError, Stored, Watching};

/// The last state of each changed key; `None` if it was deleted.
type Changes = BTreeMap<Bytes, Option<Stored>>;

impl Listing {
    /// Returns the objects as of the end of this call.
    pub(in crate::cache) async fn despite_compactions(
        cache: &Arc<Cache>,
    ) -> Result<Self, StoreError> {
        let prefix = cache.prefix.as_bytes();
        let first = cache.store.revision(prefix).await?;
        let watching = cache
            .store
            .watch(prefix, &after_prefix(prefix), first + 1)
            .await?;
        let reached = watch::Sender::new(first);
        let reading = async {
            let listing = Self::at(cache, 0).await?;
            let last = cache.store.revision(prefix).await?;
            // The sender outlives this future.
            let _ = reached.subscribe().wait_for(|it| *it >= last).await;
            Ok::<_, StoreError>(listing)
        };
        let mut changes = Changes::new();
        let mut listing = tokio::select! {
            listing = reading => listing?,
            Err(error) = collect(cache, watching, &mut changes, &reached) => return Err(error),
        };
        listing.revision = *reached.borrow();
        blocking::for_objects(changes.len(), || listing.apply(cache, changes));
        Ok(listing)
    }

    fn apply(&mut self, cache: &Cache, changes: Changes) {
        for (resource_prefix, objects) in &mut self.entries {
            objects.retain(|object| {
                let key = format!("{}{resource_prefix}/{}", cache.prefix, object.key());
                !changes.contains_key(key.as_bytes())
            });
        }
        let written: Vec<Stored> = changes.into_values().flatten().collect();
        self.add(Page::decode(cache, &written));
    }
}

/// Records the changes of cached keys, and the revision up to which they are complete.
async fn collect(
    cache: &Cache,
    mut watching: Watching,
    changes: &mut Changes,
    reached: &watch::Sender<i64>,
) -> Result<Infallible, StoreError> {
    loop {
        let batch = watching.next_or_progress().await?;
        for change in batch.changes {
            if !cache.holds_key(change.key()) {
                continue;
            }
            match change {
                Change::Put(stored) => changes.insert(stored.key.clone(), Some(stored)),
                Change::Delete { key, .. } => changes.insert(key, None),
            };
        }
        reached.send_modify(|revision| *revision = batch.revision.max(*revision));
    }
}
