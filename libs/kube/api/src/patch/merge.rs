//! JSON merge patch (RFC 7396), compatible with the library that Kubernetes uses.
//!
//! `json_patch::merge` is not used: it keeps the `null` fields of objects inside an added list, which Kubernetes drops.

use serde_json::{Map, Value};

use super::depth::is_deep_patch;
use super::{PatchError, is_deep};
use crate::wire::nesting::STORED_NESTING;

/// The document with the patch merged into it.
///
/// Follows RFC 7396, except where Kubernetes' library (evanphx/json-patch) differs: a list that is added, or replaces a
/// non-object, loses the `null` fields of its objects; and a patch that is a list replaces the document.
///
/// # Errors
/// [`PatchError::Malformed`] for a patch that is neither an object nor a list, or is too deep.
pub fn apply(doc: Value, patch: Value) -> Result<Value, PatchError> {
    if is_deep(&doc, STORED_NESTING) || is_deep_patch(&patch) {
        return Err(PatchError::too_deep());
    }
    match (doc, patch) {
        (Value::Object(mut doc), Value::Object(patch)) => {
            merge(&mut doc, patch);
            Ok(Value::Object(doc))
        }
        (_, mut patch @ (Value::Object(_) | Value::Array(_))) => {
            prune(&mut patch);
            Ok(patch)
        }
        _ => Err(PatchError::Malformed("Invalid JSON Patch".into())),
    }
}

fn merge(doc: &mut Map<String, Value>, patch: Map<String, Value>) {
    for (key, mut value) in patch {
        if value.is_null() {
            doc.remove(&key);
            continue;
        }
        match (doc.get_mut(&key), value) {
            (Some(Value::Object(old)), Value::Object(new)) => merge(old, new),
            (Some(old @ Value::Object(_)), new) => *old = new,
            (old, new) => {
                value = new;
                prune(&mut value);
                match old {
                    Some(old) => *old = value,
                    None => {
                        doc.insert(key, value);
                    }
                }
            }
        }
    }
}

/// Removes `null` fields recursively.
fn prune(value: &mut Value) {
    match value {
        Value::Object(map) => {
            map.retain(|_, value| !value.is_null());
            map.values_mut().for_each(prune);
        }
        Value::Array(list) => list.iter_mut().for_each(prune),
        _ => {}
    }
}

#[cfg(test)]
mod tests;
