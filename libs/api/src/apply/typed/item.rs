//! Keys of the items of an associative list (`x-kubernetes-list-type` `map` or `set`).

use serde_json::Value;

use super::atom::ListAtom;
use crate::apply::element::{PathElement, write_key_fields};
use crate::schema::ListKind;

/// The path element of an item of an associative list.
pub(super) fn element(list: ListAtom<'_>, item: &Value) -> Result<PathElement, String> {
    match list.kind {
        ListKind::Atomic => Err("invalid indexing of non-associative list".into()),
        ListKind::Map(keys) => keyed(list, keys, item),
        ListKind::Set => match item {
            Value::Object(_) => {
                Err("associative list without keys has an element that's a map type".into())
            }
            Value::Array(_) => Err("not supported: associative list with lists as elements".into()),
            Value::Null => {
                Err("associative list without keys has an element that's an explicit null".into())
            }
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

fn keyed(list: ListAtom<'_>, keys: &[Box<str>], item: &Value) -> Result<PathElement, String> {
    let map = match item {
        Value::Object(map) => map,
        Value::Null => return Err("associative list with keys may not have a null element".into()),
        _ => return Err("associative list with keys may not have non-map elements".into()),
    };
    let mut fields = Vec::with_capacity(keys.len());
    for key in keys {
        if let Some(value) = map.get(&**key) {
            fields.push((key.clone(), value.clone()));
            continue;
        }
        let Some(of) = list.item.atom().map else {
            return Err(format!(
                "couldn't find default value for {key}: associative list may not have non-map types"
            ));
        };
        if let Some(default) = of.default(key) {
            fields.push((key.clone(), default));
        }
    }
    if fields.is_empty() && !keys.is_empty() {
        let keys: Vec<String> = keys.iter().map(|key| crate::go::quote(key)).collect();
        return Err(format!(
            "associative list with keys has an element that omits all key fields [{}] (and doesn't have default values for any key fields)",
            keys.join(" ")
        ));
    }
    fields.sort_by(|(left, _), (right, _)| left.cmp(right));
    Ok(PathElement::Key(fields))
}
