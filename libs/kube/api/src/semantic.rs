//! Semantic equality of built-in objects: removes differences between two canonical objects that carry no meaning.
//!
//! Kubernetes compares objects by `equality.Semantic.DeepEqual`. Here they are compared with `==`, after these
//! functions have removed such differences. The `align` functions visit only the subtrees that differ.

#[cfg(test)]
mod tests;

use serde_json::Value;

use crate::quantity::Quantity;
use crate::schema::{Shape, TypeId, builtin};

/// Where both trees have an empty list or map, one of them as `null`, gives `object` the form of `other`. Protobuf
/// stores both forms alike.
pub fn align_empty(id: TypeId, object: &mut Value, other: &Value) {
    align(&Shape::Object(id), object, other, |shape, a, b| {
        let is_collection = matches!(
            shape,
            Shape::List(_) | Shape::Map(_) | Shape::Strings | Shape::Bytes
        );
        is_collection && is_empty(a) && is_empty(b)
    });
}

/// Where both trees have the same quantity in different notations, such as `1Ki` and `1024`, gives `object` the
/// notation of `other`.
pub fn align_quantities(id: TypeId, object: &mut Value, other: &Value) {
    align(&Shape::Object(id), object, other, |shape, a, b| {
        let parse = |value: &Value| Quantity::parse(value.as_str()?).ok();
        matches!(shape, Shape::Quantity) && parse(a).is_some_and(|a| Some(a) == parse(b))
    });
}

/// Whether there is an empty list anywhere in a tree.
fn has_empty_list(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.is_empty() || items.iter().any(has_empty_list),
        Value::Object(fields) => fields.values().any(has_empty_list),
        _ => false,
    }
}

/// Replaces the empty lists of a canonical object with `null`, which is what they are after a round trip through protobuf.
pub fn drop_empty_lists(id: TypeId, object: &mut Value) {
    if has_empty_list(object) {
        drop_within(&Shape::Object(id), object);
    }
}

fn drop_within(shape: &Shape, value: &mut Value) {
    match (shape, value) {
        (Shape::Object(id), Value::Object(fields)) => {
            let of = builtin().get(*id);
            let is_protobuf = of.name.starts_with("io.k8s.api.");
            for (name, value) in fields {
                let Some(field) = of.field(name) else {
                    continue;
                };
                let is_list = matches!(field.slot.shape, Shape::List(_)) && name != "items";
                if is_protobuf && is_list && !field.omit && is_empty(value) {
                    *value = Value::Null;
                }
                drop_within(&field.slot.shape, value);
            }
        }
        (Shape::Map(of), Value::Object(entries)) => {
            for value in entries.values_mut() {
                drop_within(&of.value.shape, value);
            }
        }
        (Shape::List(of), Value::Array(items)) => {
            for item in items {
                drop_within(&of.item.shape, item);
            }
        }
        _ => {}
    }
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.is_empty(),
        Value::Bool(_) | Value::Number(_) => false,
    }
}

fn align(
    shape: &Shape,
    value: &mut Value,
    other: &Value,
    is_same: fn(&Shape, &Value, &Value) -> bool,
) {
    if value == other {
        return;
    }
    if is_same(shape, value, other) {
        value.clone_from(other);
        return;
    }
    match (shape, value, other) {
        (Shape::Object(id), Value::Object(fields), Value::Object(others)) => {
            let of = builtin().get(*id);
            for (name, value) in fields {
                if let (Some(field), Some(other)) = (of.field(name), others.get(name)) {
                    align(&field.slot.shape, value, other, is_same);
                }
            }
        }
        (Shape::Map(of), Value::Object(entries), Value::Object(others)) => {
            for (key, value) in entries {
                if let Some(other) = others.get(key) {
                    align(&of.value.shape, value, other, is_same);
                }
            }
        }
        (Shape::List(of), Value::Array(items), Value::Array(others)) => {
            for (item, other) in items.iter_mut().zip(others) {
                align(&of.item.shape, item, other, is_same);
            }
        }
        _ => {}
    }
}
