//! In-place removal of the unclaimed fields of an object.
//!
//! A field set *covers* its members, and also each struct field with a member below it: to own `spec.replicas` is to
//! need `spec`. This does not extend to map entries and list items, which are covered only as members.

use std::collections::BTreeMap;

use serde_json::Value;

use super::atom::SchemaNode;
use super::item;
use crate::apply::element::PathElement;
use crate::apply::fields::FieldSet;

/// The fields that a sweep may remove.
#[derive(Clone, Copy)]
pub(in crate::apply) enum Scope<'a> {
    /// Those that the set covers.
    Fields(&'a FieldSet),
    /// Those that the set covers, and each field below them.
    Subtrees(&'a FieldSet),
    All,
}

/// Removes the fields in `scope` that none of `claims` covers. A container that loses its last child becomes `null`.
pub(super) fn sweep(
    node: SchemaNode<'_>,
    value: &mut Value,
    scope: Scope<'_>,
    claims: &[&FieldSet],
) {
    let is_emptied = match value {
        Value::Object(fields) if !fields.is_empty() => {
            let Some(map) = node.granular_map() else {
                return;
            };
            fields.retain(|name, value| {
                let child = Child {
                    element: &PathElement::field(name),
                    node: map.value(name),
                    is_struct_field: map.field(name).is_some(),
                };
                child.sweep(value, scope, claims)
            });
            fields.is_empty()
        }
        Value::Array(items) if !items.is_empty() => {
            let Some(list) = node.associative_list() else {
                return;
            };
            let keys: Vec<_> = items
                .iter()
                .map(|it| item::element(list, it).ok())
                .collect();
            let mut counts = BTreeMap::new();
            for key in keys.iter().flatten() {
                *counts.entry(key).or_insert(0_usize) += 1;
            }
            let mut keys = keys.iter();
            items.retain_mut(|value| {
                let Some(Some(element)) = keys.next() else {
                    return true;
                };
                // Items that share a key are owned as one value, without children.
                let is_unique = counts[element] == 1;
                let child = Child {
                    element,
                    node: if is_unique { list.item } else { node.nothing() },
                    is_struct_field: false,
                };
                child.sweep(value, scope, claims)
            });
            items.is_empty()
        }
        _ => false,
    };
    if is_emptied {
        *value = Value::Null;
    }
}

/// A struct field, map entry or list item.
struct Child<'a> {
    element: &'a PathElement,
    node: SchemaNode<'a>,
    is_struct_field: bool,
}

impl Child<'_> {
    /// Sweeps the child's value, and returns whether the child stays. `scope` and `claims` are those of its parent.
    fn sweep(&self, value: &mut Value, scope: Scope<'_>, claims: &[&FieldSet]) -> bool {
        let covers = |set: &FieldSet| {
            set.has_member(self.element)
                || self.is_struct_field && set.below(self.element).is_some()
        };
        let (is_in_scope, inner) = match scope {
            Scope::Fields(set) => (covers(set), set.below(self.element).map(Scope::Fields)),
            Scope::Subtrees(set) if !covers(set) => {
                (false, set.below(self.element).map(Scope::Subtrees))
            }
            Scope::Subtrees(_) | Scope::All => (true, Some(Scope::All)),
        };
        if is_in_scope && !claims.iter().copied().any(covers) {
            return self.is_struct_field && is_unclaimable(self.node, value);
        }
        if let Some(scope) = inner
            && (value.is_object() || value.is_array())
        {
            let claims: Vec<_> = claims
                .iter()
                .filter_map(|set| set.below(self.element))
                .collect();
            sweep(self.node, value, scope, &claims);
        }
        true
    }
}

/// Whether a struct field holds only empty associative lists. Applying those claims nothing, so they need no claim to stay.
fn is_unclaimable(node: SchemaNode<'_>, value: &Value) -> bool {
    match value {
        Value::Array(items) => items.is_empty() && node.associative_list().is_some(),
        Value::Object(fields) if !fields.is_empty() => node.granular_map().is_some_and(|map| {
            fields.iter().all(|(name, value)| {
                map.field(name).is_some() && is_unclaimable(map.value(name), value)
            })
        }),
        _ => false,
    }
}
