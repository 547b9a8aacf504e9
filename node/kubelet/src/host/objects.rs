//! The watch-based ConfigMap and Secret cache. Each object has its own watch while a pod on this node references it,
//! because a node is not authorized to read any others.

use std::collections::HashMap;
use std::fmt::Debug;
use std::sync::{Arc, Weak};
use std::time::Duration;

use k8s_openapi::NamespaceResourceScope;
use kube::api::{Api, ObjectMeta};
use kube::runtime::watcher;
use kube::{Client, Resource};
use parking_lot::Mutex;
use reconcile::informer::{self, Key, Store};
use serde::de::DeserializeOwned;
use tokio::sync::Notify;
use tokio::task::JoinHandle;

/// How long a pod waits for an object's watch to sync.
const SYNC_TIMEOUT: Duration = Duration::from_secs(10);

/// The watch-based cache of the referenced objects of one kind.
pub(crate) struct Objects<K> {
    client: Client,
    watched: Mutex<HashMap<Key, Weak<Watched<K>>>>,
}

/// A watched object. The watch ends when the last handle is dropped.
#[derive(Debug)]
pub(crate) struct Watched<K> {
    key: Key,
    store: Store<K>,
    /// Notified when the object changes.
    listeners: Arc<Mutex<Vec<Weak<Notify>>>>,
    task: JoinHandle<()>,
}

impl<K> Watched<K> {
    /// Also forgets the listeners that are gone, since an object that never changes would keep them for good.
    fn add_listener(&self, listener: &Arc<Notify>) {
        let mut listeners = self.listeners.lock();
        listeners.retain(|it| it.strong_count() > 0);
        listeners.push(Arc::downgrade(listener));
    }
}

impl<K> Drop for Watched<K> {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl<K> Objects<K>
where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
    K: Clone + Debug + DeserializeOwned + Send + Sync + 'static,
{
    /// Creates a cache without watches.
    #[must_use]
    pub(crate) fn new(client: Client) -> Self {
        Self {
            client,
            watched: Mutex::new(HashMap::new()),
        }
    }

    /// Watches an object, and wakes `listener` when it changes.
    pub(crate) fn watch(
        &self,
        namespace: &str,
        name: &str,
        listener: &Arc<Notify>,
    ) -> Arc<Watched<K>> {
        let key = Key {
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        };
        let mut all = self.watched.lock();
        all.retain(|_, watched| watched.strong_count() > 0);
        let known = all.get(&key).and_then(Weak::upgrade);
        let watched = known.unwrap_or_else(|| {
            let watched = Arc::new(self.start(key.clone()));
            all.insert(key, Arc::downgrade(&watched));
            watched
        });
        watched.add_listener(listener);
        watched
    }

    fn start(&self, key: Key) -> Watched<K> {
        let api = Api::namespaced(self.client.clone(), &key.namespace);
        let config = informer::config().fields(&format!("metadata.name={}", key.name));
        Watched::start(api, config, key)
    }
}

/// All objects of a cluster-scoped kind, watched only while a pod needs them.
pub(crate) struct Collection<K>(Mutex<Weak<Watched<K>>>);

impl<K> Collection<K>
where
    K: Resource<DynamicType = ()> + Clone + Debug + DeserializeOwned + Send + Sync + 'static,
{
    pub(crate) fn new() -> Self {
        Self(Mutex::default())
    }

    /// Watches the collection, and wakes `listener` when it changes.
    pub(crate) fn watch(&self, client: &Client, listener: &Arc<Notify>) -> Arc<Watched<K>> {
        let mut known = self.0.lock();
        let watched = known.upgrade().unwrap_or_else(|| {
            let api = Api::all(client.clone());
            Arc::new(Watched::start(
                api,
                informer::config(),
                Key::of(&ObjectMeta::default()),
            ))
        });
        *known = Arc::downgrade(&watched);
        watched.add_listener(listener);
        watched
    }
}

impl<K> Watched<K>
where
    K: Resource<DynamicType = ()> + Clone + Debug + DeserializeOwned + Send + Sync + 'static,
{
    fn start(api: Api<K>, config: watcher::Config, key: Key) -> Self {
        let store = Store::default();
        let listeners: Arc<Mutex<Vec<Weak<Notify>>>> = Arc::default();
        let task = {
            let (store, listeners) = (store.clone(), listeners.clone());
            tokio::spawn(async move {
                let notify = |_| {
                    listeners.lock().retain(|listener| {
                        let listener = listener.upgrade();
                        listener.inspect(|it| it.notify_one()).is_some()
                    });
                };
                informer::follow(api, config, store, |object| object, notify).await;
            })
        };
        Self {
            key,
            store,
            listeners,
            task,
        }
    }
}

impl<K> Watched<K> {
    /// The current object; `None` if it does not exist.
    ///
    /// # Errors
    ///
    /// If the initial sync times out.
    pub(crate) async fn get(&self) -> Result<Option<Arc<K>>, SyncTimeout> {
        Ok(self.synced().await?.get(&self.key))
    }

    /// All objects of a [`Collection`].
    pub(crate) async fn all(&self) -> Result<Vec<Arc<K>>, SyncTimeout> {
        let all = self.synced().await?.all();
        Ok(all.into_iter().map(|(_, object)| object).collect())
    }

    async fn synced(&self) -> Result<&Store<K>, SyncTimeout> {
        let synced = tokio::time::timeout(SYNC_TIMEOUT, self.store.synced()).await;
        synced.map(|()| &self.store).map_err(|_| SyncTimeout)
    }
}

/// The object's watch did not sync in time.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("failed to sync cache: timed out waiting for the condition")]
pub(crate) struct SyncTimeout;

#[cfg(test)]
#[tokio::test]
async fn the_listeners_of_deleted_pods_do_not_pile_up() {
    let watched = Watched::<k8s_openapi::api::core::v1::Secret> {
        key: Key::default(),
        store: Store::default(),
        listeners: Arc::default(),
        task: tokio::spawn(async {}),
    };
    let lasting = Arc::default();
    watched.add_listener(&lasting);
    for _ in 0..10 {
        watched.add_listener(&Arc::default());
    }
    assert_eq!(watched.listeners.lock().len(), 2);
}
