//! The HPA `behavior` annotation of `autoscaling/v1`. It uses Go's field names, because Kubernetes serializes a type
//! without JSON tags there.

use serde_json::Value;

/// Renames the fields of `behavior` to Go's field names.
pub(super) fn to_go(behavior: &Value) -> Value {
    named(behavior, char::to_ascii_uppercase)
}

/// Converts Go's field names to those of the API.
pub(super) fn of_go(behavior: &Value) -> Value {
    named(behavior, char::to_ascii_lowercase)
}

/// Changes the first letter of each key, recursively.
fn named(value: &Value, change: fn(&char) -> char) -> Value {
    match value {
        Value::Object(fields) => {
            let fields = fields.iter().map(|(name, value)| {
                let mut letters = name.chars();
                let first = letters.next().map(|letter| change(&letter));
                (
                    first.into_iter().chain(letters).collect(),
                    named(value, change),
                )
            });
            Value::Object(fields.collect())
        }
        Value::Array(items) => items.iter().map(|item| named(item, change)).collect(),
        other => other.clone(),
    }
}
