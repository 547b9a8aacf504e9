//! Released names of the watch cache's items.

use super::{Entry, ObjectShape};

/// Renamed to `MAX_BATCH_BYTES`.
#[deprecated(note = "renamed to `MAX_BATCH_BYTES`")]
pub const TAKEN_BYTES: usize = super::MAX_BATCH_BYTES;

impl Entry {
    /// Renamed to `write_json`.
    ///
    /// # Errors
    /// The object cannot be decoded.
    #[deprecated(note = "renamed to `write_json`")]
    pub fn shown(&self, head: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        self.write_json(head, out)
    }

    /// Renamed to `with_shape`.
    #[deprecated(note = "renamed to `with_shape`")]
    #[must_use]
    pub fn remade(&self, shape: &ObjectShape) -> Self {
        self.with_shape(shape)
    }
}
