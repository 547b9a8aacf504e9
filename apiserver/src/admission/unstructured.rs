//! Accessors for unstructured objects (`serde_json::Value`) that tolerate missing and mistyped fields: those of
//! [`api::unstructured`], and the edits that plugins make.

pub(super) use api::unstructured::{items, map, text};
use serde_json::{Map, Value};

/// The value of a missing field.
pub(crate) static NULL: Value = Value::Null;

/// Returns the map at a key. A missing value, or one of another type, is replaced by an empty map.
pub(crate) fn map_mut<'a>(within: &'a mut Value, key: &str) -> &'a mut Map<String, Value> {
    let found = field_mut(within, key);
    if !found.is_object() {
        *found = Value::Object(Map::new());
    }
    found
        .as_object_mut()
        .expect("the value was just set to an object")
}

/// Returns the list at a key. A missing value, or one of another type, is replaced by an empty list.
pub(crate) fn list_mut<'a>(within: &'a mut Value, key: &str) -> &'a mut Vec<Value> {
    let found = field_mut(within, key);
    if !found.is_array() {
        *found = Value::Array(Vec::new());
    }
    found
        .as_array_mut()
        .expect("the value was just set to an array")
}

/// Returns the value at a key, inserting `null` if it is missing. `within` is replaced if it is not a map.
pub(crate) fn field_mut<'a>(within: &'a mut Value, key: &str) -> &'a mut Value {
    if !within.is_object() {
        *within = Value::Object(Map::new());
    }
    let map = within.as_object_mut();
    let map = map.expect("the value was just set to an object");
    map.entry(key).or_insert(Value::Null)
}

/// Sets a field, or removes it if `value` is `None`.
pub(crate) fn set(within: &mut Value, key: &str, value: Option<Value>) {
    match value {
        Some(value) => *field_mut(within, key) = value,
        None => {
            if let Some(map) = within.as_object_mut() {
                map.remove(key);
            }
        }
    }
}

/// Iterates mutably over the list at a key; empty for any other type.
pub(crate) fn items_mut<'a>(
    within: &'a mut Value,
    key: &str,
) -> impl Iterator<Item = &'a mut Value> {
    let found = within.get_mut(key).and_then(Value::as_array_mut);
    found.into_iter().flatten()
}

/// The annotation of an object.
#[must_use]
pub fn annotation<'a>(object: &'a Value, key: &str) -> Option<&'a str> {
    object["metadata"]["annotations"].get(key)?.as_str()
}

/// The label of an object.
#[must_use]
pub(crate) fn label<'a>(object: &'a Value, key: &str) -> Option<&'a str> {
    object["metadata"]["labels"].get(key)?.as_str()
}

/// Adds a finalizer, unless the object already has it.
pub(crate) fn add_finalizer(object: &mut Value, finalizer: &str) {
    let metadata = field_mut(object, "metadata");
    let list = list_mut(metadata, "finalizers");
    if !list.iter().any(|found| found == finalizer) {
        list.push(finalizer.into());
    }
}

/// Parses a boolean like Go's `strconv.ParseBool`. Invalid input is false.
#[must_use]
pub(crate) fn parse_bool(text: &str) -> bool {
    gocompat::strconv::parse_bool(text.as_bytes()).unwrap_or(false)
}
