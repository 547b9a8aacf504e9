//! A packed object: its encodings as deltas from a similar object, and its labels and fields in one string each.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::{Arc, Weak};

use api::wire::json::span;

use super::{Object, Recent};
use crate::cache::Entry;
use crate::cache::delta::{self, Compressor, Decompressor, Delta};
use crate::cache::pod_row::PodRow;

/// Ends each label key, label value and field.
const TERMINATOR: char = '\0';

#[derive(Debug)]
pub(crate) struct Packed {
    pub(super) key: Arc<str>,
    pub(super) revision: i64,
    pub(super) fingerprint: u64,
    lease: i64,
    /// Alternating keys and values. Replicas share the allocation.
    labels: Arc<str>,
    fields: Box<str>,
    pub(super) json: Arc<Delta>,
    /// The position of the metadata in the JSON; empty if there is none.
    metadata: Range<u32>,
    pub(super) protobuf: Option<Arc<Delta>>,
    pub(super) row: Option<PodRow>,
}

impl Packed {
    pub(super) fn can_hold(entry: &Entry) -> bool {
        let fields = entry.fields.iter().map(|it| &**it);
        entry.bare.is_ok()
            && entry.version.is_empty()
            && entry.size() <= delta::MAX_BYTES
            && !label_strings(entry)
                .chain(fields)
                .any(|it| it.contains(TERMINATOR))
    }

    pub(crate) fn label(&self, key: &str) -> Option<&str> {
        self.labels()
            .find_map(|(name, value)| (name == key).then_some(value))
    }

    /// See [`Entry::fields`].
    pub(crate) fn fields(&self) -> impl Iterator<Item = &str> {
        self.fields.split_terminator(TERMINATOR)
    }

    pub(in crate::cache) fn unpack(&self, decompressor: &mut Decompressor) -> Entry {
        let mut json = Vec::with_capacity(self.json.len);
        decompressor.append(&self.json, &mut json);
        let labels = self.labels().map(|(key, value)| (key.into(), value.into()));
        Entry {
            key: (*self.key).into(),
            revision: self.revision,
            lease: self.lease,
            version: Box::default(),
            bare: Ok(json.into()),
            labels: labels.collect(),
            fields: self.fields().map(Box::from).collect(),
        }
    }

    pub(super) fn write_metadata(&self, decompressor: &mut Decompressor, out: &mut Vec<u8>) {
        if self.metadata.is_empty() {
            return out.extend_from_slice(b"{}");
        }
        let start = out.len();
        decompressor.append(&self.json, out);
        out.truncate(start + self.metadata.end as usize);
        out.drain(start..start + self.metadata.start as usize);
    }

    fn labels(&self) -> impl Iterator<Item = (&str, &str)> {
        let mut strings = self.labels.split_terminator(TERMINATOR);
        std::iter::from_fn(move || Some((strings.next()?, strings.next()?)))
    }
}

/// Packs objects, and remembers their dictionaries by resource prefix.
#[derive(Debug, Default)]
pub(in crate::cache) struct Packer(HashMap<&'static str, Dictionaries>);

#[derive(Debug, Default)]
struct Dictionaries {
    json: Compressor,
    protobuf: Compressor,
    groups: HashMap<u64, Group>,
    /// At this many groups, those without objects are removed.
    prune_at: usize,
}

/// The bases and the latest labels of a group of similar objects.
#[derive(Debug, Default)]
struct Group {
    json: Weak<Delta>,
    protobuf: Weak<Delta>,
    labels: Arc<str>,
}

impl Packer {
    pub(in crate::cache) fn pack(&mut self, recent: &Recent) -> Object {
        let Dictionaries {
            json,
            protobuf,
            groups,
            prune_at,
        } = self.0.entry(recent.resource).or_default();
        if groups.len() >= *prune_at {
            groups.retain(|_, group| group.json.strong_count() > 0);
            *prune_at = 2 * groups.len() + 1;
        }
        let (entry, group) = (&recent.entry, groups.entry(recent.group).or_default());
        let labels = join(label_strings(entry));
        if *group.labels != labels {
            group.labels = labels.into();
        }
        let text = entry.bare.as_deref().unwrap_or_default();
        let metadata = span::find(text, &["metadata"]).unwrap_or_default();
        let message = recent.protobuf.as_ref();
        Object::Packed(Arc::new(Packed {
            key: (*entry.key).into(),
            revision: entry.revision,
            fingerprint: entry.fingerprint(),
            lease: entry.lease,
            labels: group.labels.clone(),
            fields: join(entry.fields.iter().map(|it| &**it)).as_str().into(),
            json: json.compress(text, &mut group.json),
            metadata: metadata.start as u32..metadata.end as u32,
            protobuf: message.map(|it| protobuf.compress(it, &mut group.protobuf)),
            row: recent.row.clone(),
        }))
    }
}

fn label_strings(entry: &Entry) -> impl Iterator<Item = &str> {
    entry
        .labels
        .iter()
        .flat_map(|(key, value)| [&**key, &**value])
}

fn join<'a>(strings: impl Iterator<Item = &'a str>) -> String {
    let mut joined = String::with_capacity(512);
    for string in strings {
        joined.push_str(string);
        joined.push(TERMINATOR);
    }
    joined
}
