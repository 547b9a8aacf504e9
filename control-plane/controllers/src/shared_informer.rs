//! The shared informer: one write-through cache per kind, used by all controllers of a process.
//!
//! ```text
//! reconcile::list_watch ─▶ cache ─▶ listeners: the controllers' work queues
//! create, replace, patch, delete ─▶ cache     (every controller sees a write as soon as it returns)
//! ```
//!
//! A controller decides from the cache. The cache holds the response to a write before the watch event arrives, so no
//! controller repeats a write, and none needs client-go's expectations. The [`Cache`] is that of every informer; this module
//! adds listeners, indexes and writes.
//!
//! One list-watch runs from the first listener on, until the last one is dropped.
//!
//! An object that cannot be decoded keeps its last decoded state. If it has none it is missing from the cache, so
//! a controller calls [`SharedInformer::check_decodable`] before it treats a missing object as deleted.

mod index;
#[cfg(test)]
mod tests;
mod write;

use std::collections::HashSet;
use std::convert::Infallible;
use std::fmt::Debug;
use std::sync::Arc;

use faults::Unit;
use jiff::Timestamp;
use kube::core::ObjectMeta;
use kube::{Client, Resource};
use parking_lot::{Mutex, RwLock};
use reconcile::Error;
use reconcile::informer::cache::{Cache, Freshness, ObjectVersion, Origin, Update};
use reconcile::informer::{self, Key};
use reconcile::list_watch::{self, Event};
use tokio::sync::watch;
use tokio::task::AbortHandle;

use crate::intern::Interner;
pub(crate) use crate::object::Kind;
use crate::object::Object;
use index::Index;
pub(crate) use write::Grace;

/// A change of an object. At least one of the two states is set.
#[derive(Clone, Debug)]
pub(crate) struct Change<K> {
    /// The object's namespace and name.
    pub(crate) key: Key,
    /// The previous state; `None` if the object was added.
    pub(crate) old: Option<Arc<K>>,
    /// The current state; `None` if the object was deleted.
    pub(crate) new: Option<Arc<K>>,
}

impl<K> Change<K> {
    /// The states that are set, the older one first.
    pub(crate) fn states(&self) -> impl Iterator<Item = &Arc<K>> {
        self.old.iter().chain(&self.new)
    }
}

type Listener<K> = Arc<dyn Fn(&Change<K>) + Send + Sync>;

/// The write-through cache of all objects of kind `K`. Clones share it.
pub(crate) struct SharedInformer<K>(Arc<Inner<K>>);

struct Inner<K> {
    objects: RwLock<Objects<K>>,
    /// Held while a change is applied and delivered, so that listeners see changes in order.
    listeners: Mutex<Listeners<K>>,
    synced: watch::Sender<bool>,
    interner: Arc<Interner>,
}

struct Objects<K> {
    cache: Cache<K>,
    index: Index,
    /// The UIDs of objects that were deleted here, until the watch reports it.
    deleting: HashSet<String>,
}

impl<K> Default for Objects<K> {
    fn default() -> Self {
        Self {
            cache: Cache::default(),
            index: Index::default(),
            deleting: HashSet::new(),
        }
    }
}

struct Listeners<K> {
    next: u64,
    all: Vec<(u64, Listener<K>)>,
    list_watch_task: Option<AbortHandle>,
}

/// Removes its listener when dropped.
#[must_use]
pub(crate) struct Subscription(Option<Box<dyn FnOnce() + Send + Sync>>);

impl Drop for Subscription {
    fn drop(&mut self) {
        if let Some(end) = self.0.take() {
            end();
        }
    }
}

impl<K> Clone for SharedInformer<K> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<K> Default for SharedInformer<K> {
    fn default() -> Self {
        Self::with_interner(Arc::default())
    }
}

impl<K> SharedInformer<K> {
    pub(crate) fn with_interner(interner: Arc<Interner>) -> Self {
        Self(Arc::new(Inner {
            objects: RwLock::default(),
            listeners: Mutex::new(Listeners {
                next: 0,
                all: Vec::new(),
                list_watch_task: None,
            }),
            synced: watch::Sender::new(false),
            interner,
        }))
    }
}

impl<K> Debug for SharedInformer<K> {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let objects = self.0.objects.read().cache.len();
        out.debug_struct("SharedInformer")
            .field("objects", &objects)
            .finish()
    }
}

impl<K: Object> SharedInformer<K> {
    /// Calls `listener` for every cached object, and then for each change. It must not block, nor
    /// write to the informer. The list-watch uses the client of the first listener.
    pub(crate) fn listen(
        &self,
        client: &Client,
        listener: impl Fn(&Change<K>) + Send + Sync + 'static,
    ) -> Subscription {
        let mut listeners = self.0.listeners.lock();
        for object in self.values() {
            let (key, old, new) = (object.metadata().key(), None, Some(object));
            listener(&Change { key, old, new });
        }
        let number = listeners.next;
        listeners.next += 1;
        listeners.all.push((number, Arc::new(listener)));
        if listeners.list_watch_task.is_none() {
            let (path, handler) = (K::Kind::url_path(&(), None), self.0.clone());
            let list_watch =
                list_watch::json::run(client.clone(), path, informer::config(), handler);
            let list_watch_task = tokio::spawn(list_watch);
            listeners.list_watch_task = Some(list_watch_task.abort_handle());
        }
        let informer = self.clone();
        Subscription(Some(Box::new(move || informer.unsubscribe(number))))
    }

    /// Keeps the cache in sync without a listener.
    pub(crate) fn keep(&self, client: &Client) -> Subscription {
        self.listen(client, |_| {})
    }

    fn unsubscribe(&self, number: u64) {
        let mut listeners = self.0.listeners.lock();
        listeners.all.retain(|(it, _)| *it != number);
        if listeners.all.is_empty()
            && let Some(list_watch_task) = listeners.list_watch_task.take()
        {
            list_watch_task.abort();
            self.0.synced.send_replace(false);
            *self.0.objects.write() = Objects::default();
        }
    }

    /// Waits until the initial list is complete.
    pub(crate) async fn synced(&self) {
        let mut synced = self.0.synced.subscribe();
        // The sender lives in `self`, so that waiting cannot fail.
        let _ = synced.wait_for(|synced| *synced).await;
    }

    /// The cached object with this key.
    #[must_use]
    pub(crate) fn get(&self, key: &Key) -> Option<Arc<K>> {
        self.0.objects.read().cache.get(key).cloned()
    }

    /// One object by namespace and name.
    #[must_use]
    pub(crate) fn find(&self, namespace: &str, name: &str) -> Option<Arc<K>> {
        self.get(&Key {
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        })
    }

    /// All objects, by namespace and name.
    #[must_use]
    pub(crate) fn all(&self) -> Vec<(Key, Arc<K>)> {
        let objects = self.0.objects.read();
        let copy = |(key, object): (&Key, &Arc<K>)| (key.clone(), object.clone());
        objects.cache.iter().map(copy).collect()
    }

    /// As [`Self::all`], without the keys.
    pub(crate) fn values(&self) -> Vec<Arc<K>> {
        let objects = self.0.objects.read();
        objects.cache.iter().map(|it| it.1.clone()).collect()
    }

    pub(crate) fn count(&self) -> usize {
        self.0.objects.read().cache.len()
    }

    /// The keys of all objects.
    pub(crate) fn keys(&self) -> Vec<Key> {
        self.keys_where(|_| true)
    }

    /// The keys of the objects that `wanted` accepts.
    pub(crate) fn keys_where(&self, wanted: impl Fn(&K) -> bool) -> Vec<Key> {
        let objects = self.0.objects.read();
        let found = objects.cache.iter().filter(|(_, object)| wanted(object));
        found.map(|(key, _)| key.clone()).collect()
    }

    /// The objects of a namespace that `wanted` accepts, by name.
    pub(crate) fn within(&self, namespace: &str, wanted: impl Fn(&K) -> bool) -> Vec<Arc<K>> {
        let objects = self.0.objects.read();
        objects
            .cache
            .within(namespace)
            .map(|(_, object)| object)
            .filter(|object| wanted(object))
            .cloned()
            .collect()
    }

    /// The names, namespaces, UIDs and owners of the objects whose latest version cannot be decoded.
    pub(crate) fn undecodable(&self) -> Vec<ObjectMeta> {
        let objects = self.0.objects.read();
        objects.cache.undecodable().map(|it| it.1.clone()).collect()
    }

    /// Confirms that no object which is `wanted` is missing from the informer because it cannot be decoded. `wanted`
    /// is given the name, namespace, UID and owners.
    ///
    /// # Errors
    ///
    /// Names such an object.
    pub(crate) fn check_decodable(
        &self,
        wanted: impl Fn(&ObjectMeta) -> bool,
    ) -> Result<(), Error> {
        let objects = self.0.objects.read();
        let mut undecodable = objects.cache.undecodable();
        match undecodable
            .find(|(key, metadata)| objects.cache.get(key).is_none() && wanted(metadata))
        {
            None => Ok(()),
            Some((key, _)) => {
                let kind = K::Kind::kind(&());
                Err(Error::Malformed(format!("{kind} {key} cannot be decoded")))
            }
        }
    }
}

impl<K: Object> list_watch::json::Handler for Inner<K> {
    fn apply(&self, json: &str) -> serde_json::Result<String> {
        if let Some(version) = self.objects.write().cache.skip_known(json) {
            return Ok(version.to_owned());
        }
        let object = K::decode(json, &self.interner)?;
        let version = object.metadata().resource_version.to_owned();
        self.put(version_of(&object), Origin::Watch, || object.shrink());
        Ok(version)
    }

    fn managed_fields(&self) -> list_watch::ManagedFields {
        list_watch::ManagedFields::Drop
    }

    fn notify(&self, event: Event<Infallible>) {
        let is_synced = matches!(event, Event::ListDone(_));
        self.update(|objects| match event {
            Event::ListStarted => {
                objects.deleting.clear();
                objects.cache.start_list();
                Vec::new()
            }
            Event::ListDone(version) => objects.cache.finish_list(&version),
            Event::Undecodable(metadata) => {
                objects.cache.insert_undecodable(metadata, Origin::Watch)
            }
            Event::Deleted(metadata) => objects.cache.remove(&metadata),
        });
        if is_synced && self.listeners.lock().list_watch_task.is_some() {
            self.synced.send_replace(true);
        }
    }
}

impl<K: Object> Inner<K> {
    /// Caches a version unless it is known. `object` is called only then.
    fn put(&self, version: ObjectVersion, origin: Origin, object: impl FnOnce() -> K) {
        self.update(|objects| {
            let relisted = match objects.cache.observe(&version, origin) {
                Freshness::Known => return Vec::new(),
                Freshness::Relisted(known) => Some(known),
                Freshness::New => None,
            };
            let mut object = object();
            let metadata = object.metadata();
            if !metadata.is_deleting && objects.deleting.contains(metadata.uid) {
                object.assume_deleting(Timestamp::now());
            }
            if relisted.is_some_and(|known| known.is_same_version(&object)) {
                return Vec::new();
            }
            objects.cache.insert(version, origin, Arc::new(object))
        });
    }

    /// Marks an object as terminating after a delete request, until the watch reports the outcome.
    fn mark_deleting(&self, object: &impl Object) {
        let (key, uid) = (object.metadata().key(), object.metadata().uid);
        self.update(|objects| {
            let known = objects
                .cache
                .get(&key)
                .filter(|it| it.metadata().uid == uid);
            let Some(known) = known.filter(|it| !it.metadata().is_deleting) else {
                return Vec::new();
            };
            let mut marked = K::clone(known);
            marked.assume_deleting(Timestamp::now());
            objects.deleting.insert(uid.to_owned());
            Vec::from_iter(objects.cache.amend(key, Arc::new(marked)))
        });
    }

    /// Changes the cache and its indexes, and then calls the listeners. An informer that has stopped stays empty.
    fn update(&self, change: impl FnOnce(&mut Objects<K>) -> Vec<Update<K>>) {
        let listeners = self.listeners.lock();
        if listeners.list_watch_task.is_none() {
            return;
        }
        let mut objects = self.objects.write();
        let updates = change(&mut objects);
        objects.track(&updates);
        drop(objects);
        listeners.notify(updates);
    }
}

impl<K: Object> Objects<K> {
    fn track(&mut self, updates: &[Update<K>]) {
        for update in updates {
            self.index.update(update);
            if let (Some(deleted), None) = (&update.old, &update.new) {
                self.deleting.remove(deleted.metadata().uid);
            }
        }
    }
}

impl<K> Listeners<K> {
    fn notify(&self, updates: Vec<Update<K>>) {
        for Update { key, old, new, .. } in updates {
            let change = Change { key, old, new };
            for (_, listener) in &self.all {
                // The other controllers still need the change.
                let _ = faults::catch(Unit::Informer, &change.key, || listener(&change));
            }
        }
    }
}

/// The namespace and name of an object.
#[must_use]
pub(crate) fn key<K: Resource>(object: &K) -> Key {
    Key::of(object.meta())
}

fn version_of(object: &impl Object) -> ObjectVersion {
    let metadata = object.metadata();
    ObjectVersion::new(metadata.key(), metadata.uid, metadata.resource_version)
}
