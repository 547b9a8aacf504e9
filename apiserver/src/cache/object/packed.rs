//! A packed object: its encodings as deltas from a similar object, and its labels and fields.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use super::layout::Layout;
use super::selectable::{Selectable, Variants};
use super::{Object, PackInput, Recent};
use crate::cache::Entry;
use crate::cache::delta::{self, Compressor, Decompressor, Delta};
use crate::cache::pod_row::PodRow;

#[derive(Debug)]
pub(crate) struct Packed {
    pub(super) key: Arc<str>,
    pub(super) revision: i64,
    pub(super) fingerprint: u64,
    selectable: Selectable,
    pub(super) json: Arc<Delta>,
    layout: Layout,
    pub(super) pod: Option<PodForms>,
}

/// The forms that are cached only for pods.
#[derive(Debug)]
pub(super) struct PodForms {
    pub(super) protobuf: Arc<Delta>,
    pub(super) row: Option<PodRow>,
}

impl Packed {
    pub(super) fn can_hold(entry: &Entry) -> bool {
        entry.size() <= delta::MAX_BYTES && Selectable::can_hold(entry)
    }

    pub(crate) fn label(&self, key: &str) -> Option<&str> {
        self.selectable
            .labels()
            .find_map(|(name, value)| (name == key).then_some(value))
    }

    /// See [`Entry::fields`].
    pub(crate) fn fields(&self) -> impl Iterator<Item = &str> {
        self.selectable.fields(&self.key)
    }

    pub(in crate::cache) fn unpack(&self, decompressor: &mut Decompressor) -> Entry {
        let mut json = Vec::with_capacity(self.json.len);
        decompressor.append(&self.json, &mut json);
        self.entry_of(json)
    }

    pub(super) fn entry_of(&self, json: Vec<u8>) -> Entry {
        let labels = self
            .selectable
            .labels()
            .map(|(key, value)| (key.into(), value.into()));
        Entry {
            key: (*self.key).into(),
            revision: self.revision,
            version: Box::default(),
            bare: Ok(json.into()),
            labels: labels.collect(),
            fields: self.fields().map(Box::from).collect(),
        }
    }

    pub(super) fn write_metadata(&self, decompressor: &mut Decompressor, out: &mut Vec<u8>) {
        let start = out.len();
        decompressor.append(&self.json, out);
        self.layout.keep_metadata(out, start);
    }

    /// Appends the JSON with `null` for its managed fields, which are almost half of a pod.
    pub(crate) fn write_brief_json(&self, decompressor: &mut Decompressor, out: &mut Vec<u8>) {
        let start = out.len();
        decompressor.append(&self.json, out);
        self.layout.clear_managed_fields(out, start);
    }
}

/// Packs objects, and remembers their dictionaries by resource prefix.
#[derive(Debug, Default)]
pub(crate) struct Packer(HashMap<&'static str, Dictionaries>);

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
    variants: Variants,
}

impl Packer {
    /// Packs an object that is not for the cache against earlier ones, if it can be packed.
    pub(crate) fn pack_entry(&mut self, entry: Entry) -> Object {
        match Object::new(entry, Some(PackInput::default())) {
            Object::Recent(recent) => self.pack(&recent),
            plain => plain,
        }
    }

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
        let text = entry.bare.as_deref().unwrap_or_default();
        let pod = recent.protobuf.as_ref().map(|message| PodForms {
            protobuf: protobuf.compress(message, &mut group.protobuf),
            row: recent.row.clone(),
        });
        Object::Packed(Arc::new(Packed {
            key: (*entry.key).into(),
            revision: entry.revision,
            fingerprint: entry.fingerprint(),
            selectable: Selectable::new(entry, &mut group.variants),
            json: json.compress(text, &mut group.json),
            layout: Layout::of(text),
            pod,
        }))
    }
}
