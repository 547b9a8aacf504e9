//! Consistent reads from the watch cache.
//!
//! A read fetches only the store's current revision, and waits until the cache has reached it. Reads that arrive while
//! such a request is in flight cannot use its response, but share the next one.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use super::Cache;
use crate::storage::{ProgressRequester, StoreError};

/// How long a read waits for a revision to be reached (Kubernetes' `blockTimeout`).
pub(super) const BLOCK_TIMEOUT: Duration = Duration::from_secs(3);
/// How long the cache waits for a revision before it requests a progress notification. Changes arrive unprompted; only
/// revisions that touched no key of the cache need one.
const PROGRESS_REQUEST_DELAY: Duration = Duration::from_millis(1);
/// The interval between repeated progress requests.
const PROGRESS_REQUEST_INTERVAL: Duration = Duration::from_millis(100);

/// The pending revision request, and the handle for requesting watch progress.
#[derive(Debug, Default)]
pub(super) struct Fresh {
    next: Mutex<Option<Shared>>,
    /// Allows only one revision request in flight.
    in_flight: tokio::sync::Mutex<()>,
    progress_requester: Mutex<Option<ProgressRequester>>,
}

type RevisionResult = Option<Result<i64, StoreError>>;
type Shared = Arc<watch::Sender<RevisionResult>>;

/// The cache has not reached a revision in time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("Too large resource version: {asked}, current: {current}")]
pub struct NotFresh {
    /// The requested revision.
    pub asked: i64,
    /// The revision that the cache has reached.
    pub current: i64,
}

impl Fresh {
    pub(super) fn set_progress_requester(&self, progress_requester: ProgressRequester) {
        *self.progress_requester.lock() = Some(progress_requester);
    }

    fn request_progress(&self) {
        if let Some(progress_requester) = &*self.progress_requester.lock() {
            progress_requester.request_progress();
        }
    }
}

pub(super) async fn catch_up(cache: &Cache) -> Result<i64, StoreError> {
    let revision = store_revision(cache).await?;
    match reach(cache, revision, BLOCK_TIMEOUT).await {
        Ok(()) => Ok(revision),
        Err(error) => Err(StoreError::Unavailable(format!(
            "timed out waiting for the watch cache: at revision {}, need {}",
            error.current, error.asked
        ))),
    }
}

/// The store's revision at some moment within this call.
pub(super) async fn store_revision(cache: &Cache) -> Result<i64, StoreError> {
    let (shared, is_first) = {
        let mut next = cache.fresh.next.lock();
        match &*next {
            Some(shared) => (shared.clone(), false),
            None => {
                let shared = Shared::new(watch::Sender::new(None));
                *next = Some(shared.clone());
                (shared, true)
            }
        }
    };
    if !is_first {
        let mut response = shared.subscribe();
        drop(shared);
        let Ok(result) = response.wait_for(Option::is_some).await else {
            // The read that was to send the request was cancelled.
            return Box::pin(store_revision(cache)).await;
        };
        return result.clone().unwrap_or(Ok(0));
    }
    let _guard = InFlightGuard {
        cache,
        shared: &shared,
    };
    let _in_flight = cache.fresh.in_flight.lock().await;
    // Reads that arrive from now on need a later revision.
    close_to_joiners(cache, &shared);
    let response = cache.store.revision(cache.prefix.as_bytes()).await;
    shared.send_replace(Some(response.clone()));
    response
}

/// Closes an in-flight revision request to new joiners, even if the future that was to send it is dropped.
struct InFlightGuard<'a> {
    cache: &'a Cache,
    shared: &'a Shared,
}

impl Drop for InFlightGuard<'_> {
    fn drop(&mut self) {
        close_to_joiners(self.cache, self.shared);
    }
}

fn close_to_joiners(cache: &Cache, shared: &Shared) {
    let mut next = cache.fresh.next.lock();
    if next.as_ref().is_some_and(|next| Arc::ptr_eq(next, shared)) {
        *next = None;
    }
}

pub(super) async fn reach(cache: &Cache, revision: i64, limit: Duration) -> Result<(), NotFresh> {
    let mut progress = cache.progress();
    if *progress.borrow_and_update() >= revision {
        return Ok(());
    }
    let end = Instant::now() + limit;
    let mut until = Instant::now() + PROGRESS_REQUEST_DELAY;
    loop {
        let waited = timeout_at(until.min(end), progress.wait_for(|now| *now >= revision)).await;
        if waited.is_ok() {
            return Ok(());
        }
        cache.fresh.request_progress();
        if Instant::now() >= end {
            return Err(NotFresh {
                asked: revision,
                current: cache.revision(),
            });
        }
        until = Instant::now() + PROGRESS_REQUEST_INTERVAL;
    }
}
