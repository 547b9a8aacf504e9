//! Schema-typed objects for server-side apply: field set extraction, comparison, merge and removal.
//!
//! Each [`SchemaNode`] allows an [`atom::Atom`]: a scalar, a list, a map, or a choice of them. Where the schema gives
//! no type, it is deduced from the value: maps are granular and lists are atomic.

pub(super) mod added;
mod atom;
mod atomics;
mod compare;
mod errors;
mod item;
mod merge;
mod reconcile;
mod sweep;
mod to_set;
mod validate;

use std::borrow::Cow;

use serde_json::Value;

pub(super) use self::atom::SchemaNode;
use self::compare::Comparison;
pub(super) use self::errors::Errors;
pub(super) use self::sweep::Scope;
pub(super) use self::validate::Duplicates;
use super::fields::FieldSet;
use crate::schema::{Schema, TypeId};

/// An object that conforms to a schema type.
#[derive(Clone)]
pub(super) struct Typed<'a> {
    pub(super) schema: &'a Schema,
    pub(super) id: TypeId,
    pub(super) value: Cow<'a, Value>,
}

impl<'a> Typed<'a> {
    /// Validates a value against the type.
    pub(super) fn new(
        schema: &'a Schema,
        id: TypeId,
        value: Cow<'a, Value>,
        duplicates: Duplicates,
    ) -> Result<Self, Errors> {
        let mut errors = Errors::default();
        validate::validate(
            SchemaNode::root(schema, id),
            &value,
            duplicates,
            &mut errors,
        );
        errors.or(Self { schema, id, value })
    }

    /// As [`Typed::new`] with duplicates allowed, for another version of this tree. Its managed fields, and the
    /// top-level fields that both have in common, are not checked again.
    pub(super) fn other_version(&self, value: &'a Value) -> Result<Self, Errors> {
        let is_valid = |name: &str, value: &Value, parent: SchemaNode<'_>| {
            let (node, mut errors) = (parent.member(name), Errors::default());
            node.is_some_and(|node| {
                validate::validate(node, value, Duplicates::Allowed, &mut errors);
                errors.or(()).is_ok()
            })
        };
        let is_valid = |(name, value): (&String, &Value)| match (value, self.node().member(name)) {
            (Value::Object(fields), Some(node)) if name == "metadata" => fields
                .iter()
                .all(|(name, value)| name == "managedFields" || is_valid(name, value, node)),
            _ => self.value.get(name) == Some(value) || is_valid(name, value, self.node()),
        };
        if value.as_object().is_some_and(|it| it.iter().all(is_valid)) {
            return Ok(Self {
                value: Cow::Borrowed(value),
                ..*self
            });
        }
        Self::new(
            self.schema,
            self.id,
            Cow::Borrowed(value),
            Duplicates::Allowed,
        )
    }

    fn node(&self) -> SchemaNode<'a> {
        SchemaNode::root(self.schema, self.id)
    }

    /// Another value of the same type.
    fn with(&self, value: Value) -> Self {
        Self {
            value: Cow::Owned(value),
            ..*self
        }
    }

    /// The fields that the object sets: scalars, list items, and atomic lists and maps.
    pub(super) fn to_set(&self) -> Result<FieldSet, Errors> {
        let mut errors = Errors::default();
        let subtree = to_set::to_set(self.node(), &self.value, &mut errors);
        errors.or(subtree.set)
    }

    /// The fields that `other` adds, modifies and removes.
    pub(super) fn compare(&self, other: &Self) -> Result<Comparison, Errors> {
        let mut errors = Errors::default();
        let comparison = compare::compare(self.node(), &self.value, &other.value, &mut errors);
        errors.or(comparison)
    }

    /// Returns this object with everything that `applied` sets.
    pub(super) fn merge(&self, applied: &Self) -> Self {
        self.with(merge::merge(self.node(), &self.value, &applied.value))
    }

    /// The paths of the atomic lists, maps and structs that the object sets.
    pub(super) fn atomics(&self) -> Vec<String> {
        let mut found = Vec::new();
        atomics::find(self.node(), &self.value, "", &mut found);
        found
    }

    /// Removes the fields in `scope` that none of `claims` covers.
    pub(super) fn sweep(&mut self, scope: Scope<'_>, claims: &[&FieldSet]) {
        sweep::sweep(self.node(), self.value.to_mut(), scope, claims);
    }

    /// Adapts a stored field set to this schema, in which maps or lists may have become atomic.
    pub(super) fn reconcile(&self, mut set: FieldSet) -> FieldSet {
        reconcile::reconcile(self.node(), &mut set);
        set
    }
}

#[cfg(test)]
mod tests;
