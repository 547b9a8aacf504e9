//! Validation ratcheting for pods: whether the old spec already broke a rule that was added later.

use serde_json::Value;

use super::containers;
use crate::status::field::Path;
use crate::unstructured::items;

/// Whether any container of the old spec matches.
pub(super) fn any_container(old: &Value, mut was: impl FnMut(&Value) -> bool) -> bool {
    let mut found = false;
    containers(old, &Path::EMPTY, |container, _| found |= was(container));
    found
}

/// Whether any item of a list matches.
pub(super) fn any(list: &Value, was: impl FnMut(&Value) -> bool) -> bool {
    items(list).iter().any(was)
}
