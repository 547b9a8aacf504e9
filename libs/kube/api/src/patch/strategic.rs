//! Strategic merge patch: a merge patch in which the schema says which lists are merged, and by which key.
//!
//! ```text
//! $patch: replace|delete                in an object: replaces it; in an item of a merged list:
//!                                       the item is deleted, or the list is replaced
//! $retainKeys: [name, …]                fields of the object that stay; the others are removed
//! $setElementOrder/<list>: [item, …]    how the items of the list are to be ordered
//! $deleteFromPrimitiveList/<list>: […]  values to remove from the list
//! ```
//!
//! [`crate::schema::Patch`] has each field's patch strategy. Kubernetes visits fields in random order; here they are
//! visited by name.

mod directive;
mod identity;
mod list;
mod lookup;
mod order;

use serde_json::{Map, Value};

use self::directive::{DELETE_FROM, DIRECTIVE, clean, retain_keys};
use self::list::{Merging, merge_list};
use self::lookup::{SchemaNode, Strategy};
use super::depth::is_deep_patch;
use super::{PatchError, is_deep};
use crate::go;
use crate::schema::{Schema, TypeId};
use crate::wire::nesting::STORED_NESTING;

/// The object of this type with the patch merged into it.
///
/// # Errors
/// With Kubernetes' messages and status codes: a malformed directive, a list item without its merge key, a field to
/// merge that is not in the schema, or excessive nesting.
pub fn apply(
    schema: &Schema,
    id: TypeId,
    original: &Value,
    patch: &Value,
) -> Result<Value, PatchError> {
    if is_deep(original, STORED_NESTING) {
        return Err(PatchError::too_deep());
    }
    apply_owned(schema, id, original.clone(), patch)
}

/// As [`apply`], without a copy of the object.
///
/// # Errors
/// As [`apply`].
pub fn apply_owned(
    schema: &Schema,
    id: TypeId,
    original: Value,
    patch: &Value,
) -> Result<Value, PatchError> {
    if is_deep(&original, STORED_NESTING) || is_deep_patch(patch) {
        return Err(PatchError::too_deep());
    }
    let object = |value: Value| match value {
        Value::Object(map) => Ok(map),
        other => Err(not_an_object(&other)),
    };
    let merged = merge_map(
        object(original)?,
        object(patch.clone())?,
        SchemaNode::root(schema, id),
    )?;
    Ok(Value::Object(merged))
}

/// Merges an object of the patch into one of the document.
fn merge_map(
    mut original: Map<String, Value>,
    mut patch: Map<String, Value>,
    node: SchemaNode<'_>,
) -> Result<Map<String, Value>, PatchError> {
    if let Some(directive) = patch.get(DIRECTIVE) {
        return match directive.as_str() {
            Some("replace") => {
                patch.remove(DIRECTIVE);
                Ok(patch)
            }
            Some("delete") => Ok(Map::new()),
            _ => Err(unknown_directive(directive, &patch)),
        };
    }
    retain_keys(&mut original, &mut patch)?;
    order::merge_ordered(&mut original, &mut patch, node)?;
    for (key, value) in patch {
        let deletes = key.starts_with(DELETE_FROM);
        let key = if deletes {
            directive::listed(&key, DELETE_FROM)?
        } else {
            key
        };
        merge_field(&mut original, key, value, deletes, node)?;
    }
    Ok(original)
}

fn merge_field(
    original: &mut Map<String, Value>,
    key: String,
    value: Value,
    deletes: bool,
    node: SchemaNode<'_>,
) -> Result<(), PatchError> {
    if value.is_null() {
        original.remove(&key);
        return Ok(());
    }
    let Some(old) = original.get_mut(&key) else {
        if !deletes && let Some(value) = fresh(value) {
            original.insert(key, value);
        }
        return Ok(());
    };
    match (old, value) {
        (Value::Object(old), Value::Object(new)) => {
            let (node, strategy, _) = node.field(&key)?;
            *old = if strategy == Strategy::Replace {
                new
            } else {
                merge_map(std::mem::take(old), new, node)?
            };
        }
        (Value::Array(old), Value::Array(new)) => {
            let (node, strategy, merge_key) = node.items(&key)?;
            *old = if strategy == Strategy::Merge || deletes {
                let how = Merging {
                    node,
                    key: merge_key,
                    deletes,
                };
                merge_list(std::mem::take(old), new, &how)?
            } else {
                new
            };
        }
        (old, new) => {
            let same = go::type_name(old) == go::type_name(&new);
            if same || !deletes {
                match fresh(new) {
                    Some(new) => *old = new,
                    None => {
                        original.remove(&key);
                    }
                }
            }
        }
    }
    Ok(())
}

/// Prepares a patch value that has no counterpart in the original: drops `null` fields and deletions.
fn fresh(mut value: Value) -> Option<Value> {
    drop_nulls(&mut value);
    clean(value)
}

fn drop_nulls(value: &mut Value) {
    match value {
        Value::Object(map) => {
            map.retain(|_, value| !value.is_null());
            map.values_mut().for_each(drop_nulls);
        }
        Value::Array(list) => list.iter_mut().for_each(drop_nulls),
        _ => {}
    }
}

fn not_an_object(value: &Value) -> PatchError {
    let kind = match value {
        Value::Null => "null",
        Value::Bool(_) => "bool",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        _ => "array",
    };
    PatchError::Malformed(format!(
        "json: cannot unmarshal {kind} into Go value of type map[string]interface {{}}"
    ))
}

fn unknown_directive(directive: &Value, map: &Map<String, Value>) -> PatchError {
    PatchError::Failed(format!(
        "unknown patch type: {} in map: {}",
        go::text(directive),
        go::plain_map(map)
    ))
}

fn no_merge_key(map: &Map<String, Value>, key: &str) -> PatchError {
    PatchError::Failed(format!(
        "map: {} does not contain declared merge key: {key}",
        go::plain_map(map)
    ))
}

/// A value of the wrong type; `expected` is Go's name of the right one.
fn wrong_type(expected: &str, value: &Value) -> PatchError {
    let received = match value {
        // Go has no type to print.
        Value::Null => "%!s(<nil>)",
        other => go::type_name(other),
    };
    PatchError::Failed(format!("expected a {expected}, but received a {received}"))
}

const MAP: &str = "map[string]interface {}";
const LIST: &str = "[]interface {}";

fn as_map(value: &Value) -> Result<&Map<String, Value>, PatchError> {
    value.as_object().ok_or_else(|| wrong_type(MAP, value))
}

#[cfg(test)]
mod tests;
