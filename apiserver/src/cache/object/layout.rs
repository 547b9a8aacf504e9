//! The parts of a packed object's JSON that are cut out without parsing it.

use std::ops::Range;

use api::wire::json::span;

/// Positions in the JSON. The range of a missing part is empty.
#[derive(Debug)]
pub(super) struct Layout {
    metadata: Range<u32>,
    managed_fields: Range<u32>,
}

impl Layout {
    pub(super) fn of(json: &[u8]) -> Self {
        let managed_fields = span::find(json, &["metadata", "managedFields"]).unwrap_or_default();
        // They are most of the metadata, and are not scanned again. Finding its end only counts brackets.
        let others = [&json[..managed_fields.start], &json[managed_fields.end..]].concat();
        let mut metadata = span::find(&others, &["metadata"]).unwrap_or_default();
        metadata.end += managed_fields.len();
        let narrow = |at: usize| u32::try_from(at).expect("only small objects are packed");
        Self {
            metadata: narrow(metadata.start)..narrow(metadata.end),
            managed_fields: narrow(managed_fields.start)..narrow(managed_fields.end),
        }
    }

    /// Reduces the JSON in `out[start..]` to its metadata.
    pub(super) fn keep_metadata(&self, out: &mut Vec<u8>, start: usize) {
        out.truncate(start + self.metadata.end as usize);
        out.drain(start..start + self.metadata.start as usize);
        if self.metadata.is_empty() {
            out.extend_from_slice(b"{}");
        }
    }

    /// Replaces the managed fields of the JSON in `out[start..]` with `null`.
    pub(super) fn clear_managed_fields(&self, out: &mut Vec<u8>, start: usize) {
        let range = &self.managed_fields;
        if !range.is_empty() {
            out.splice(
                start + range.start as usize..start + range.end as usize,
                *b"null",
            );
        }
    }
}
