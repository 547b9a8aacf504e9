//! Search for the atomic lists, maps and structs that an object sets.

use serde_json::Value;

use super::atom::SchemaNode;

/// Adds their paths to `found`. As in Kubernetes, the values of maps are not searched.
pub(super) fn find(node: SchemaNode<'_>, value: &Value, path: &str, found: &mut Vec<String>) {
    let atom = node.atom();
    if let (Some(fields), Some(map)) = (value.as_object(), atom.map) {
        found.extend(map.atomic.then(|| path.to_owned()));
        for (name, value) in fields.iter().filter(|(name, _)| map.field(name).is_some()) {
            find(map.value(name), value, &format!("{path}.{name}"), found);
        }
    }
    if let (Some(items), Some(list)) = (value.as_array(), atom.list) {
        found.extend(list.atomic().then(|| path.to_owned()));
        for (index, item) in items.iter().enumerate() {
            find(list.item, item, &format!("{path}[{index}]"), found);
        }
    }
}
