//! Accessors for the fields of unstructured objects. Each takes the field itself, as in `text(&pod["spec"]["nodeName"])`,
//! and reads a missing or mistyped one as Go's zero value.

use serde_json::{Map, Value};

/// The string, or `""`.
#[must_use]
pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// The number, or 0.
#[must_use]
pub fn int(value: &Value) -> i64 {
    value.as_i64().unwrap_or_default()
}

/// The items of a list, or none.
#[must_use]
pub fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[][..], Vec::as_slice)
}

/// The fields of an object, or none.
pub fn map(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flat_map(Map::iter)
}

/// The member at a path of names, such as `/spec/template`. `Value::pointer` would copy each name twice, to unescape it.
#[must_use]
pub fn at<'a>(value: &'a Value, path: &str) -> Option<&'a Value> {
    path.split('/').skip(1).try_fold(value, Value::get)
}

/// As [`at`].
pub fn at_mut<'a>(value: &'a mut Value, path: &str) -> Option<&'a mut Value> {
    path.split('/').skip(1).try_fold(value, Value::get_mut)
}

/// Whether the value is not `null`.
#[must_use]
pub(crate) fn is_set(value: &Value) -> bool {
    !value.is_null()
}

/// Whether the value is `true`.
#[must_use]
pub fn is_true(value: &Value) -> bool {
    *value == Value::Bool(true)
}

/// Whether the value is absent, or the zero value of its type.
pub(crate) fn empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Bool(it) => !it,
        Value::Number(it) => it.as_f64() == Some(0.0),
        Value::String(it) => it.is_empty(),
        Value::Array(it) => it.is_empty(),
        Value::Object(it) => it.is_empty(),
    }
}
