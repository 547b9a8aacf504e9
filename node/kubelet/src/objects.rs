//! The watch-based ConfigMap and Secret cache. Each object has its own watch while a pod on this node references it,
//! because a node is not authorized to read any others.

use std::collections::HashMap;
use std::fmt::Debug;
use std::sync::{Arc, Weak};
use std::time::Duration;

use k8s_openapi::NamespaceResourceScope;
use kube::api::Api;
use kube::{Client, Resource};
use parking_lot::Mutex;
use reconcile::informer::{self, Key, Store};
use serde::de::DeserializeOwned;
use tokio::sync::Notify;
use tokio::task::JoinHandle;

/// How long a pod waits for an object's watch to sync.
const SYNC_TIMEOUT: Duration = Duration::from_secs(10);

/// All objects of one kind that are followed.
pub struct Objects<K> {
    client: Client,
    followed: Mutex<HashMap<Key, Weak<Followed<K>>>>,
}

/// An object that is followed; no longer when the last of these is dropped.
#[derive(Debug)]
pub struct Followed<K> {
    key: Key,
    store: Store<K>,
    /// Notified when the object changes.
    listeners: Arc<Mutex<Vec<Weak<Notify>>>>,
    task: JoinHandle<()>,
}

impl<K> Drop for Followed<K> {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl<K> Objects<K>
where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
    K: Clone + Debug + DeserializeOwned + Send + Sync + 'static,
{
    /// Nothing is followed yet.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self {
            client,
            followed: Mutex::new(HashMap::new()),
        }
    }

    /// Follows an object, and wakes `listener` when it changes.
    pub fn follow(&self, namespace: &str, name: &str, listener: &Arc<Notify>) -> Arc<Followed<K>> {
        let key = Key {
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        };
        let mut all = self.followed.lock();
        all.retain(|_, followed| followed.strong_count() > 0);
        let known = all.get(&key).and_then(Weak::upgrade);
        let followed = known.unwrap_or_else(|| {
            let followed = Arc::new(self.start(key.clone()));
            all.insert(key, Arc::downgrade(&followed));
            followed
        });
        followed.listeners.lock().push(Arc::downgrade(listener));
        followed
    }

    fn start(&self, key: Key) -> Followed<K> {
        let store = Store::default();
        let listeners: Arc<Mutex<Vec<Weak<Notify>>>> = Arc::default();
        let api: Api<K> = Api::namespaced(self.client.clone(), &key.namespace);
        let config = informer::config().fields(&format!("metadata.name={}", key.name));
        let task = {
            let (store, listeners) = (store.clone(), listeners.clone());
            tokio::spawn(async move {
                let tell = |_| {
                    listeners.lock().retain(|listener| {
                        let listener = listener.upgrade();
                        listener.inspect(|it| it.notify_one()).is_some()
                    });
                };
                informer::follow(api, config, store, |object| object, tell).await;
            })
        };
        Followed {
            key,
            store,
            listeners,
            task,
        }
    }
}

impl<K> Followed<K> {
    /// The object as it is now; `None` if there is none.
    ///
    /// # Errors
    ///
    /// If the server does not say in time.
    pub async fn get(&self) -> Result<Option<Arc<K>>, Late> {
        let synced = tokio::time::timeout(SYNC_TIMEOUT, self.store.synced()).await;
        synced.map_err(|_| Late)?;
        Ok(self.store.get(&self.key))
    }
}

/// The object's watch did not sync in time.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("failed to sync cache: timed out waiting for the condition")]
pub struct Late;
