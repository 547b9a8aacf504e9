//! Accessors for the fields of unstructured CRDs.

use serde_json::Value;

pub(super) use crate::validate::tree::{items, text};

/// Whether nothing is there, or an empty value.
pub(super) fn empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Bool(it) => !it,
        Value::Number(it) => it.as_f64() == Some(0.0),
        Value::String(it) => it.is_empty(),
        Value::Array(it) => it.is_empty(),
        Value::Object(it) => it.is_empty(),
    }
}
