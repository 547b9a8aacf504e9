//! The cache behind every informer, without I/O or locks: events and write responses go in, updates come out.
//!
//! - A list supersedes everything cached before it, even with lower versions, since the store may have been restored.
//! - An object that is recreated under its name yields a deletion and an addition.
//! - An object that cannot be decoded keeps its last decoded state, if it has one.
//!
//! A write-through informer also inserts the responses to its writes. Resource versions are then taken as growing
//! numbers, by which [`Cache::observe`] orders responses and watch events. Without writes they may be opaque.

use std::collections::BTreeMap;
use std::sync::Arc;

use api::wire::json::span;
use kube::core::ObjectMeta;

use crate::KeyMap;
use crate::key::Key;

/// Identifies one version of one object.
#[derive(Debug)]
pub struct ObjectVersion {
    key: Key,
    uid: Box<str>,
    number: u64,
}

impl ObjectVersion {
    /// A `resource_version` that is no number counts as 0.
    #[must_use]
    pub fn new(key: Key, uid: &str, resource_version: &str) -> Self {
        Self {
            key,
            uid: uid.into(),
            number: resource_version.parse().unwrap_or_default(),
        }
    }

    /// The version with this metadata.
    #[must_use]
    pub fn of(metadata: &ObjectMeta) -> Self {
        let uid = metadata.uid.as_deref().unwrap_or_default();
        let resource_version = metadata.resource_version.as_deref().unwrap_or_default();
        Self::new(Key::of(metadata), uid, resource_version)
    }
}

/// Where a version of an object comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A list or a watch.
    Watch,
    /// The response to a single request.
    Response,
}

/// How a version relates to the cached one.
#[derive(Debug)]
pub enum Freshness<T> {
    /// The cache has, or had, this version or a newer one.
    Known,
    /// It is listed and supersedes this object from before the list, which may be the same.
    Relisted(Arc<T>),
    /// It is newer.
    New,
}

/// A change of the cache. At least one state is set, and both have the same UID.
#[derive(Debug)]
#[non_exhaustive]
pub struct Update<T> {
    /// The object's namespace and name.
    pub key: Key,
    /// The object's position for [`Cache::at`], which is stable until it is deleted. Indexes refer to it.
    pub position: usize,
    /// The previous state; `None` if the object was added.
    pub old: Option<Arc<T>>,
    /// The current state; `None` if the object was deleted.
    pub new: Option<Arc<T>>,
}

/// The objects of one resource.
#[derive(Debug)]
pub struct Cache<T> {
    objects: KeyMap<(Record, Arc<T>)>,
    /// The objects whose latest version cannot be decoded.
    undecodable: KeyMap<(Record, ObjectMeta)>,
    progress: Progress,
}

impl<T> Default for Cache<T> {
    fn default() -> Self {
        Self {
            objects: KeyMap::default(),
            undecodable: KeyMap::default(),
            progress: Progress::default(),
        }
    }
}

impl<T> Cache<T> {
    /// The number of decoded objects.
    #[must_use]
    pub fn len(&self) -> usize {
        self.objects.len()
    }

    /// Whether there is no decoded object.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.objects.is_empty()
    }

    /// The object with this key.
    #[must_use]
    pub fn get(&self, key: &Key) -> Option<&Arc<T>> {
        Some(&self.objects.get(key)?.1)
    }

    /// The object at an [`Update::position`].
    #[must_use]
    pub fn at(&self, position: usize) -> Option<&Arc<T>> {
        Some(&self.objects.at(position)?.1)
    }

    /// All objects, by namespace and name.
    pub fn iter(&self) -> impl Iterator<Item = (&Key, &Arc<T>)> {
        self.objects.iter().map(|(key, it)| (key, &it.1))
    }

    /// The objects of a namespace, by name.
    pub fn within(&self, namespace: &str) -> impl Iterator<Item = (&Key, &Arc<T>)> {
        self.objects.within(namespace).map(|(key, it)| (key, &it.1))
    }

    /// The [identities](crate::decode::identity) of the objects whose latest version cannot be decoded.
    pub fn undecodable(&self) -> impl Iterator<Item = (&Key, &ObjectMeta)> {
        self.undecodable.iter().map(|(key, it)| (key, &it.1))
    }

    /// Consumes the object of a watch event without decoding it, if a response has already delivered it. Returns its
    /// resource version in that case.
    pub fn skip_known<'a>(&mut self, json: &'a str) -> Option<&'a str> {
        self.progress.skip_known(json)
    }

    /// Records that a version was received, and compares it with the cached one.
    pub fn observe(&mut self, version: &ObjectVersion, origin: Origin) -> Freshness<T> {
        if !self.progress.observe(version.number, origin) {
            return Freshness::Known;
        }
        let Some((_, (record, object))) = self.objects.get_mut(&version.key) else {
            return Freshness::New;
        };
        if origin == Origin::Watch && record.confirm(self.progress.list) {
            Freshness::Relisted(object.clone())
        } else if record.version >= version.number {
            Freshness::Known
        } else {
            Freshness::New
        }
    }

    /// Caches an object, whatever version is cached.
    pub fn insert(
        &mut self,
        version: ObjectVersion,
        origin: Origin,
        object: Arc<T>,
    ) -> Vec<Update<T>> {
        if origin == Origin::Response {
            self.progress.expect_event(&version);
        }
        let (key, record) = self.progress.record(version, origin);
        self.undecodable.remove(&key);
        let (mut updates, new) = (Vec::new(), Some(object.clone()));
        let (position, old) = match self.objects.get_mut(&key) {
            Some((position, known)) if known.0.uid == record.uid => {
                (position, Some(std::mem::replace(known, (record, object)).1))
            }
            other => {
                if other.is_some() {
                    updates.extend(self.take(key.clone()));
                }
                let position = self.objects.next_position();
                self.objects.insert(key.clone(), (record, object));
                (position, None)
            }
        };
        updates.push(Update {
            key,
            position,
            old,
            new,
        });
        updates
    }

    /// Replaces a cached object by a local modification of the same version.
    pub fn amend(&mut self, key: Key, object: Arc<T>) -> Option<Update<T>> {
        let (position, (_, known)) = self.objects.get_mut(&key)?;
        let (old, new) = (Some(std::mem::replace(known, object.clone())), Some(object));
        Some(Update {
            key,
            position,
            old,
            new,
        })
    }

    /// Records that an object exists but cannot be decoded.
    pub fn insert_undecodable(&mut self, metadata: ObjectMeta, origin: Origin) -> Vec<Update<T>> {
        let version = ObjectVersion::of(&metadata);
        if !self.progress.observe(version.number, origin) {
            return Vec::new();
        }
        // This may displace a cached response, whose event is then needed.
        self.progress.ahead.clear();
        let (key, record) = self.progress.record(version, origin);
        let mut updates = Vec::new();
        match self.objects.get_mut(&key) {
            Some((_, (known, _))) if known.uid == record.uid => {
                *known = Record {
                    version: known.version.max(record.version),
                    ..record.clone()
                };
            }
            _ => updates.extend(self.take(key.clone())),
        }
        self.undecodable.insert(key, (record, metadata));
        updates
    }

    /// Removes an object whose deletion the watch reported.
    pub fn remove(&mut self, metadata: &ObjectMeta) -> Vec<Update<T>> {
        let deleted = ObjectVersion::of(metadata);
        self.progress.advance(deleted.number);
        let undecodable = self.undecodable.get(&deleted.key);
        if undecodable.is_some_and(|it| !it.0.is_successor_of(&deleted)) {
            self.undecodable.remove(&deleted.key);
        }
        match self.objects.get(&deleted.key) {
            Some((record, _)) if record.is_successor_of(&deleted) => Vec::new(),
            _ => Vec::from_iter(self.take(deleted.key)),
        }
    }

    /// A list is about to be requested. It reflects all writes so far, and its versions may be lower than before.
    pub fn start_list(&mut self) {
        self.progress = Progress {
            list: self.progress.list.wrapping_add(1),
            is_listing: true,
            ..Progress::default()
        };
    }

    /// The list is complete. An object that it lacks is deleted, unless it was written after `resource_version`.
    pub fn finish_list(&mut self, resource_version: &str) -> Vec<Update<T>> {
        let version = resource_version.parse().unwrap_or_default();
        self.progress.is_listing = false;
        self.progress.advance(version);
        for key in missing(&self.undecodable, self.progress.list, version) {
            self.undecodable.remove(&key);
        }
        let mut updates = Vec::new();
        for key in missing(&self.objects, self.progress.list, version) {
            updates.extend(self.take(key));
        }
        updates
    }

    fn take(&mut self, key: Key) -> Option<Update<T>> {
        let position = self.objects.position(&key)?;
        let (old, new) = (Some(self.objects.remove(&key)?.1), None);
        Some(Update {
            key,
            position,
            old,
            new,
        })
    }
}

/// The keys that the list number `list`, which is complete at `version`, should have contained if they existed.
fn missing<V>(entries: &KeyMap<(Record, V)>, list: u32, version: u64) -> Vec<Key> {
    let mut keys = Vec::new();
    for (key, (record, _)) in entries.iter() {
        if record.list != list || (!record.is_confirmed && record.version <= version) {
            keys.push(key.clone());
        }
    }
    keys
}

/// The bookkeeping of a cached object.
#[derive(Clone, Debug)]
struct Record {
    uid: Box<str>,
    version: u64,
    origin: Origin,
    /// The [`Progress::list`] at which the object was last received.
    list: u32,
    /// Whether the list or the watch has reported the key since the last response.
    is_confirmed: bool,
}

impl Record {
    /// Records that the list or the watch reported the key. Returns whether the object is from before that list.
    fn confirm(&mut self, list: u32) -> bool {
        self.is_confirmed = true;
        std::mem::replace(&mut self.list, list) != list
    }

    /// Whether the object was created under the name of a deleted one, before the watch reported the deletion.
    fn is_successor_of(&self, deleted: &ObjectVersion) -> bool {
        self.origin == Origin::Response && self.uid != deleted.uid && self.version > deleted.number
    }
}

/// How far the list-watch has come.
#[derive(Debug, Default)]
struct Progress {
    /// The number of lists that have started.
    list: u32,
    is_listing: bool,
    /// The newest resource version that the list or the watch has reported.
    version: u64,
    /// The UIDs of the cached responses that the watch has yet to reach, by version.
    ahead: BTreeMap<u64, Box<str>>,
}

impl Progress {
    fn advance(&mut self, version: u64) {
        self.version = self.version.max(version);
        while let Some(passed) = self.ahead.first_entry().filter(|it| *it.key() <= version) {
            passed.remove();
        }
    }

    /// Returns `false` for a response that the watch has already passed.
    fn observe(&mut self, version: u64, origin: Origin) -> bool {
        if origin == Origin::Watch {
            self.advance(version);
        }
        origin == Origin::Watch || version > self.version
    }

    fn expect_event(&mut self, version: &ObjectVersion) {
        // The items of a list are never skipped, since each confirms its key.
        if !self.is_listing {
            self.ahead.insert(version.number, version.uid.clone());
        }
    }

    fn record(&self, version: ObjectVersion, origin: Origin) -> (Key, Record) {
        let record = Record {
            uid: version.uid,
            version: version.number,
            origin,
            list: self.list,
            is_confirmed: origin == Origin::Watch,
        };
        (version.key, record)
    }

    fn skip_known<'a>(&mut self, json: &'a str) -> Option<&'a str> {
        if self.ahead.is_empty() {
            return None;
        }
        let field = |name| {
            Some(
                json.get(span::find(json.as_bytes(), &["metadata", name])?)?
                    .trim_matches('"'),
            )
        };
        let resource_version = field("resourceVersion")?;
        let version: u64 = resource_version.parse().ok()?;
        if **self.ahead.get(&version)? != *field("uid")? {
            return None;
        }
        self.advance(version);
        Some(resource_version)
    }
}
