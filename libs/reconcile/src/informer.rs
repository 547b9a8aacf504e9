//! Informers: a local cache of a resource's objects, reduced to the fields of interest, with change notifications.
//!
//! A change is reported after the store has it. An object that disappeared while the watch was down is reported as
//! deleted; one that was deleted and recreated under its name is reported as both. An object that cannot be decoded
//! keeps its last decoded state, if it has one.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::sync::Arc;

use kube::Client;
use kube::api::{Api, ApiResource, DynamicObject, GroupVersionKind};
use kube::core::{ObjectMeta, PartialObjectMeta};
use kube::runtime::watcher;
use parking_lot::RwLock;
use serde::de::DeserializeOwned;
use tokio::sync::watch;

use crate::KeyMap;
use crate::decode::Lenient;
use crate::discovery::Resource;
use crate::list_watch::{self, Event};

/// The namespace and name of an object.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key {
    /// Its namespace; empty for objects of the cluster.
    pub namespace: String,
    /// The object's name.
    pub name: String,
}

impl Key {
    /// The key of the object with this metadata.
    #[must_use]
    pub fn of(metadata: &ObjectMeta) -> Self {
        Self {
            namespace: metadata.namespace.clone().unwrap_or_default(),
            name: metadata.name.clone().unwrap_or_default(),
        }
    }
}

/// As `namespace/name`, or `name` for a cluster-scoped object.
impl std::fmt::Display for Key {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.namespace.as_str() {
            "" => out.write_str(&self.name),
            namespace => write!(out, "{namespace}/{}", self.name),
        }
    }
}

/// What happened to an object.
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
    entries: Arc<RwLock<KeyMap<Entry<T>>>>,
    /// The UIDs of objects whose latest state cannot be decoded.
    undecodable: Arc<RwLock<KeyMap<String>>>,
    synced: watch::Sender<bool>,
}

#[derive(Debug)]
struct Entry<T> {
    uid: String,
    object: Arc<T>,
}

impl<T> Clone for Store<T> {
    fn clone(&self) -> Self {
        Self {
            entries: self.entries.clone(),
            undecodable: self.undecodable.clone(),
            synced: self.synced.clone(),
        }
    }
}

impl<T> Default for Store<T> {
    fn default() -> Self {
        Self {
            entries: Arc::default(),
            undecodable: Arc::default(),
            synced: watch::Sender::new(false),
        }
    }
}

impl<T> Store<T> {
    /// What is known of one object.
    #[must_use]
    pub fn get(&self, key: &Key) -> Option<Arc<T>> {
        let entries = self.entries.read();
        entries.get(key).map(|entry| entry.object.clone())
    }

    /// All objects, by namespace and name.
    #[must_use]
    pub fn all(&self) -> Vec<(Key, Arc<T>)> {
        let entries = self.entries.read();
        let copy = |(key, entry): (&Key, &Entry<T>)| (key.clone(), entry.object.clone());
        entries.iter().map(copy).collect()
    }

    /// The objects of a namespace, by name.
    #[must_use]
    pub fn within(&self, namespace: &str) -> Vec<(Key, Arc<T>)> {
        let entries = self.entries.read();
        entries
            .within(namespace)
            .map(|(key, entry)| (key.clone(), entry.object.clone()))
            .collect()
    }

    /// Whether no object is known.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.entries.read().is_empty()
    }

    /// Whether an object with this UID exists but cannot be decoded. Check this before cleaning up after an object
    /// that the store does not have.
    #[must_use]
    pub fn has_undecodable(&self, uid: &str) -> bool {
        self.undecodable.read().iter().any(|(_, it)| it == uid)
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

    fn apply(&self, key: Key, uid: String, object: T, tell: &mut impl FnMut(Change<T>)) {
        let object = Arc::new(object);
        let entry = Entry {
            uid: uid.clone(),
            object: object.clone(),
        };
        let old = self.entries.write().insert(key.clone(), entry);
        self.undecodable.write().remove(&key);
        if let Some(old) = old
            && old.uid != uid
        {
            tell(Change::Deleted(key.clone(), old.object));
        }
        tell(Change::Applied(key, object));
    }

    fn mark_undecodable(&self, key: Key, uid: String, tell: &mut impl FnMut(Change<T>)) {
        let is_replaced = self
            .entries
            .read()
            .get(&key)
            .is_some_and(|old| old.uid != uid);
        if is_replaced {
            self.delete(&key, tell);
        }
        self.undecodable.write().insert(key, uid);
    }

    fn delete(&self, key: &Key, tell: &mut impl FnMut(Change<T>)) {
        self.undecodable.write().remove(key);
        let old = self.entries.write().remove(key);
        if let Some(old) = old {
            tell(Change::Deleted(key.clone(), old.object));
        }
    }

    fn retain(&self, seen: &BTreeSet<Key>, tell: &mut impl FnMut(Change<T>)) {
        let mut gone = missing_from(seen, &mut self.entries.read().keys());
        gone.extend(missing_from(seen, &mut self.undecodable.read().keys()));
        for key in gone {
            self.delete(&key, tell);
        }
        self.synced.send_replace(true);
        tell(Change::Synced);
    }
}

fn missing_from(seen: &BTreeSet<Key>, keys: &mut dyn Iterator<Item = &Key>) -> Vec<Key> {
    keys.filter(|key| !seen.contains(*key)).cloned().collect()
}

/// How the loops watch: pages of 500 objects, with bookmarks.
#[must_use]
pub fn config() -> watcher::Config {
    watcher::Config::default()
}

/// The objects of a resource, as they come; all namespaces if `namespace` is empty.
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
    tell: impl FnMut(Change<T>),
) where
    K: kube::Resource + Clone + DeserializeOwned + Debug + Send + 'static,
{
    list_watch::run(api, config, handler(store, extract, tell)).await;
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
    let mut listed = None;
    move |event| digest(event, &store, &mut listed, &extract, &mut on_change)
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

/// Applies an event to the store. During a list, `listed` holds the keys that it has reported so far.
fn digest<K: kube::Resource, T>(
    event: Event<K>,
    store: &Store<T>,
    listed: &mut Option<BTreeSet<Key>>,
    extract: &impl Fn(K) -> T,
    tell: &mut impl FnMut(Change<T>),
) {
    let mut identify = |metadata: &ObjectMeta| {
        let key = Key::of(metadata);
        if let Some(listed) = listed.as_mut() {
            listed.insert(key.clone());
        }
        (key, metadata.uid.clone().unwrap_or_default())
    };
    match event {
        Event::Applied(object) => {
            let (key, uid) = identify(object.meta());
            store.apply(key, uid, extract(object), tell);
        }
        Event::Undecodable(metadata) => {
            let (key, uid) = identify(&metadata);
            store.mark_undecodable(key, uid, tell);
        }
        Event::Deleted(metadata) => store.delete(&Key::of(&metadata), tell),
        Event::ListStarted => *listed = Some(BTreeSet::new()),
        Event::ListDone(_) => store.retain(&listed.take().unwrap_or_default(), tell),
    }
}
