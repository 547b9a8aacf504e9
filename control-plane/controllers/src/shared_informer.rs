//! The shared informer: one write-through cache per kind, used by all controllers of a process.
//!
//! ```text
//! reconcile::list_watch ─▶ cache ─▶ listeners: the controllers' work queues
//! create, replace, patch, delete ─▶ cache     (every controller sees a write as soon as it returns)
//! ```
//!
//! A controller decides from the cache. The cache holds the response to a write before the watch event arrives, so no
//! controller repeats a write, and none needs client-go's expectations. Resource versions of one server are growing
//! numbers, which orders responses and watch events.
//!
//! One list-watch runs from the first listener on, until the last one is dropped.
//!
//! An object that cannot be decoded keeps its last decoded state. If it has none it is missing from the cache, so
//! a controller calls [`SharedInformer::check_decodable`] before it treats a missing object as deleted.

mod index;
#[cfg(test)]
mod tests;
mod write;

use std::collections::{BTreeMap, HashSet};
use std::fmt::Debug;
use std::sync::Arc;

use containment::Unit;
use futures::FutureExt as _;
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::core::ObjectMeta;
use kube::{Api, Client, Resource, ResourceExt};
use parking_lot::{Mutex, RwLock};
use reconcile::Error;
use reconcile::informer::{self, Key};
use reconcile::list_watch::{self, Event, ManagedFields};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::watch;
use tokio::task::AbortHandle;

use index::Indexed;
pub use write::Grace;

/// A built-in kind that an informer can cache.
pub trait Kind:
    Resource<DynamicType = ()>
    + Clone
    + Debug
    + Serialize
    + DeserializeOwned
    + Send
    + Sync
    + Unpin
    + 'static
{
}

impl<K> Kind for K where
    K: Resource<DynamicType = ()>
        + Clone
        + Debug
        + Serialize
        + DeserializeOwned
        + Send
        + Sync
        + Unpin
        + 'static
{
}

/// A change of an object. At least one of the two states is set.
#[derive(Clone, Debug)]
pub struct Change<K> {
    /// The object's namespace and name.
    pub key: Key,
    /// The previous state; `None` if the object was added.
    pub old: Option<Arc<K>>,
    /// The current state; `None` if the object was deleted.
    pub new: Option<Arc<K>>,
}

impl<K> Change<K> {
    /// The states that are set, the older one first.
    pub fn states(&self) -> impl Iterator<Item = &Arc<K>> {
        self.old.iter().chain(&self.new)
    }
}

type Listener<K> = Arc<dyn Fn(&Change<K>) + Send + Sync>;

/// The write-through cache of all objects of kind `K`. Clones share it.
pub struct SharedInformer<K>(Arc<Inner<K>>);

struct Inner<K> {
    objects: RwLock<Objects<K>>,
    /// Held while a change is applied and delivered, so that listeners see changes in order.
    listeners: Mutex<Listeners<K>>,
    synced: watch::Sender<bool>,
    /// Removes what no controller reads from an object before it is cached.
    trim: fn(&mut K),
}

struct Objects<K> {
    all: Indexed<K>,
    /// The newest resource version that a list or watch has reported.
    seen: u64,
    /// The UIDs of objects that were deleted here, until the watch reports it.
    deleting: HashSet<String>,
    /// During a list, the objects known before it that it has not reported yet. The list supersedes them even with
    /// a lower version, since the store may have been restored.
    stale: HashSet<Key>,
    /// During a list, the objects written meanwhile that it has not reported, with their versions.
    written: Option<BTreeMap<Key, u64>>,
    /// Objects that exist but are not in `all`, since no state of them could be decoded.
    undecodable: BTreeMap<Key, ObjectMeta>,
}

struct Listeners<K> {
    next: u64,
    all: Vec<(u64, Listener<K>)>,
    list_watch_task: Option<AbortHandle>,
}

/// Removes its listener when dropped.
#[must_use]
pub struct Subscription(Option<Box<dyn FnOnce() + Send + Sync>>);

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
        Self::trimming(|_| {})
    }
}

impl<K> SharedInformer<K> {
    /// An informer that caches objects as `trim` leaves them.
    pub(crate) fn trimming(trim: fn(&mut K)) -> Self {
        Self(Arc::new(Inner {
            trim,
            objects: RwLock::new(Objects {
                all: Indexed::default(),
                seen: 0,
                deleting: HashSet::new(),
                stale: HashSet::new(),
                written: None,
                undecodable: BTreeMap::new(),
            }),
            listeners: Mutex::new(Listeners {
                next: 0,
                all: Vec::new(),
                list_watch_task: None,
            }),
            synced: watch::Sender::new(false),
        }))
    }
}

impl<K> Debug for SharedInformer<K> {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let objects = self.0.objects.read().all.len();
        out.debug_struct("SharedInformer")
            .field("objects", &objects)
            .finish()
    }
}

impl<K: Kind> SharedInformer<K> {
    /// Calls `listener` for every cached object, and then for each change. It must not block, nor
    /// write to the informer. The list-watch uses the client of the first listener.
    pub fn listen(
        &self,
        client: &Client,
        listener: impl Fn(&Change<K>) + Send + Sync + 'static,
    ) -> Subscription {
        let mut listeners = self.0.listeners.lock();
        for (key, object) in self.all() {
            let (old, new) = (None, Some(object));
            listener(&Change { key, old, new });
        }
        let number = listeners.next;
        listeners.next += 1;
        listeners.all.push((number, Arc::new(listener)));
        if listeners.list_watch_task.is_none() {
            let (informer, api) = (self.clone(), Api::all(client.clone()));
            let handle = move |event| informer.handle(event);
            let list_watch =
                list_watch::run_with(api, informer::config(), ManagedFields::Drop, handle);
            let list_watch_task = tokio::spawn(list_watch.boxed());
            listeners.list_watch_task = Some(list_watch_task.abort_handle());
        }
        let informer = self.clone();
        Subscription(Some(Box::new(move || informer.unsubscribe(number))))
    }

    /// Keeps the cache in sync without a listener.
    pub fn keep(&self, client: &Client) -> Subscription {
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
            let mut objects = self.0.objects.write();
            objects.all = Indexed::default();
            objects.deleting.clear();
            objects.stale.clear();
            objects.undecodable.clear();
            objects.seen = 0;
        }
    }

    /// Waits until the initial list is complete.
    pub async fn synced(&self) {
        let mut synced = self.0.synced.subscribe();
        // The sender lives in `self`, so that waiting cannot fail.
        let _ = synced.wait_for(|synced| *synced).await;
    }

    /// The cached object with this key.
    #[must_use]
    pub fn get(&self, key: &Key) -> Option<Arc<K>> {
        self.0.objects.read().all.get(key).cloned()
    }

    /// One object by namespace and name.
    #[must_use]
    pub fn find(&self, namespace: &str, name: &str) -> Option<Arc<K>> {
        self.get(&Key {
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        })
    }

    /// All objects, by namespace and name.
    #[must_use]
    pub fn all(&self) -> Vec<(Key, Arc<K>)> {
        let objects = self.0.objects.read();
        let copy = |(key, object): (&Key, &Arc<K>)| (key.clone(), object.clone());
        objects.all.iter().map(copy).collect()
    }

    /// The keys of all objects.
    pub(crate) fn keys(&self) -> Vec<Key> {
        self.keys_where(|_| true)
    }

    /// The keys of the objects that `wanted` accepts.
    pub(crate) fn keys_where(&self, wanted: impl Fn(&K) -> bool) -> Vec<Key> {
        let objects = self.0.objects.read();
        let found = objects.all.iter().filter(|(_, object)| wanted(object));
        found.map(|(key, _)| key.clone()).collect()
    }

    /// The objects of a namespace that `wanted` accepts, by name.
    pub fn within(&self, namespace: &str, wanted: impl Fn(&K) -> bool) -> Vec<Arc<K>> {
        let objects = self.0.objects.read();
        objects
            .all
            .within(namespace)
            .map(|(_, object)| object)
            .filter(|object| wanted(object))
            .cloned()
            .collect()
    }

    /// Confirms that no object which is `wanted` is missing from the informer because it cannot be decoded. `wanted`
    /// is given the name, namespace, UID and owners.
    ///
    /// # Errors
    ///
    /// Names such an object.
    pub fn check_decodable(&self, wanted: impl Fn(&ObjectMeta) -> bool) -> Result<(), Error> {
        let objects = self.0.objects.read();
        let mut undecodable = objects.undecodable.iter();
        match undecodable.find(|(_, metadata)| wanted(metadata)) {
            None => Ok(()),
            Some((key, _)) => {
                let kind = K::kind(&());
                Err(Error::Malformed(format!("{kind} {key} cannot be decoded")))
            }
        }
    }

    fn handle(&self, event: Event<K>) {
        match event {
            Event::ListStarted => self.list_started(),
            Event::ListDone(version) => self.list_done(version.parse().unwrap_or_default()),
            Event::Applied(object) => self.put(object, true),
            Event::Undecodable(metadata) => self.put_undecodable(metadata, true),
            Event::Deleted(metadata) => self.remove(&metadata),
        }
    }

    /// As [`SharedInformer::put`], for an object that cannot be decoded.
    fn put_undecodable(&self, metadata: ObjectMeta, is_watched: bool) {
        let listeners = self.0.listeners.lock();
        let mut objects = self.0.objects.write();
        let (key, version) = (Key::of(&metadata), version(&metadata));
        if !is_watched && (version <= objects.seen || listeners.list_watch_task.is_none()) {
            return;
        }
        objects.note(&key, (!is_watched).then_some(version));
        let known = objects.all.get(&key);
        if known.is_some_and(|known| known.meta().uid == metadata.uid) {
            return;
        }
        let old = objects.all.remove(&key);
        objects.undecodable.insert(key.clone(), metadata);
        drop(objects);
        if old.is_some() {
            listeners.notify(key, old, None);
        }
    }

    /// Caches an object. `is_watched` is set if a list or watch reported it, and unset for the response to a write.
    fn put(&self, mut object: K, is_watched: bool) {
        object.meta_mut().managed_fields = None;
        let (key, version) = (key(&object), version(object.meta()));
        let uid = object.uid().unwrap_or_default();
        let listeners = self.0.listeners.lock();
        let mut objects = self.0.objects.write();
        if is_watched {
            objects.seen = objects.seen.max(version);
        } else if version <= objects.seen || listeners.list_watch_task.is_none() {
            // The watch has already passed this version, or the informer has stopped.
            return;
        }
        if objects.deleting.contains(&uid) && object.meta().deletion_timestamp.is_none() {
            object.meta_mut().deletion_timestamp = Some(Time(Timestamp::now()));
        }
        let is_listed = is_watched && objects.note(&key, None);
        let is_known = objects.all.get(&key).is_some_and(|known| {
            if is_listed {
                known.meta() == object.meta()
            } else {
                self::version(known.meta()) >= version
            }
        });
        if is_known {
            return;
        }
        if !is_watched {
            objects.note(&key, Some(version));
        }
        objects.undecodable.remove(&key);
        (self.0.trim)(&mut object);
        // Decoding leaves room for four elements in each list, some of them kilobytes large. A clone has none.
        let new = Arc::new(object.clone());
        let mut old = objects.all.insert(key.clone(), new.clone());
        drop(objects);
        if let Some(other) = old.take_if(|old| old.uid().unwrap_or_default() != uid) {
            listeners.notify(key.clone(), Some(other), None);
        }
        listeners.notify(key, old, Some(new));
    }

    /// Removes an object whose deletion the watch reported.
    fn remove(&self, object: &ObjectMeta) {
        let listeners = self.0.listeners.lock();
        let mut objects = self.0.objects.write();
        let (key, version) = (Key::of(object), version(object));
        objects.seen = objects.seen.max(version);
        objects
            .deleting
            .remove(object.uid.as_deref().unwrap_or_default());
        let is_it = |known: &ObjectMeta| known.uid == object.uid || self::version(known) <= version;
        if objects.undecodable.get(&key).is_some_and(is_it) {
            objects.undecodable.remove(&key);
        }
        let is_it = objects
            .all
            .get(&key)
            .is_some_and(|known| is_it(known.meta()));
        if is_it {
            let old = objects.all.remove(&key);
            drop(objects);
            listeners.notify(key, old, None);
        }
    }

    /// A list is about to be requested. It reflects all writes so far, and its versions may be lower than before.
    fn list_started(&self) {
        let mut objects = self.0.objects.write();
        let known = objects.all.keys().chain(objects.undecodable.keys());
        objects.stale = known.cloned().collect();
        objects.written = Some(BTreeMap::new());
        objects.deleting.clear();
        objects.seen = 0;
    }

    /// The list is complete at `version`. An object that it lacks is deleted, unless it was written after that version.
    fn list_done(&self, version: u64) {
        let listeners = self.0.listeners.lock();
        let mut objects = self.0.objects.write();
        objects.seen = objects.seen.max(version);
        let mut missing = std::mem::take(&mut objects.stale);
        let written = objects.written.take().unwrap_or_default().into_iter();
        missing.extend(written.filter_map(|(key, at)| (at <= version).then_some(key)));
        let mut gone = Vec::new();
        for key in missing {
            objects.undecodable.remove(&key);
            gone.extend(objects.all.remove(&key).map(|old| (key, old)));
        }
        if !objects.deleting.is_empty() {
            let uids: HashSet<String> = objects.all.iter().filter_map(|(_, it)| it.uid()).collect();
            objects.deleting.retain(|uid| uids.contains(uid));
        }
        drop(objects);
        for (key, old) in gone {
            listeners.notify(key, Some(old), None);
        }
        self.0.synced.send_replace(true);
    }

    /// Marks an object as terminating after a delete request, until the watch reports the outcome.
    fn mark_deleting(&self, object: &K) {
        let listeners = self.0.listeners.lock();
        let mut objects = self.0.objects.write();
        let (key, uid) = (key(object), object.uid());
        let Some(known) = objects.all.get(&key).filter(|known| known.uid() == uid) else {
            return;
        };
        if known.meta().deletion_timestamp.is_some() {
            return;
        }
        let old = known.clone();
        let mut new = K::clone(&old);
        new.meta_mut().deletion_timestamp = Some(Time(Timestamp::now()));
        let new = Arc::new(new);
        objects.all.insert(key.clone(), new.clone());
        objects.deleting.extend(uid);
        drop(objects);
        listeners.notify(key, Some(old), Some(new));
    }
}

impl<K> Objects<K> {
    /// Notes for a running list that an object was listed, or `written` at a version. Returns whether its state in
    /// the informer is from before the list.
    fn note(&mut self, key: &Key, written: Option<u64>) -> bool {
        let Some(all) = &mut self.written else {
            return false;
        };
        match written {
            Some(version) => all.insert(key.clone(), version),
            None => all.remove(key),
        };
        self.stale.remove(key)
    }
}

impl<K> Listeners<K> {
    fn notify(&self, key: Key, old: Option<Arc<K>>, new: Option<Arc<K>>) {
        let change = Change { key, old, new };
        for (_, listener) in &self.all {
            // The other controllers still need the change.
            let _ = containment::catch(Unit::Informer, &change.key, || listener(&change));
        }
    }
}

/// The namespace and name of an object.
#[must_use]
pub fn key<K: Resource>(object: &K) -> Key {
    Key::of(object.meta())
}

/// The resource version of an object as a number; 0 if it has none.
fn version(metadata: &ObjectMeta) -> u64 {
    let version = metadata.resource_version.as_deref();
    version.and_then(|it| it.parse().ok()).unwrap_or_default()
}
