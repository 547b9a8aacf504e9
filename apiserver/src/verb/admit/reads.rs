//! The objects that admission has read for a request. While they stay the same, so does its decision.

use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use serde_json::Value;

use super::lookup::CacheLookup;
use crate::admission::Lookup;
use crate::cache::{Cache, Entry};

/// The lookups of one request, including those that found nothing.
#[derive(Default)]
pub(in crate::verb) struct Reads(Mutex<Vec<Read>>);

#[derive(PartialEq)]
struct Read {
    query: Query,
    found: Vec<EntryId>,
}

#[derive(PartialEq)]
struct Query {
    group: String,
    resource: String,
    namespace: String,
    /// `None` for a list.
    name: Option<String>,
}

/// A cache entry by its address, which is not reused while this exists. A restored store would reuse a revision.
struct EntryId(Weak<Entry>);

impl PartialEq for EntryId {
    fn eq(&self, other: &Self) -> bool {
        self.0.ptr_eq(&other.0)
    }
}

impl Reads {
    /// A lookup in the watch cache that records its reads here.
    pub(super) fn lookup<'a>(&'a self, cache: &'a Cache) -> impl Lookup + 'a {
        Recorder { cache, reads: self }
    }

    /// Whether each lookup would find the same again.
    pub(in crate::verb) fn are_current(&self, cache: &Cache) -> bool {
        let reads = self.0.lock();
        reads
            .iter()
            .all(|read| ids(&read.query.run(cache)) == read.found)
    }

    /// Whether another request has read nothing else.
    pub(in crate::verb) fn includes(&self, other: &Self) -> bool {
        let reads = self.0.lock();
        other.0.lock().iter().all(|read| reads.contains(read))
    }
}

impl Query {
    fn run(&self, cache: &Cache) -> Vec<Arc<Entry>> {
        let Self {
            group,
            resource,
            namespace,
            name,
        } = self;
        let lookup = CacheLookup(cache);
        match name {
            Some(name) => lookup
                .entry(group, resource, namespace, name)
                .into_iter()
                .collect(),
            None => lookup.decode_all((group, resource), namespace, |entry| Some(entry.clone())),
        }
    }
}

fn ids(entries: &[Arc<Entry>]) -> Vec<EntryId> {
    entries.iter().map(Arc::downgrade).map(EntryId).collect()
}

struct Recorder<'a> {
    cache: &'a Cache,
    reads: &'a Reads,
}

impl Recorder<'_> {
    fn read(
        &self,
        group: &str,
        resource: &str,
        namespace: &str,
        name: Option<&str>,
    ) -> Vec<Arc<Value>> {
        let query = Query {
            group: group.to_owned(),
            resource: resource.to_owned(),
            namespace: namespace.to_owned(),
            name: name.map(str::to_owned),
        };
        let entries = query.run(self.cache);
        let read = Read {
            query,
            found: ids(&entries),
        };
        let mut reads = self.reads.0.lock();
        if !reads.contains(&read) {
            reads.push(read);
        }
        entries
            .iter()
            .filter_map(|entry| self.cache.trees.get(entry))
            .collect()
    }
}

impl Lookup for Recorder<'_> {
    fn get(&self, group: &str, resource: &str, namespace: &str, name: &str) -> Option<Value> {
        let object = self.get_shared(group, resource, namespace, name);
        object.map(Arc::unwrap_or_clone)
    }

    fn list(&self, group: &str, resource: &str, namespace: &str) -> Vec<Value> {
        let objects = self.list_shared(group, resource, namespace);
        objects.into_iter().map(Arc::unwrap_or_clone).collect()
    }

    fn get_shared(
        &self,
        group: &str,
        resource: &str,
        namespace: &str,
        name: &str,
    ) -> Option<Arc<Value>> {
        self.read(group, resource, namespace, Some(name)).pop()
    }

    fn list_shared(&self, group: &str, resource: &str, namespace: &str) -> Vec<Arc<Value>> {
        self.read(group, resource, namespace, None)
    }
}
