//! The nesting limit for patches and patched objects, which bounds recursion.

use serde_json::Value;

use crate::wire::{MAX_NESTING, nesting};

/// The deepest nesting of objects and lists in a patch or an applied configuration, apart from managed fields. The
/// object that is patched may be as deep as [`nesting::STORED_NESTING`].
pub(crate) const MAX_DEPTH: usize = MAX_NESTING;

/// Whether a tree is nested deeper than `limit`: a scalar is 0 deep, an empty list 1.
#[must_use]
pub(crate) fn is_deep(value: &Value, limit: usize) -> bool {
    nesting::exceeds(value, limit)
}

/// Whether a merge patch is too deep. It may be a whole object with its managed fields.
pub(super) fn is_deep_patch(patch: &Value) -> bool {
    match patch {
        Value::Object(_) => nesting::is_too_deep(patch),
        other => is_deep(other, MAX_DEPTH),
    }
}
