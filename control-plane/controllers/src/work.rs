//! The worker loop shared by the controllers: reconciles keys from a work queue, and requeues failures with backoff.

use std::fmt::Debug;
use std::future::Future;
use std::hash::Hash;

use reconcile::queue::{Next, Queue};
use reconcile::run::until;
use reconcile::{Error, FailureLog};
use tokio_util::sync::CancellationToken;

/// Upstream's default of most flags `--concurrent-…-syncs`.
pub(crate) const WORKERS: usize = 5;

/// Hands keys to `sync`, up to `workers` at the same time. What fails is logged and retried with backoff. `resync`
/// lists the keys that are reconciled [without an event](crate::resync).
pub(crate) async fn work<K, F, Fut>(
    stop: &CancellationToken,
    queue: &Queue<K>,
    workers: usize,
    name: &'static str,
    resync: impl Fn() -> Vec<K>,
    sync: F,
) -> Result<(), Error>
where
    K: Clone + Eq + Hash + Debug,
    F: Fn(K) -> Fut,
    Fut: Future<Output = Result<Next, Error>>,
{
    let failures = &FailureLog::default();
    let handle = |key: K| {
        let syncing = sync(key.clone());
        async move { outcome(failures, name, &key, syncing.await) }
    };
    until(stop, async {
        match crate::resync::run(queue, workers, resync, handle).await {}
    })
    .await
}

/// Logs how the controller `name` fared with `key`, and returns what the queue does next. A conflict is a warning
/// only if it persists.
pub(crate) fn outcome(
    failures: &FailureLog,
    name: &str,
    key: &impl Debug,
    result: Result<Next, Error>,
) -> Next {
    const ACTION: &str = "reconcile";
    match &result {
        Ok(_) => failures.clear(ACTION, format_args!("{key:?} in {name}")),
        Err(error) if error.is_conflict() || error.is_namespace_terminating() => {
            failures.transient(ACTION, format_args!("{key:?} in {name}"), error);
        }
        Err(error) => failures.warn(ACTION, format_args!("{key:?} in {name}"), error),
    }
    result.unwrap_or(Next::Retry)
}
