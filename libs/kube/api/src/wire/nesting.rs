//! Nesting limits of objects. Objects are walked recursively, so the limits follow from a thread's stack size.

use serde_json::Value;

use super::MAX_NESTING;

/// The limit for an object with its managed fields, which mirror the object and start five levels down.
pub(crate) const MANAGED_NESTING: usize = MAX_NESTING + 16;

/// The limit for what is parsed, stored and patched. A default or an embedded object may add its own nesting to that
/// of its parent, and earlier releases stored the sum.
pub const STORED_NESTING: usize = MAX_NESTING + MANAGED_NESTING + 16;

/// Whether a tree nests deeper than `limit`: a scalar is 0 deep, an empty list 1. Recurses at most `limit` times.
#[must_use]
pub fn exceeds(value: &Value, limit: usize) -> bool {
    match (value, limit.checked_sub(1)) {
        (Value::Array(_) | Value::Object(_), None) => true,
        (Value::Array(items), Some(rest)) => items.iter().any(|item| exceeds(item, rest)),
        (Value::Object(map), Some(rest)) => map.values().any(|item| exceeds(item, rest)),
        _ => false,
    }
}

/// Whether an object is too deep to be written: deeper than [`MAX_NESTING`], or than [`MANAGED_NESTING`] in its
/// managed fields.
#[must_use]
pub fn is_too_deep(object: &Value) -> bool {
    let in_metadata = |(key, value): (&String, &Value)| match key.as_str() {
        "managedFields" => exceeds(value, MANAGED_NESTING - 2),
        _ => exceeds(value, MAX_NESTING - 2),
    };
    let mut fields = object.as_object().into_iter().flatten();
    fields.any(|(key, value)| match value {
        Value::Object(metadata) if key == "metadata" => metadata.iter().any(in_metadata),
        value => exceeds(value, MAX_NESTING - 1),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::wire::{json, yaml};

    fn nested(levels: usize) -> Value {
        (0..levels).fold(json!(1), |inner, _| Value::from_iter([("a", inner)]))
    }

    #[test]
    fn managed_fields_have_their_own_limit() {
        let object = |spec: usize, fields: usize| json!({"metadata": {"managedFields": [{"fieldsV1": nested(fields - 4)}]}, "spec": nested(spec - 1)});
        assert!(!is_too_deep(&object(MAX_NESTING, MANAGED_NESTING)));
        assert!(is_too_deep(&object(MAX_NESTING + 1, 5)));
        assert!(is_too_deep(&object(2, MANAGED_NESTING + 1)));
    }

    #[test]
    fn the_deepest_stored_tree_round_trips_on_a_default_stack() {
        let deepest = nested(STORED_NESTING);
        assert!(json::parse(deepest.to_string().as_bytes()).unwrap() == deepest);
        let text = yaml::write(&deepest.clone());
        assert!(yaml::read_any(text.as_bytes()).unwrap().value == deepest);
        let deeper = nested(STORED_NESTING + 1);
        assert!(json::parse(deeper.to_string().as_bytes()).is_err());
        assert!(yaml::read_any(yaml::write(&deeper).as_bytes()).is_err());
    }
}
