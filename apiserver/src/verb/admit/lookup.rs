//! Looks up objects for admission plugins in the watch cache.

use std::sync::Arc;

use serde_json::Value;

use crate::admission::Lookup;
use crate::cache::{Cache, Entry};
use crate::excerpt::Outline::{self, Only, Shown};
use crate::storage::keys;

pub(in crate::verb) struct CacheLookup<'a>(pub(in crate::verb) &'a Cache);

impl CacheLookup<'_> {
    fn entry(
        &self,
        group: &str,
        resource: &str,
        namespace: &str,
        name: &str,
    ) -> Option<Arc<Entry>> {
        let bucket = self.0.bucket(&keys::resource_prefix(group, resource));
        match namespace {
            "" => bucket.get(name),
            _ => bucket.get(&format!("{namespace}/{name}")),
        }
    }

    fn decode_all<T>(
        &self,
        (group, resource): (&str, &str),
        namespace: &str,
        decode: impl Fn(&Arc<Entry>) -> Option<T>,
    ) -> Vec<T> {
        let snapshot = self
            .0
            .bucket(&keys::resource_prefix(group, resource))
            .newest();
        let prefix = match namespace {
            "" => String::new(),
            _ => format!("{namespace}/"),
        };
        snapshot.from(&prefix, "").filter_map(decode).collect()
    }
}

impl Lookup for CacheLookup<'_> {
    fn get(&self, group: &str, resource: &str, namespace: &str, name: &str) -> Option<Value> {
        self.entry(group, resource, namespace, name)?.tree().ok()
    }

    fn list(&self, group: &str, resource: &str, namespace: &str) -> Vec<Value> {
        self.decode_all((group, resource), namespace, |entry| entry.tree().ok())
    }

    fn get_shared(
        &self,
        group: &str,
        resource: &str,
        namespace: &str,
        name: &str,
    ) -> Option<Arc<Value>> {
        self.0
            .trees
            .get(&self.entry(group, resource, namespace, name)?)
    }

    fn list_shared(&self, group: &str, resource: &str, namespace: &str) -> Vec<Arc<Value>> {
        self.decode_all((group, resource), namespace, |entry| {
            self.0.trees.get(entry)
        })
    }

    fn list_containing(&self, group: &str, resource: &str, text: &str) -> Vec<Value> {
        let finder = memchr::memmem::Finder::new(text);
        self.decode_all((group, resource), "", |entry| {
            finder.find(entry.bare.as_ref().ok()?)?;
            entry.tree().ok()
        })
    }

    fn pod_excerpt(&self, namespace: &str, name: &str) -> Option<Value> {
        const FIELDS: Outline = Only(&[
            ("metadata", Only(&[("name", Shown), ("uid", Shown)])),
            ("spec", Only(&[("nodeName", Shown), ("volumes", Shown)])),
        ]);
        self.entry("", "pods", namespace, name)?.excerpt(FIELDS)
    }

    fn node_label(&self, node: &str, key: &str) -> Option<String> {
        self.entry("", "nodes", "", node)?
            .label(key)
            .map(str::to_owned)
    }
}
