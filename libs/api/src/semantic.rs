//! Semantic equality of built-in objects: removes differences between two canonical objects that carry no meaning.
//!
//! Kubernetes compares objects by `equality.Semantic.DeepEqual`. Here they are compared with `==`, after these
//! functions have removed such differences. Both visit only the subtrees that differ.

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
