//! Extraction of the field set that an object specifies, which its applier then owns.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use super::atom::{ListAtom, MapAtom, SchemaNode};
use super::errors::Errors;
use super::item;
use super::validate::invalid;
use crate::apply::element::PathElement;
use crate::apply::fields::FieldSet;

/// The fields that are set at and below one node.
#[derive(Default)]
pub(super) struct Subtree {
    /// Whether the value itself is in the set.
    member: bool,
    pub(super) set: FieldSet,
}

impl Subtree {
    fn leaf() -> Self {
        Self {
            member: true,
            set: FieldSet::new(),
        }
    }

    /// Adds this subtree to its parent's set.
    fn add_to(self, above: &mut FieldSet, element: &PathElement) {
        if self.member {
            above.add(element.clone());
        }
        if !self.set.is_empty() {
            above.add_below(element.clone(), self.set);
        }
    }
}

/// The fields that a value sets.
pub(super) fn to_set(node: SchemaNode<'_>, value: &Value, errors: &mut Errors) -> Subtree {
    let atom = node.atom().deduce(Some(value));
    if let Some(map) = atom.map {
        return match value {
            _ if map.atomic => Subtree::leaf(),
            Value::Object(fields) => of_map(map, fields, errors),
            _ => Subtree::default(),
        };
    }
    if atom.scalar.is_some() {
        return Subtree::leaf();
    }
    let Some(list) = atom.list else {
        invalid(errors);
        return Subtree::default();
    };
    match value {
        _ if list.atomic() => Subtree::leaf(),
        Value::Array(items) => of_list(list, items, errors),
        _ => Subtree::default(),
    }
}

fn of_map(map: MapAtom<'_>, fields: &Map<String, Value>, errors: &mut Errors) -> Subtree {
    let mut subtree = Subtree::default();
    for (name, value) in fields {
        let mut below = to_set(map.value(name), value, errors);
        let empty = match value {
            Value::Null => true,
            Value::Object(map) => map.is_empty(),
            _ => false,
        };
        // A map entry, unlike a struct field, is a member even if it has children.
        below.member |= empty || map.field(name).is_none();
        below.add_to(&mut subtree.set, &PathElement::field(name));
    }
    subtree
}

fn of_list(list: ListAtom<'_>, items: &[Value], errors: &mut Errors) -> Subtree {
    let mut elements = Vec::with_capacity(items.len());
    let mut times: BTreeMap<PathElement, usize> = BTreeMap::new();
    for value in items {
        // Validation has already rejected items without a key.
        let element = item::element(list, value).ok();
        if let Some(element) = &element {
            *times.entry(element.clone()).or_default() += 1;
        }
        elements.push(element);
    }
    let mut subtree = Subtree::default();
    for (element, value) in elements.into_iter().zip(items) {
        let Some(element) = element else {
            continue;
        };
        if times.get(&element).is_some_and(|times| *times > 1) {
            // Items with the same key are owned as one.
            subtree.set.add(element);
            continue;
        }
        let mut below = to_set(list.item, value, errors);
        below.member = true;
        below.add_to(&mut subtree.set, &element);
    }
    subtree
}
