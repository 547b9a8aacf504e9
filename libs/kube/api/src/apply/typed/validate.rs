//! Type checking of an object against its schema before server-side apply or field tracking.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use super::atom::{ListAtom, MapAtom, Scalar, SchemaNode};
use super::errors::Errors;
use super::item;
use crate::apply::element::PathElement;
use crate::go;
use crate::schema::ListKind;

/// Whether list items may share a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::apply) enum Duplicates {
    Allowed,
    Refused,
}

/// Collects the schema violations of a value.
pub(super) fn validate(
    node: SchemaNode<'_>,
    value: &Value,
    duplicates: Duplicates,
    errors: &mut Errors,
) {
    let atom = node.atom().deduce(Some(value));
    if let Some(map) = atom.map {
        match value {
            Value::Object(fields) => validate_map(map, fields, duplicates, errors),
            Value::Null => {}
            other => errors.push(format!("expected map, got &{{{}}}", go::plain(other))),
        }
    } else if let Some(kind) = atom.scalar {
        scalar(kind, value, errors);
    } else if let Some(list) = atom.list {
        match value {
            Value::Array(items) => validate_list(list, items, duplicates, errors),
            Value::Null => {}
            other => errors.push(format!("expected list, got &{{{}}}", go::plain(other))),
        }
    } else {
        invalid(errors);
    }
}

/// Reports a value where the schema allows none.
pub(super) fn invalid(errors: &mut Errors) {
    errors.push("schema error: invalid atom: inlined");
}

/// Checks the type of a scalar. `null` is valid for every type.
fn scalar(kind: Scalar, value: &Value, errors: &mut Errors) {
    let text = match (kind, value) {
        (_, Value::Null)
        | (Scalar::Number, Value::Number(_))
        | (Scalar::Text, Value::String(_))
        | (Scalar::Boolean, Value::Bool(_))
        | (Scalar::Any, Value::Number(_) | Value::String(_) | Value::Bool(_)) => return,
        (Scalar::Number, _) => {
            format!(
                "expected numeric (int or float), got {}",
                go::type_name(value)
            )
        }
        (Scalar::Text, _) => {
            format!(
                "expected string, got &value.valueUnstructured{{Value:{}}}",
                go::syntax(value)
            )
        }
        (Scalar::Boolean, _) => format!("expected boolean, got &{{{}}}", go::plain(value)),
        (Scalar::Any, _) => format!("expected any scalar, got &{{{}}}", go::plain(value)),
    };
    errors.push(text);
}

fn validate_map(
    map: MapAtom<'_>,
    fields: &Map<String, Value>,
    duplicates: Duplicates,
    errors: &mut Errors,
) {
    for (name, value) in fields {
        let node = map.value(name);
        if node.is_nothing() {
            // Kubernetes stops at the first one, whichever that is.
            errors.push_at(&PathElement::field(name), "field not declared in schema");
            return;
        }
        errors.within(&format_args!(".{name}"), |errors| {
            validate(node, value, duplicates, errors)
        });
    }
}

fn validate_list(list: ListAtom<'_>, items: &[Value], duplicates: Duplicates, errors: &mut Errors) {
    let mut seen = BTreeSet::new();
    for (at, value) in items.iter().enumerate() {
        // Most items are valid, and the element is needed only for errors and duplicates.
        if duplicates == Duplicates::Allowed && has_key(list, value) {
            let mut found = Errors::default();
            validate(list.item, value, duplicates, &mut found);
            if let Err(found) = found.or(())
                && let Ok(element) = item::element(list, value)
            {
                errors.within(&element, |errors| errors.append(found));
            }
            continue;
        }
        let element = if list.atomic() {
            PathElement::Index(i64::try_from(at).unwrap_or(i64::MAX))
        } else {
            match item::element(list, value) {
                Ok(element) => element,
                Err(error) => {
                    errors.push(format!("element {at}: {error}"));
                    return;
                }
            }
        };
        if duplicates == Duplicates::Refused && !list.atomic() && !seen.insert(element.clone()) {
            errors.push(format!("duplicate entries for key {element}"));
        }
        errors.within(&element, |errors| {
            validate(list.item, value, duplicates, errors)
        });
    }
}

/// Whether an item of a `map` list sets all its key fields.
fn has_key(list: ListAtom<'_>, item: &Value) -> bool {
    matches!((list.kind, item), (ListKind::Map(keys), Value::Object(fields))
        if keys.iter().all(|key| fields.contains_key(&**key)))
}
