//! Informers: a local cache of a resource's objects, reduced to the fields of interest, with change notifications.
//!
//! A change is reported after the store has it. An object that disappeared while the watch was down is reported as
//! deleted; one that was deleted and recreated under its name is reported as both. An object that cannot be decoded
//! keeps its last decoded state, if it has one.

pub mod cache;
#[cfg(test)]
mod tests;

use std::fmt::Debug;
use std::sync::Arc;

use kube::Client;
use kube::api::{Api, ApiResource, DynamicObject, GroupVersionKind};
use kube::core::PartialObjectMeta;
use kube::runtime::watcher;
use parking_lot::RwLock;
use serde::de::DeserializeOwned;
use tokio::sync::watch;

use crate::decode::Lenient;
pub use crate::key::Key;
use crate::list_watch::{self, Event};
use crate::resource::Resource;
use cache::{Cache, ObjectVersion, Origin};

/// A change of a [`Store`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change<T> {
    /// The object was added or updated.
    Applied(Key, Arc<T>),
    /// The object was deleted; this is its last state.
    Deleted(Key, Arc<T>),
    /// All objects of the initial list have been reported.
    Synced,
}

/// An informer's cache of one resource. Clones share the same store.
#[derive(Debug)]
pub struct Store<T> {
    cache: Arc<RwLock<Cache<T>>>,
    synced: watch::Sender<bool>,
}

impl<T> Clone for Store<T> {
    fn clone(&self) -> Self {
        Self {
            cache: self.cache.clone(),
            synced: self.synced.clone(),
        }
    }
}

impl<T> Default for Store<T> {
    fn default() -> Self {
        Self {
            cache: Arc::default(),
            synced: watch::Sender::new(false),
        }
    }
}

impl<T> Store<T> {
    /// The cached object with this key.
    #[must_use]
    pub fn get(&self, key: &Key) -> Option<Arc<T>> {
        self.cache.read().get(key).cloned()
    }

    /// All objects, by namespace and name.
    #[must_use]
    pub fn all(&self) -> Vec<(Key, Arc<T>)> {
        self.cache.read().iter().map(cloned).collect()
    }

    /// The objects of a namespace, by name.
    #[must_use]
    pub fn within(&self, namespace: &str) -> Vec<(Key, Arc<T>)> {
        self.cache.read().within(namespace).map(cloned).collect()
    }

    /// Whether no object is known.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.cache.read().is_empty()
    }

    /// Whether an object with this UID exists but cannot be decoded. Check this before cleaning up after an object
    /// that the store does not have.
    #[must_use]
    pub fn has_undecodable(&self, uid: &str) -> bool {
        let cache = self.cache.read();
        cache
            .undecodable()
            .any(|(_, it)| it.uid.as_deref().unwrap_or_default() == uid)
    }

    /// Whether the initial list is complete.
    #[must_use]
    pub fn is_synced(&self) -> bool {
        *self.synced.borrow()
    }

    /// Waits until the initial list is complete.
    pub async fn synced(&self) {
        let mut synced = self.synced.subscribe();
        // The sender lives in `self`, so that waiting cannot fail.
        let _ = synced.wait_for(|synced| *synced).await;
    }

    /// Applies an event, and then reports the changes without holding the lock.
    fn handle<K: kube::Resource>(
        &self,
        event: Event<K>,
        extract: &dyn Fn(K) -> T,
        on_change: &mut dyn FnMut(Change<T>),
    ) {
        let is_synced = matches!(event, Event::ListDone(_));
        let updates = match event {
            Event::Applied(object) => {
                let version = ObjectVersion::of(object.meta());
                let object = Arc::new(extract(object));
                self.cache.write().insert(version, Origin::Watch, object)
            }
            Event::Undecodable(metadata) => self
                .cache
                .write()
                .insert_undecodable(metadata, Origin::Watch),
            Event::Deleted(metadata) => self.cache.write().remove(&metadata),
            Event::ListStarted => return self.cache.write().start_list(),
            Event::ListDone(version) => self.cache.write().finish_list(&version),
        };
        for update in updates {
            match (update.old, update.new) {
                (_, Some(new)) => on_change(Change::Applied(update.key, new)),
                (Some(old), None) => on_change(Change::Deleted(update.key, old)),
                (None, None) => {}
            }
        }
        if is_synced {
            self.synced.send_replace(true);
            on_change(Change::Synced);
        }
    }
}

fn cloned<T>((key, object): (&Key, &Arc<T>)) -> (Key, Arc<T>) {
    (key.clone(), object.clone())
}

/// The default list-watch options: pages of 500 objects, with bookmarks.
#[must_use]
pub fn config() -> watcher::Config {
    watcher::Config::default()
}

/// The untyped API of a resource; all namespaces if `namespace` is empty.
#[must_use]
pub fn object_api(client: &Client, resource: &Resource, namespace: &str) -> Api<DynamicObject> {
    let resource_type = api_resource(resource);
    if namespace.is_empty() {
        Api::all_with(client.clone(), &resource_type)
    } else {
        Api::namespaced_with(client.clone(), namespace, &resource_type)
    }
}

/// As [`object_api`], for single requests, whose responses may hold values that need [`Lenient`].
#[must_use]
pub fn lenient_api(
    client: &Client,
    resource: &Resource,
    namespace: &str,
) -> Api<Lenient<DynamicObject>> {
    let resource_type = api_resource(resource);
    if namespace.is_empty() {
        Api::all_with(client.clone(), &resource_type)
    } else {
        Api::namespaced_with(client.clone(), namespace, &resource_type)
    }
}

/// The metadata of a resource's objects.
#[must_use]
pub fn metadata_api(
    client: &Client,
    resource: &Resource,
    namespace: &str,
) -> Api<PartialObjectMeta<DynamicObject>> {
    let resource_type = api_resource(resource);
    if namespace.is_empty() {
        Api::all_with(client.clone(), &resource_type)
    } else {
        Api::namespaced_with(client.clone(), namespace, &resource_type)
    }
}

fn api_resource(resource: &Resource) -> ApiResource {
    let kind = GroupVersionKind::gvk(&resource.group, &resource.version, &resource.kind);
    ApiResource::from_gvk_with_plural(&kind, &resource.plural)
}

/// Keeps `store` in sync with the server and reports changes, for as long as it is polled. See
/// [`list_watch`] for how it recovers from failures.
pub async fn follow<K, T>(
    api: Api<K>,
    config: watcher::Config,
    store: Store<T>,
    extract: impl Fn(K) -> T,
    on_change: impl FnMut(Change<T>),
) where
    K: kube::Resource + Clone + DeserializeOwned + Debug + Send + 'static,
{
    list_watch::run(api, config, handler(store, extract, on_change)).await;
}

/// As [`follow`], without the cost of decoding `metadata.managedFields`.
pub async fn follow_without_managed_fields<K, T>(
    api: Api<K>,
    config: watcher::Config,
    store: Store<T>,
    extract: impl Fn(K) -> T,
    on_change: impl FnMut(Change<T>),
) where
    K: kube::Resource + DeserializeOwned,
{
    let handle = handler(store, extract, on_change);
    list_watch::run_with(api, config, list_watch::ManagedFields::Drop, handle).await;
}

fn handler<K: kube::Resource, T>(
    store: Store<T>,
    extract: impl Fn(K) -> T,
    mut on_change: impl FnMut(Change<T>),
) -> impl FnMut(Event<K>) {
    move |event| store.handle(event, &extract, &mut on_change)
}

/// Waits until `check` returns a value for the object `name`, which it is given as `None` while there is none.
pub async fn wait_for<K, T>(api: Api<K>, name: &str, check: impl Fn(Option<&K>) -> Option<T>) -> T
where
    K: kube::Resource + Clone + DeserializeOwned + Debug + Send + Sync + 'static,
{
    let (store, changed) = (Store::default(), tokio::sync::Notify::new());
    let config = config().fields(&format!("metadata.name={name}"));
    let following = follow(
        api,
        config,
        store.clone(),
        |object| object,
        |_| changed.notify_one(),
    );
    let mut following = std::pin::pin!(following);
    loop {
        tokio::select! {
            () = &mut following => {}
            () = changed.notified() => {}
        }
        let object = store.all().pop().map(|(_, object)| object);
        if let Some(value) = check(object.as_deref()) {
            return value;
        }
    }
}
