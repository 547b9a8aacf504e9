//! A watch cache entry: one object's JSON, revision, labels and selectable fields.

use std::hash::BuildHasher as _;
use std::ops::Range;

use api::wire::json::span;
use bytes::Bytes;
use serde::Serializer as _;
use serde_json::Value;

use super::ObjectShape;
use crate::excerpt::{self, Outline};
use crate::storage::encoding::Unreadable;

/// An object at one revision.
#[derive(Debug)]
pub struct Entry {
    /// The key within the resource: `<namespace>/<name>`, or `<name>`.
    pub key: Box<str>,
    /// The revision of its last write; in `bare` as `metadata.resourceVersion`.
    pub revision: i64,
    /// The version that a custom object was stored in; empty for built-in kinds.
    pub version: Box<str>,
    /// The JSON of the object without `apiVersion` and `kind`, which lists of built-in kinds omit and
    /// [`Entry::write_json`] prepends. For a stored value that cannot be decoded, the cause.
    pub bare: Result<Bytes, Unreadable>,
    /// Its labels, by ascending key.
    pub labels: Box<[(Box<str>, Box<str>)]>,
    /// The values for field selectors, in the order of the kind's [`Selectable`](api::selector::Selectable).
    pub fields: Box<[Box<str>]>,
}

impl Entry {
    /// Creates an entry from a decoded object without a resource version, for a resource of this shape.
    #[must_use]
    pub fn new(
        key: &str,
        revision: i64,
        object: Result<Value, Unreadable>,
        shape: &ObjectShape,
    ) -> Self {
        match object {
            Ok(mut object) => {
                let version = object["apiVersion"].as_str().filter(|_| shape.is_custom);
                let version = version.unwrap_or_default().into();
                if let Some(shapes) = &shape.shapes {
                    shapes.shape(&mut object);
                }
                set_revision(&mut object, revision);
                Self {
                    revision,
                    version,
                    ..Self::of_tree(key, &object, shape)
                }
            }
            Err(reason) => Self {
                key: key.into(),
                revision,
                version: Box::default(),
                bare: Err(reason),
                labels: Box::default(),
                fields: Box::default(),
            },
        }
    }

    /// The entry of a built-in object without a resource version, for [`Entry::set_revision`] to complete.
    pub(super) fn unwritten(key: &str, object: &mut Value, shape: &ObjectShape) -> Self {
        set_revision(object, 0);
        let entry = Self::of_tree(key, object, shape);
        crate::object::set(object, "resourceVersion", None);
        entry
    }

    pub(super) fn of_tree(key: &str, object: &Value, shape: &ObjectShape) -> Self {
        Self {
            bare: serialize(object),
            ..Self::of_json(key, Bytes::new(), object, shape)
        }
    }

    /// The entry of an encoded object. `object` has at least its labels and selectable fields.
    pub(super) fn of_json(key: &str, json: Bytes, object: &Value, shape: &ObjectShape) -> Self {
        let values = shape.selectable.values(object).into_iter();
        Self {
            key: key.into(),
            revision: 0,
            version: Box::default(),
            bare: Ok(json),
            labels: labels(object),
            fields: values.map(String::into_boxed_str).collect(),
        }
    }

    /// The namespace; empty for a cluster-scoped object.
    #[must_use]
    pub fn namespace(&self) -> &str {
        self.key
            .split_once('/')
            .map_or("", |(namespace, _)| namespace)
    }

    /// The object's name.
    #[must_use]
    pub fn name(&self) -> &str {
        self.key.split_once('/').map_or(&self.key, |(_, name)| name)
    }

    /// The value of a label.
    #[must_use]
    pub fn label(&self, key: &str) -> Option<&str> {
        let found = self
            .labels
            .binary_search_by(|(known, _)| (**known).cmp(key));
        found.ok().map(|at| &*self.labels[at].1)
    }

    /// The length of its JSON.
    #[must_use]
    pub fn size(&self) -> usize {
        self.bare.as_ref().map_or(0, Bytes::len)
    }

    /// The approximate memory that it holds. Labels are kept a second time, each in two allocations.
    pub(super) fn memory(&self) -> usize {
        const PER_LABEL: usize = 64;
        let labels = self.labels.iter();
        let labels = labels.map(|(key, value)| PER_LABEL + key.len() + value.len());
        let fields = self.fields.iter().map(|field| field.len());
        self.size() + labels.chain(fields).sum::<usize>()
    }

    /// Returns a copy of the entry with another revision.
    #[must_use]
    pub(crate) fn as_of(&self, revision: i64) -> Self {
        let mut copy = Self {
            key: self.key.clone(),
            version: self.version.clone(),
            bare: self.bare.clone(),
            labels: self.labels.clone(),
            fields: self.fields.clone(),
            ..*self
        };
        copy.set_revision(revision);
        copy
    }

    pub(crate) fn set_revision(&mut self, revision: i64) {
        let former = std::mem::replace(&mut self.revision, revision);
        if former != revision
            && let Ok(json) = &mut self.bare
            && let Some(changed) = with_revision(json, former, revision)
        {
            *json = changed;
        }
    }

    /// Decodes the object, without `apiVersion` and `kind`.
    ///
    /// # Errors
    /// It cannot be decoded.
    pub fn tree(&self) -> Result<Value, Unreadable> {
        let bare = self.bare.as_ref().map_err(Clone::clone)?;
        api::wire::json::parse(bare).map_err(Unreadable::undecodable)
    }

    /// Decodes at least what an outline shows of the object.
    pub(crate) fn excerpt(&self, outline: Outline) -> Option<Value> {
        let split = excerpt::split(self.bare.as_ref().ok()?, outline);
        split.map(|it| it.shown).or_else(|| self.tree().ok())
    }

    /// The JSON of the object's metadata, found without decoding the object.
    pub(crate) fn metadata_json(&self) -> Option<&str> {
        let json = self.bare.as_ref().ok()?;
        std::str::from_utf8(&json[span::find(json, &["metadata"])?]).ok()
    }

    /// Appends the JSON of the object's metadata.
    pub(crate) fn write_metadata(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(self.metadata_json().unwrap_or("{}").as_bytes());
    }

    /// A hash of the key, revision and content, which is the same on all servers of one build.
    pub(super) fn fingerprint(&self) -> u64 {
        foldhash::quality::FixedState::default().hash_one((&self.key, self.revision, &self.bare))
    }

    /// Appends the JSON of the object with `head` in place of its opening brace: `{"kind":…,"apiVersion":…,`.
    ///
    /// # Errors
    /// It cannot be decoded.
    pub fn write_json(&self, head: &[u8], out: &mut Vec<u8>) -> Result<(), Unreadable> {
        let bare = self.bare.as_ref().map_err(Clone::clone)?;
        out.extend_from_slice(head);
        // Every object has metadata, so something follows.
        out.extend_from_slice(bare.get(1..).unwrap_or_default());
        Ok(())
    }
}

/// Serializes all but `apiVersion` and `kind`, into an allocation of the exact size; a grown vector's spare capacity
/// would stay in the cache.
fn serialize(object: &Value) -> Result<Bytes, Unreadable> {
    let mut buffer = Vec::with_capacity(8 << 10);
    let fields = object.as_object().into_iter().flatten();
    let fields = fields.filter(|(name, _)| !matches!(name.as_str(), "apiVersion" | "kind"));
    let serialized = serde_json::Serializer::new(&mut buffer).collect_map(fields);
    serialized.map_err(Unreadable::undecodable)?;
    Ok(Bytes::copy_from_slice(&buffer))
}

/// Replaces the resource version in an object's JSON; `None` if it has none.
fn with_revision(json: &[u8], former: i64, revision: i64) -> Option<Bytes> {
    let old = find_revision(json, former)?;
    let new = format!("\"{revision}\"");
    let parts = [&json[..old.start], new.as_bytes(), &json[old.end..]];
    Some(parts.concat().into())
}

/// Where the JSON of an object at this revision has it. A search is much faster than a walk over `managedFields`.
fn find_revision(json: &[u8], revision: i64) -> Option<Range<usize>> {
    const NAME: &str = "\"resourceVersion\":";
    let member = format!("{NAME}\"{revision}\"");
    let mut starts = memchr::memmem::find_iter(json, &member);
    match (starts.next(), starts.next()) {
        (Some(only), None) => Some(only + NAME.len()..only + member.len()),
        _ => span::find(json, &["metadata", "resourceVersion"]),
    }
}

/// Sets `metadata.resourceVersion`.
pub(crate) fn set_revision(object: &mut Value, revision: i64) {
    if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.insert("resourceVersion".to_owned(), revision.to_string().into());
    }
}

fn labels(object: &Value) -> Box<[(Box<str>, Box<str>)]> {
    let pairs = object["metadata"]["labels"]
        .as_object()
        .into_iter()
        .flatten();
    pairs
        .filter_map(|(key, value)| Some((key.as_str().into(), value.as_str()?.into())))
        .collect()
}
