//! Correlation of old and new values, for transition rules and validation ratcheting.
//!
//! Fields are correlated by name, and the items of a list of type `map` by their keys. Other items have no old value.

use std::cell::OnceCell;
use std::collections::HashMap;

use serde_json::Value;

use super::compile::Node;
use crate::schema::ListKind;

/// A value of an updated object, and the value that it replaces.
#[derive(Debug)]
pub struct Correlation<'a> {
    node: &'a Node,
    new: &'a Value,
    old: &'a Value,
    is_unchanged: OnceCell<bool>,
}

impl<'a> Correlation<'a> {
    pub(super) fn new(node: &'a Node, new: &'a Value, old: &'a Value) -> Self {
        Self {
            node,
            new,
            old,
            is_unchanged: OnceCell::new(),
        }
    }

    /// The replaced value.
    #[must_use]
    pub fn old(&self) -> &'a Value {
        self.old
    }

    /// The correlation of a field that the schema declares and both values have.
    #[must_use]
    pub fn field(&self, name: &str) -> Option<Self> {
        let node = self.node.properties.get(name);
        let node = node.or(self.node.additional.as_deref())?;
        Some(Self::new(node, self.new.get(name)?, self.old.get(name)?))
    }

    /// The correlation of each item of the new list; empty unless the list has keys.
    #[must_use]
    pub fn items(&self) -> Vec<Option<Self>> {
        let (Some(node), Some(new)) = (self.node.items.as_deref(), self.new.as_array()) else {
            return Vec::new();
        };
        let pairs = new.iter().zip(old_items(self.node, new, Some(self.old)));
        pairs
            .map(|(new, old)| Some(Self::new(node, new, old?)))
            .collect()
    }

    /// Whether the update leaves the value as it is, in which case its errors are ratcheted.
    #[must_use]
    pub fn is_unchanged(&self) -> bool {
        *self
            .is_unchanged
            .get_or_init(|| is_unchanged(self.node, self.new, self.old))
    }
}

/// Compares values, ignoring the order of keyed lists. As in Kubernetes, a field without a schema counts as changed.
pub(super) fn is_unchanged(node: &Node, new: &Value, old: &Value) -> bool {
    let correlation = Correlation::new(node, new, old);
    let holds = |child: Option<Correlation<'_>>| child.is_some_and(|it| it.is_unchanged());
    match (new, old) {
        (Value::Object(new), Value::Object(old)) => {
            new.len() == old.len() && new.keys().all(|name| holds(correlation.field(name)))
        }
        (Value::Array(new), Value::Array(old)) if matches!(node.list, Some(ListKind::Map(_))) => {
            new.len() == old.len() && correlation.items().into_iter().all(holds)
        }
        _ => new == old,
    }
}

/// For each item of a list, the old one with the same keys; empty for a list without keys.
pub(super) fn old_items<'o>(
    node: &Node,
    items: &[Value],
    old: Option<&'o Value>,
) -> Vec<Option<&'o Value>> {
    let (Some(ListKind::Map(keys)), Some(Value::Array(old))) = (&node.list, old) else {
        return Vec::new();
    };
    let key = |item: &Value| -> Option<String> {
        let values = keys
            .iter()
            .map(|key| item.get(&**key).map(Value::to_string));
        Some(values.collect::<Option<Vec<_>>>()?.join("\0"))
    };
    let known: HashMap<_, _> = old
        .iter()
        .rev()
        .filter_map(|item| Some((key(item)?, item)))
        .collect();
    let found = items.iter().map(|item| known.get(&key(item)?).copied());
    found.collect()
}
