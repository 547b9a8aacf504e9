//! Periodic resync: each controller reconciles all its objects now and then, which makes up for a change that none of
//! its event handlers covers.
//!
//! Keys come from the informers' caches. They are enqueued at a bounded rate, so that a larger cluster makes a pass
//! longer, and an event never waits behind more than a batch.

#[cfg(test)]
mod tests;

use std::convert::Infallible;
use std::fmt::Debug;
use std::hash::Hash;
use std::time::Duration;

use reconcile::informer::{Key, Store};
use reconcile::queue::{Next, Queue};
use tokio::time::sleep;

/// The time between the end of a pass and the start of the next.
const PERIOD: Duration = Duration::from_secs(300);
/// Keys that are enqueued together.
const BATCH: usize = 50;
const BATCH_INTERVAL: Duration = Duration::from_secs(5);

/// As [`Queue::run`], and enqueues `keys` periodically.
pub(crate) async fn run<K, Fut>(
    queue: &Queue<K>,
    workers: usize,
    keys: impl Fn() -> Vec<K>,
    handle: impl Fn(K) -> Fut,
) -> Infallible
where
    K: Clone + Eq + Hash + Debug,
    Fut: Future<Output = Next>,
{
    tokio::select! {
        never = queue.run(workers, handle) => never,
        never = enqueue_periodically(queue, keys) => never,
    }
}

/// The keys of the objects in `store` that are `wanted`.
pub(crate) fn keys<T>(store: &Store<T>, wanted: impl Fn(&T) -> bool) -> Vec<Key> {
    let all = store.all().into_iter();
    all.filter_map(|(key, object)| wanted(&object).then_some(key))
        .collect()
}

/// The names in the keys of cluster-scoped objects.
pub(crate) fn names(keys: Vec<Key>) -> Vec<String> {
    keys.into_iter().map(|key| key.name).collect()
}

async fn enqueue_periodically<K: Clone + Eq + Hash>(
    queue: &Queue<K>,
    keys: impl Fn() -> Vec<K>,
) -> Infallible {
    loop {
        sleep(PERIOD).await;
        for (count, key) in (1..).zip(keys()) {
            queue.add(key);
            if count % BATCH == 0 {
                sleep(BATCH_INTERVAL).await;
            }
        }
    }
}
