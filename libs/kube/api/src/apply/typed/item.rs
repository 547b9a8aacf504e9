//! Keys of the items of an associative list (`x-kubernetes-list-type` `map` or `set`).

use serde_json::Value;

use super::atom::ListAtom;
use crate::apply::element::{PathElement, write_key_fields};
use crate::schema::ListKind;

/// Why an item has no key.
#[derive(Debug, thiserror::Error)]
pub(super) enum KeyError {
    #[error("invalid indexing of non-associative list")]
    Atomic,
    #[error("associative list without keys has an element that's a map type")]
    MapInSet,
    #[error("not supported: associative list with lists as elements")]
    ListInSet,
    #[error("associative list without keys has an element that's an explicit null")]
    NullInSet,
    #[error("associative list with keys may not have a null element")]
    Null,
    #[error("associative list with keys may not have non-map elements")]
    NoMap,
    #[error("couldn't find default value for {0}: associative list may not have non-map types")]
    NoDefault(Box<str>),
    #[error(
        "associative list with keys has an element that omits all key fields [{0}] (and doesn't have default values for any key fields)"
    )]
    NoKeys(String),
}

/// The path element of an item of an associative list.
pub(super) fn element(list: ListAtom<'_>, item: &Value) -> Result<PathElement, KeyError> {
    match list.kind {
        ListKind::Atomic => Err(KeyError::Atomic),
        ListKind::Map(keys) => keyed(list, keys, item),
        ListKind::Set => match item {
            Value::Object(_) => Err(KeyError::MapInSet),
            Value::Array(_) => Err(KeyError::ListInSet),
            Value::Null => Err(KeyError::NullInSet),
            scalar => Ok(PathElement::Value(scalar.clone())),
        },
    }
}

/// Appends the `FieldsV1` key of an item's [`element`], without building that for the usual single key field.
pub(super) fn write_key(list: ListAtom<'_>, item: &Value, out: &mut String) -> Option<()> {
    if let ListKind::Map(keys) = list.kind
        && let [name] = &keys[..]
        && let Some(value) = item.get(&**name)
    {
        write_key_fields(out, [(&**name, value)]);
    } else {
        out.push_str(&element(list, item).ok()?.key());
    }
    Some(())
}

fn keyed(list: ListAtom<'_>, keys: &[Box<str>], item: &Value) -> Result<PathElement, KeyError> {
    let map = match item {
        Value::Object(map) => map,
        Value::Null => return Err(KeyError::Null),
        _ => return Err(KeyError::NoMap),
    };
    let mut fields = Vec::with_capacity(keys.len());
    for key in keys {
        if let Some(value) = map.get(&**key) {
            fields.push((key.clone(), value.clone()));
            continue;
        }
        let Some(of) = list.item.atom().map else {
            return Err(KeyError::NoDefault(key.clone()));
        };
        if let Some(default) = of.default(key) {
            fields.push((key.clone(), default));
        }
    }
    if fields.is_empty() && !keys.is_empty() {
        let keys: Vec<String> = keys.iter().map(|key| crate::go::quote(key)).collect();
        return Err(KeyError::NoKeys(keys.join(" ")));
    }
    fields.sort_by(|(left, _), (right, _)| left.cmp(right));
    Ok(PathElement::Key(fields))
}
