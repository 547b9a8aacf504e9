//! JSON documents inside string fields, with the errors of Go's `json.Unmarshal`.

use serde_json::Value;

use crate::wire::{DecodeError, json};

/// The required JSON type of a document, unless it is `null`.
#[derive(Clone, Copy)]
pub(super) enum Root {
    List,
    Object,
}

/// Parses a document that Kubernetes decodes into `go_type`.
pub(super) fn decode(bytes: &[u8], root: Root, go_type: &str) -> Result<Value, DecodeError> {
    let value = json::read_any(bytes)?.value;
    let found = match (&value, root) {
        (Value::Null, _) | (Value::Array(_), Root::List) | (Value::Object(_), Root::Object) => {
            return Ok(value);
        }
        (Value::Array(_), _) => "array",
        (Value::Object(_), _) => "object",
        (Value::String(_), _) => "string",
        (Value::Number(_), _) => "number",
        (Value::Bool(_), _) => "bool",
    };
    Err(DecodeError::Value(format!(
        "json: cannot unmarshal {found} into Go value of type {go_type}"
    )))
}
