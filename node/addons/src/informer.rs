//! Informers for controllers that recompute their whole state on any change.

use std::fmt::Debug;
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::FutureExt as _;
use kube::runtime::watcher::Config;
use kube::{Api, Resource};
use reconcile::informer::{self, Change, Key, Store};
use serde::de::DeserializeOwned;
use tokio::sync::Notify;
use tokio::task::AbortHandle;

/// The delay before a failed reconcile is retried.
pub const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// Wakes a controller when one of its informers has a change.
#[derive(Clone, Default)]
pub struct Changes(Arc<Notify>);

impl Changes {
    /// Starts an informer that keeps what `extract` takes from each object. An update that leaves this unchanged
    /// wakes nothing.
    pub fn watch<K, T>(
        &self,
        api: Api<K>,
        config: Config,
        extract: impl Fn(K) -> T + Send + Sync + 'static,
    ) -> Informer<T>
    where
        K: Resource + Clone + DeserializeOwned + Debug + Send + Sync + 'static,
        T: PartialEq + Send + Sync + 'static,
    {
        let (store, wake) = (Store::<T>::default(), self.0.clone());
        let is_dirty = Arc::new(AtomicBool::new(false));
        let (cache, dirty) = (store.clone(), is_dirty.clone());
        let following = async move {
            let differs = AtomicBool::new(true);
            let compare = |object: K| {
                let old = cache.get(&Key::of(object.meta()));
                let new = extract(object);
                differs.store(old.as_deref() != Some(&new), Ordering::Relaxed);
                new
            };
            let notify = |change| {
                if differs.load(Ordering::Relaxed) || !matches!(change, Change::Applied(..)) {
                    dirty.store(true, Ordering::Release);
                    wake.notify_one();
                }
            };
            informer::follow(api, config, cache.clone(), compare, notify).await;
        };
        // Boxed, so that all kinds share one type of task.
        let task = tokio::spawn(following.boxed());
        Informer {
            store,
            is_dirty,
            task: task.abort_handle(),
        }
    }

    /// Triggers a reconcile.
    pub fn notify(&self) {
        self.0.notify_one();
    }

    /// Waits for a change since the last call, or for the timeout.
    pub async fn wait(&self, timeout: Option<Duration>) {
        match timeout {
            Some(timeout) => drop(tokio::time::timeout(timeout, self.0.notified()).await),
            None => self.0.notified().await,
        }
    }
}

/// A cache that is kept in sync until it is dropped.
pub struct Informer<T> {
    store: Store<T>,
    is_dirty: Arc<AtomicBool>,
    task: AbortHandle,
}

impl<T> Informer<T> {
    /// Whether the cache has changed since the last call.
    pub fn take_dirty(&self) -> bool {
        self.is_dirty.swap(false, Ordering::AcqRel)
    }
}

impl<T> Deref for Informer<T> {
    type Target = Store<T>;

    fn deref(&self) -> &Store<T> {
        &self.store
    }
}

impl<T> Drop for Informer<T> {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Fills `slot` while it is needed, and empties it otherwise.
pub fn on_demand<T>(
    slot: &mut Option<T>,
    is_needed: bool,
    start: impl FnOnce() -> T,
) -> Option<&T> {
    match is_needed {
        true => Some(slot.get_or_insert_with(start)),
        false => {
            *slot = None;
            None
        }
    }
}

/// For watches of an API server in this process, whose connection cannot die unnoticed: they are renewed less often.
#[must_use]
pub fn in_process() -> Config {
    informer::config().timeout(290)
}
