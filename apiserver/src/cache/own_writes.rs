//! Cache entries for this server's writes in flight, so that the reflector need not decode what was just encoded.

use std::collections::VecDeque;

use bytes::Bytes;
use parking_lot::Mutex;
use serde_json::Value;

use super::object::PackInput;
use super::{Cache, Entry, Object};
use crate::storage::{Stored, keys};

/// The resources that are written most. Their objects are read back as they were written; debug builds check that.
const RESOURCES: [&str; 7] = [
    "pods",
    "leases",
    "endpointslices",
    keys::ENDPOINTS,
    "replicasets",
    "deployments",
    keys::NODES,
];
/// Limits the memory left behind by writes whose outcome is never known.
const MAX_WRITES: usize = 256;
const MAX_BYTES: usize = 32 << 10;

/// Oldest first, which is about the order of their events.
#[derive(Debug, Default)]
pub(super) struct OwnWrites(Mutex<VecDeque<Write>>);

#[derive(Debug)]
struct Write {
    key: Box<str>,
    value: Bytes,
    entry: Entry,
    input: Option<PackInput>,
}

impl OwnWrites {
    fn push(&self, key: &str, value: &Bytes, entry: Entry, input: Option<PackInput>) {
        let write = Write {
            key: key.into(),
            value: value.clone(),
            entry,
            input,
        };
        let mut writes = self.0.lock();
        if writes.len() == MAX_WRITES {
            writes.pop_front();
        }
        writes.push_back(write);
    }

    fn remove(&self, key: &[u8], value: &Bytes) -> Option<Write> {
        let mut writes = self.0.lock();
        let is_same = |write: &Write| write.key.as_bytes() == key && write.value == *value;
        let position = writes.iter().position(is_same)?;
        writes.remove(position)
    }

    /// The entry for a stored value, if this server has written it.
    pub(super) fn take(&self, stored: &Stored) -> Option<Object> {
        let Write {
            mut entry, input, ..
        } = self.remove(&stored.key, &stored.value)?;
        entry.set_revision(stored.revision);
        Some(Object::new(entry, input))
    }
}

impl Cache {
    /// Announces that `value`, the encoding of `object`, is about to be written. `object` is left as it was.
    pub(crate) fn expect_write(&self, key: &str, value: &Bytes, object: &mut Value) {
        let Some((resource_prefix, rest)) = self.split_key(key.as_bytes()) else {
            return;
        };
        if !RESOURCES.contains(&resource_prefix) || value.len() > MAX_BYTES {
            return;
        }
        let shape = self.shapes.hold().of(resource_prefix, Some(object));
        let entry = Entry::unwritten(rest, object, &shape);
        let input = PackInput::new(resource_prefix, object, Some(value));
        self.own_writes.push(key, value, entry, input);
    }

    /// As [`Cache::expect_write`], given the JSON with the resource version 0 and an excerpt of the object. Returns
    /// the entry.
    pub(crate) fn expect_encoded(
        &self,
        key: &str,
        value: &Bytes,
        excerpt: &Value,
        json: Bytes,
    ) -> Option<Entry> {
        let (resource_prefix, rest) = self.split_key(key.as_bytes())?;
        let shape = self.shapes.hold().of(resource_prefix, Some(excerpt));
        let entry = Entry::of_json(rest, json, excerpt, &shape);
        if value.len() <= MAX_BYTES {
            let input = PackInput::new(resource_prefix, excerpt, Some(value));
            self.own_writes.push(key, value, entry.as_of(0), input);
        }
        Some(entry)
    }

    /// Completes [`Cache::expect_write`] for a write that has succeeded.
    pub(crate) fn confirm_write(&self, key: &str, value: &Bytes, revision: i64) {
        let mut writes = self.own_writes.0.lock();
        let is_same = |write: &&mut Write| *write.key == *key && write.value == *value;
        if let Some(write) = writes.iter_mut().find(is_same) {
            write.entry.set_revision(revision);
        }
    }

    /// The JSON that a write has stored, as in [`Entry::bare`], if it is still cached.
    pub(crate) fn written_json(
        &self,
        resource_prefix: &str,
        rest: &str,
        revision: i64,
    ) -> Option<Bytes> {
        if !RESOURCES.contains(&resource_prefix) {
            return None;
        }
        let json = |entry: &Entry| {
            let is_same = entry.revision == revision && *entry.key == *rest;
            entry.bare.as_ref().ok().filter(|_| is_same).cloned()
        };
        let pending = self
            .own_writes
            .0
            .lock()
            .iter()
            .find_map(|it| json(&it.entry));
        pending.or_else(|| json(&*self.bucket(resource_prefix).get(rest)?))
    }

    /// Withdraws [`Cache::expect_write`] for a write that has failed.
    pub(crate) fn forget_write(&self, key: &str, value: &Bytes) {
        self.own_writes.remove(key.as_bytes(), value);
    }
}
