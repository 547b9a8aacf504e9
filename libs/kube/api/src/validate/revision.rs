//! ControllerRevision validation.

use super::field::{Field, IMMUTABLE};

pub(super) fn create(revision: &Field<'_>) {
    revision.get("revision").not_negative();
    let data = revision.get("data");
    if !data.is_set() {
        data.missing("data is mandatory");
    } else if !data.value.is_object() {
        data.missing("data must be a valid JSON object");
    }
}

pub(super) fn update(revision: &Field<'_>) {
    revision.get("revision").not_negative();
    // The data are compared as bytes: an empty list is not the same as none.
    let data = revision.get("data");
    if data.value != data.old {
        data.invalid(IMMUTABLE);
    }
}
