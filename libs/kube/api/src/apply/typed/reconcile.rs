//! Adapts stored managed fields to a schema in which a map or list has become atomic.
//!
//! A manager that owned anything inside such a container now owns the container. In the other direction nothing
//! changes: a manager that owned an atomic container keeps that one entry when it becomes granular.

use super::atom::SchemaNode;
use crate::apply::element::PathElement;
use crate::apply::fields::FieldSet;

/// Cuts every path of `set` off at the first atomic container on it.
pub(super) fn reconcile(node: SchemaNode<'_>, set: &mut FieldSet) {
    set.cut(|element, below| {
        let Some(child) = child(node, element) else {
            return false;
        };
        reconcile(child, below);
        is_atomic(child)
    });
}

/// The schema of a child of `node`, if the schema describes its children.
fn child<'a>(node: SchemaNode<'a>, element: &PathElement) -> Option<SchemaNode<'a>> {
    match (node.granular_map(), element) {
        (Some(map), _) if map.is_deduced() => None,
        (Some(map), PathElement::Field(name)) => Some(map.value(name)),
        (Some(map), _) => Some(map.others),
        (None, _) => node.associative_list().map(|list| list.item),
    }
}

fn is_atomic(node: SchemaNode<'_>) -> bool {
    let atom = node.atom();
    match atom.map {
        Some(map) => map.atomic && !map.is_deduced(),
        None => atom.list.is_some_and(|list| list.atomic()),
    }
}
