//! Periodic etcd compaction: discards revisions older than two intervals, and newer ones if they threaten the quota.
//!
//! API servers that share a store decide which of them compacts by a compare-and-swap on one key (Kubernetes'
//! `compact_rev_key`). A full store rejects that write, and needs the compaction most: all of its history is discarded.

#[cfg(test)]
mod tests;

use std::time::Duration;

use bytes::Bytes;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::storage::{Store, StoreError, is_store_full};

/// The same key as in Kubernetes, so that both servers can share a store.
const KEY: &[u8] = b"compact_rev_key";
/// How often the store's size is checked. A compaction for size keeps this much history.
const CHECK_INTERVAL: Duration = Duration::from_secs(15);
/// An almost full store is compacted after this many checks, so that deleting objects soon helps.
const CHECKS_WHEN_ALMOST_FULL: u32 = 4;
/// From this share of its quota on, a store is reported as almost full.
pub const ALMOST_FULL_PERCENT: i64 = 80;

/// The size at which a store with this quota is almost full.
#[must_use]
pub fn almost_full(quota: i64) -> i64 {
    quota / 100 * ALMOST_FULL_PERCENT
}

/// Compacts at least once in each interval, until `stop` turns true.
pub async fn run(store: Store, interval: Duration, mut stop: watch::Receiver<bool>) {
    if interval.is_zero() {
        return;
    }
    tokio::select! {
        () = compact_repeatedly(&store, interval) => {}
        _ = stop.wait_for(|stopped| *stopped) => {}
    }
}

async fn compact_repeatedly(store: &Store, interval: Duration) {
    let mut round = Round::default();
    let mut growth = Growth::default();
    loop {
        let outcome = match timeout(interval, growth.until_excessive(store, CHECK_INTERVAL)).await {
            Ok(revision) => step_early(store, revision).await,
            Err(_) => step(store, &round).await,
        };
        match outcome {
            Ok(next) => round = next,
            Err(error) => tracing::warn!(%error, "failed to compact the store"),
        }
    }
}

/// How the store has grown since the last compaction for size.
#[derive(Debug, Default)]
struct Growth {
    /// The smallest size since then. It stands for the live objects, which no compaction frees.
    smallest: Option<i64>,
    /// The store's revision at the last check.
    revision: i64,
    /// The checks that have found it almost full, since it last was not.
    checks_almost_full: u32,
}

impl Growth {
    /// Waits until a compaction is needed, and returns the revision of one check earlier.
    async fn until_excessive(&mut self, store: &Store, check_interval: Duration) -> i64 {
        loop {
            sleep(check_interval).await;
            // The regular compaction reports an unreachable store.
            let Ok(status) = store.status().await else {
                continue;
            };
            let revision = status.header.map_or(0, |header| header.revision);
            let previous = std::mem::replace(&mut self.revision, revision);
            if self.record(status.db_size_in_use, status.db_size_quota) {
                // A restored store may be at an earlier revision.
                return previous.min(revision);
            }
        }
    }

    /// Returns whether the store has used up half of the room that it had, or has been almost full for a while. A fixed threshold would leave a store with
    /// many live objects without any history. etcd before 3.6 reports no quota.
    fn record(&mut self, size: i64, quota: i64) -> bool {
        let smallest = self.smallest.unwrap_or(size).min(size);
        // History alone should not raise the warning, which asks the user to delete objects.
        let warning = almost_full(quota);
        let limit = if smallest < warning { warning } else { quota };
        let has_grown = size - smallest > (limit - size).max(0);
        self.checks_almost_full = if size < warning {
            0
        } else {
            self.checks_almost_full + 1
        };
        let is_due = self.checks_almost_full > 0
            && self
                .checks_almost_full
                .is_multiple_of(CHECKS_WHEN_ALMOST_FULL);
        let is_excessive = quota > 0 && (has_grown || is_due);
        self.smallest = Some(if is_excessive { size } else { smallest });
        is_excessive
    }
}

/// Compacts up to `revision`, whichever server's turn it is.
async fn step_early(store: &Store, revision: i64) -> Result<Round, StoreError> {
    tracing::info!(
        revision,
        "compacting the store early to stay within its quota"
    );
    let (stored, _) = store.get(KEY).await?;
    let key = stored.map_or(0, |stored| stored.revision);
    step(store, &Round { key, revision }).await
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
