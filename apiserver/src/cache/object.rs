//! An object as a bucket holds it. Objects of the most numerous resources are packed (compressed) soon after their last
//! write. Selectors are evaluated without unpacking, and an [`Entry`] is rebuilt on demand.

mod layout;
mod packed;
mod recent;
mod selectable;
mod shaped;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use bytes::Bytes;

use super::Entry;
use super::delta::Decompressor;
use super::pod_row::PodRow;
pub(super) use packed::Packed;
pub(crate) use packed::Packer;
pub(super) use recent::{PackInput, Recent};

/// One version of an object. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) enum Object {
    /// Is never packed.
    Plain(Arc<Entry>),
    /// Is never packed either, and differs from what is stored.
    Shaped(Arc<shaped::Shaped>),
    /// A pod that is too large to be packed, with its row.
    LargePod(Arc<(Arc<Entry>, PodRow)>),
    /// Will be packed, unless it is overwritten first.
    Recent(Arc<Recent>),
    Packed(Arc<Packed>),
}

/// An [`Object`], for readers that treat all uncompressed variants alike.
pub(crate) enum View<'a> {
    Entry(&'a Arc<Entry>),
    Packed(&'a Arc<Packed>),
}

impl From<Entry> for Object {
    fn from(entry: Entry) -> Self {
        Self::Plain(Arc::new(entry))
    }
}

impl Object {
    pub(super) fn new(entry: Entry, input: Option<PackInput>) -> Self {
        match input.filter(|_| entry.bare.is_ok() && entry.version.is_empty()) {
            Some(input) if Packed::can_hold(&entry) => {
                Self::Recent(Arc::new(Recent::new(entry, input)))
            }
            Some(PackInput { row: Some(row), .. }) => Self::LargePod(Arc::new((entry.into(), row))),
            _ => entry.into(),
        }
    }

    pub(crate) fn view(&self) -> View<'_> {
        match self {
            Self::Plain(entry) => View::Entry(entry),
            Self::LargePod(pod) => View::Entry(&pod.0),
            Self::Shaped(shaped) => View::Entry(&shaped.served),
            Self::Recent(recent) => View::Entry(&recent.entry),
            Self::Packed(packed) => View::Packed(packed),
        }
    }

    /// Returns the entry if it is never packed, as those of custom resources and undecodable objects are.
    pub(crate) fn as_plain(&self) -> Option<&Arc<Entry>> {
        match self {
            Self::Plain(entry) => Some(entry),
            Self::LargePod(pod) => Some(&pod.0),
            Self::Shaped(shaped) => Some(&shaped.served),
            _ => None,
        }
    }

    /// Returns the entry, unpacking it if necessary.
    pub(crate) fn entry(&self, decompressor: &mut Decompressor) -> Arc<Entry> {
        match self.view() {
            View::Entry(entry) => entry.clone(),
            View::Packed(packed) => Arc::new(packed.unpack(decompressor)),
        }
    }

    /// As [`Object::entry`], for a reader that ignores the managed fields. They may be `null`.
    pub(crate) fn brief_entry(&self, decompressor: &mut Decompressor) -> Arc<Entry> {
        match self.view() {
            View::Entry(entry) => entry.clone(),
            View::Packed(packed) => {
                let mut json = Vec::new();
                packed.write_brief_json(decompressor, &mut json);
                Arc::new(packed.entry_of(json))
            }
        }
    }

    /// The approximate memory that its JSON, labels and fields hold.
    pub(crate) fn memory(&self) -> usize {
        /// For the key, the fields and the headers of the allocations.
        const PACKED_OVERHEAD: usize = 400;
        match self.view() {
            View::Entry(entry) => entry.memory(),
            View::Packed(packed) => packed.json.compressed.len() + PACKED_OVERHEAD,
        }
    }

    /// See [`Entry::size`].
    pub(crate) fn size(&self) -> usize {
        match self.view() {
            View::Entry(entry) => entry.size(),
            View::Packed(packed) => packed.json.len,
        }
    }

    /// See [`Entry::key`].
    pub(crate) fn key(&self) -> &str {
        match self.view() {
            View::Entry(entry) => &entry.key,
            View::Packed(packed) => &packed.key,
        }
    }

    /// The key for use in a collection. A packed object shares its allocation.
    pub(crate) fn shared_key(&self) -> Arc<str> {
        match self {
            Self::Packed(packed) => packed.key.clone(),
            _ => self.key().into(),
        }
    }

    pub(crate) fn revision(&self) -> i64 {
        match self.view() {
            View::Entry(entry) => entry.revision,
            View::Packed(packed) => packed.revision,
        }
    }

    /// See [`Entry::fingerprint`].
    pub(crate) fn fingerprint(&self) -> u64 {
        match self.view() {
            View::Entry(entry) => entry.fingerprint(),
            View::Packed(packed) => packed.fingerprint,
        }
    }

    /// The value of a label, without unpacking.
    pub(crate) fn label(&self, key: &str) -> Option<&str> {
        match self.view() {
            View::Entry(entry) => entry.label(key),
            View::Packed(packed) => packed.label(key),
        }
    }

    /// The value at a position of [`Entry::fields`].
    pub(super) fn field(&self, position: usize) -> Option<&str> {
        match self.view() {
            View::Entry(entry) => entry.fields.get(position).map(|it| &**it),
            View::Packed(packed) => packed.fields().nth(position),
        }
    }

    pub(crate) fn is_decodable(&self) -> bool {
        self.as_plain().is_none_or(|entry| entry.bare.is_ok())
    }

    /// The JSON, compressed or not. Its address identifies this version.
    pub(crate) fn identity(&self) -> Option<&Bytes> {
        match self.view() {
            View::Entry(entry) => entry.bare.as_ref().ok(),
            View::Packed(packed) => Some(&packed.json.compressed),
        }
    }

    /// Appends the JSON with `head` in place of its opening brace. The object must be decodable.
    pub(crate) fn write_json(
        &self,
        head: &[u8],
        decompressor: &mut Decompressor,
        out: &mut Vec<u8>,
    ) {
        let start = out.len();
        match self.view() {
            View::Entry(entry) => out.extend_from_slice(entry.bare.as_deref().unwrap_or(b"{}")),
            View::Packed(packed) => decompressor.append(&packed.json, out),
        }
        out.splice(start..=start, head.iter().copied());
    }

    /// Appends the JSON of the metadata.
    pub(crate) fn write_metadata(&self, decompressor: &mut Decompressor, out: &mut Vec<u8>) {
        match self.view() {
            View::Entry(entry) => entry.write_metadata(out),
            View::Packed(packed) => packed.write_metadata(decompressor, out),
        }
    }

    /// The length of the protobuf message, if that is cached.
    pub(crate) fn protobuf_len(&self) -> Option<usize> {
        match self {
            Self::Plain(_) | Self::Shaped(_) | Self::LargePod(_) => None,
            Self::Recent(recent) => recent.protobuf.as_ref().map(Vec::len),
            Self::Packed(packed) => packed.pod.as_ref().map(|pod| pod.protobuf.len),
        }
    }

    /// Appends the protobuf message, if that is cached.
    pub(crate) fn write_protobuf(
        &self,
        decompressor: &mut Decompressor,
        out: &mut Vec<u8>,
    ) -> Option<()> {
        match self {
            Self::Plain(_) | Self::Shaped(_) | Self::LargePod(_) => return None,
            Self::Recent(recent) => out.extend_from_slice(recent.protobuf.as_ref()?),
            Self::Packed(packed) => decompressor.append(&packed.pod.as_ref()?.protobuf, out),
        }
        Some(())
    }

    /// The `Table` row, if that is cached.
    pub(crate) fn row(&self) -> Option<&PodRow> {
        match self {
            Self::Plain(_) | Self::Shaped(_) => None,
            Self::LargePod(pod) => Some(&pod.1),
            Self::Recent(recent) => recent.row.as_ref(),
            Self::Packed(packed) => packed.pod.as_ref()?.row.as_ref(),
        }
    }
}
