//! The difference between two versions of an object, as sets of added, modified and removed fields.
//!
//! The *children* of a value are the fields of a granular map, or the items of an associative list by key. Any other
//! value has none. Items that share a key count as one child without children of its own.
//!
//! - A child that only one version has is added or removed, together with everything below it. So is a key that is
//!   unique in one version and repeated in the other: it is both removed and added.
//! - A child that both versions have is compared by its own children. It is itself modified only if the values differ
//!   and neither has children, or if it changes between two JSON types other than `null`.

use std::collections::BTreeMap;
use std::mem::discriminant;

use serde_json::Value;

use super::atom::SchemaNode;
use super::errors::Errors;
use super::item;
use crate::apply::element::PathElement;
use crate::apply::fields::FieldSet;
use crate::apply::value::equal;

/// The fields that the new version of an object adds, modifies and removes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::apply) struct Comparison {
    pub(in crate::apply) added: FieldSet,
    pub(in crate::apply) modified: FieldSet,
    pub(in crate::apply) removed: FieldSet,
}

impl Comparison {
    /// Returns the comparison without these fields and everything below them.
    pub(in crate::apply) fn without(mut self, fields: &FieldSet) -> Self {
        for set in [&mut self.added, &mut self.modified, &mut self.removed] {
            set.subtract_recursively(fields);
        }
        self
    }
}

enum Child<'a> {
    Unique(SchemaNode<'a>, &'a Value),
    /// The items of a list that share a key.
    Repeated(Vec<&'a Value>),
}

/// Compares the children of two values.
///
/// Pruning can remove the key of a list item, so an item without a key is reported in `errors`.
pub(super) fn compare(
    node: SchemaNode<'_>,
    old: &Value,
    new: &Value,
    errors: &mut Errors,
) -> Comparison {
    let mut result = Comparison::default();
    let before = children(node, old, new, errors);
    let mut after = children(node, new, old, errors);
    for (element, old) in before {
        match (old, after.remove(&element)) {
            (Child::Unique(node, old), Some(Child::Unique(_, new))) => {
                if equal(old, new) {
                    continue;
                }
                if is_replaced(node, old, new) {
                    result.modified.add(element.clone());
                }
                let below = errors.within(&element, |errors| compare(node, old, new, errors));
                result.added.put_below(element.clone(), below.added);
                result.modified.put_below(element.clone(), below.modified);
                result.removed.put_below(element, below.removed);
            }
            (Child::Repeated(old), Some(Child::Repeated(new))) => {
                if old.len() != new.len() || old.iter().zip(new).any(|(old, new)| !equal(old, new))
                {
                    result.modified.add(element);
                }
            }
            (old, new) => {
                if let Some(new) = new {
                    add_subtree(&mut result.added, element.clone(), &new, errors);
                }
                add_subtree(&mut result.removed, element, &old, errors);
            }
        }
    }
    for (element, new) in after {
        add_subtree(&mut result.added, element, &new, errors);
    }
    result
}

/// Whether two different values differ as a whole, and not only in their children.
fn is_replaced(node: SchemaNode<'_>, old: &Value, new: &Value) -> bool {
    let changes_type = !old.is_null() && !new.is_null() && discriminant(old) != discriminant(new);
    changes_type || !(node.has_children(old) || node.has_children(new))
}

/// Adds a child and everything below it to `set`.
fn add_subtree(set: &mut FieldSet, element: PathElement, child: &Child<'_>, errors: &mut Errors) {
    if let Child::Unique(node, value) = *child
        && node.has_children(value)
    {
        let mut below = FieldSet::new();
        errors.within(&element, |errors| {
            if let (Value::Object(fields), Some(map)) = (value, node.granular_map()) {
                for (name, value) in fields {
                    let child = Child::Unique(map.value(name), value);
                    add_subtree(&mut below, PathElement::field(name), &child, errors);
                }
                return;
            }
            for (element, child) in children(node, value, &Value::Null, errors) {
                add_subtree(&mut below, element, &child, errors);
            }
        });
        set.put_below(element.clone(), below);
    }
    set.add(element);
}

/// The children of `value`, without the scalar fields that are the same in `other`.
fn children<'a>(
    node: SchemaNode<'a>,
    value: &'a Value,
    other: &Value,
    errors: &mut Errors,
) -> BTreeMap<PathElement, Child<'a>> {
    let mut found = BTreeMap::new();
    if let Value::Object(fields) = value
        && let Some(map) = node.granular_map()
    {
        for (name, value) in fields {
            if !value.is_object() && !value.is_array() && other.get(name) == Some(value) {
                continue;
            }
            let child = Child::Unique(map.value(name), value);
            found.insert(PathElement::field(name), child);
        }
    } else if let Value::Array(items) = value
        && let Some(list) = node.associative_list()
    {
        for (at, value) in items.iter().enumerate() {
            match item::element(list, value) {
                Ok(key) => {
                    let repeat = |child: &mut Child<'a>| match child {
                        Child::Unique(_, first) => *child = Child::Repeated(vec![first, value]),
                        Child::Repeated(values) => values.push(value),
                    };
                    let first = Child::Unique(list.item, value);
                    found.entry(key).and_modify(repeat).or_insert(first);
                }
                Err(error) => errors.push(format!("element {at}: {error}")),
            }
        }
    }
    found
}
