//! Periodic etcd compaction: discards revisions older than two intervals.
//!
//! API servers that share a store decide which of them compacts by a compare-and-swap on one key (Kubernetes'
//! `compact_rev_key`). A full store rejects that write, and needs the compaction most: all of its history is discarded.

use std::time::Duration;

use bytes::Bytes;
use tokio::sync::watch;

use crate::storage::{Store, StoreError, is_store_full};

/// The same key as in Kubernetes, so that both servers can share a store.
const KEY: &[u8] = b"compact_rev_key";

/// Compacts once in each interval, until `stop` turns true.
pub async fn run(store: Store, interval: Duration, mut stop: watch::Receiver<bool>) {
    if interval.is_zero() {
        return;
    }
    let mut round = Round::default();
    loop {
        tokio::select! {
            () = tokio::time::sleep(interval) => {}
            _ = stop.wait_for(|stopped| *stopped) => return,
        }
        match step(&store, &round).await {
            Ok(next) => round = next,
            Err(error) => tracing::warn!(%error, "failed to compact the store"),
        }
    }
}

/// The state recorded one interval ago.
#[derive(Clone, Copy, Debug, Default)]
struct Round {
    /// The revision of the key's last write; 0 before there is any.
    key: i64,
    /// The store's revision at that time.
    revision: i64,
}

/// Compacts up to the revision of one interval ago, unless another server has compacted meanwhile.
async fn step(store: &Store, last: &Round) -> Result<Round, StoreError> {
    let value = Bytes::from(last.revision.to_string());
    let outcome = match store.update(KEY, last.key, value, 0).await {
        Err(StoreError::Other(message)) if is_store_full(&message) => {
            compact(store, store.revision(KEY).await?).await?;
            return Ok(*last);
        }
        outcome => outcome?,
    };
    match outcome {
        Ok(revision) => {
            if last.revision > 0 {
                compact(store, last.revision).await?;
            }
            Ok(Round {
                key: revision,
                revision,
            })
        }
        Err(current) => {
            // Another server compacts in this interval.
            let key = current.stored.map_or(0, |stored| stored.revision);
            let revision = store.revision(KEY).await?;
            Ok(Round { key, revision })
        }
    }
}

async fn compact(store: &Store, revision: i64) -> Result<(), StoreError> {
    match store.compact(revision).await {
        Ok(()) => tracing::debug!(revision, "compacted the store"),
        Err(StoreError::Compacted) => {}
        Err(error) => return Err(error),
    }
    Ok(())
}
