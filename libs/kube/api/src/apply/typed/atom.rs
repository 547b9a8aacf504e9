//! The schema as server-side apply sees it: scalars, atomic or associative lists, and atomic or granular maps.

use serde_json::{Value, json};

use crate::schema::{Field, ListKind, Schema, Shape, Type, TypeId};

/// A position in the schema.
#[derive(Clone, Copy)]
pub(in crate::apply) struct SchemaNode<'a> {
    schema: &'a Schema,
    of: NodeKind<'a>,
    /// An enclosing object preserves unknown fields.
    open: bool,
}

#[derive(Clone, Copy)]
enum NodeKind<'a> {
    /// No value is allowed.
    Nothing,
    /// An object of this type.
    Type(TypeId),
    /// An object of this type, granular even if the type is atomic.
    Granular(TypeId),
    Shape(&'a Shape),
    Text,
    /// Any value, whose type is deduced from it.
    Deduced,
    /// Any value, atomic.
    Whole,
}

/// The forms that a value may have at a schema node. If all are `None`, no value is allowed.
#[derive(Clone, Copy, Default)]
pub(super) struct Atom<'a> {
    pub(super) scalar: Option<Scalar>,
    pub(super) list: Option<ListAtom<'a>>,
    pub(super) map: Option<MapAtom<'a>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scalar {
    Number,
    Text,
    Boolean,
    Any,
}

#[derive(Clone, Copy)]
pub(super) struct ListAtom<'a> {
    pub(super) kind: &'a ListKind,
    pub(super) item: SchemaNode<'a>,
}

#[derive(Clone, Copy)]
pub(super) struct MapAtom<'a> {
    /// The type of an object with named fields.
    of: Option<&'a Type>,
    /// The schema of undeclared keys.
    pub(super) others: SchemaNode<'a>,
    node: SchemaNode<'a>,
    pub(super) atomic: bool,
}

/// Fields that override their type's atomic marker. The built-in types have only this one.
const GRANULAR: [(&str, &str); 1] = [("io.k8s.api.core.v1.PersistentVolumeSpec", "claimRef")];

/// Optional key fields that default to the empty string.
const EMPTY: [(&str, &str); 1] = [("io.k8s.api.core.v1.LocalObjectReference", "name")];

impl<'a> SchemaNode<'a> {
    /// The node of a member, if this one describes an object that may have it.
    pub(in crate::apply) fn member(self, name: &str) -> Option<Self> {
        Some(self.atom().map?.value(name)).filter(|node| !node.is_nothing())
    }

    /// The node of a top-level object.
    pub(in crate::apply) fn root(schema: &'a Schema, id: TypeId) -> Self {
        Self {
            schema,
            of: NodeKind::Type(id),
            open: false,
        }
    }

    fn at(self, of: NodeKind<'a>) -> Self {
        Self { of, ..self }
    }

    pub(super) fn atom(self) -> Atom<'a> {
        let scalar = |scalar| Atom {
            scalar: Some(scalar),
            ..Atom::default()
        };
        match self.of {
            NodeKind::Nothing => Atom::default(),
            NodeKind::Type(id) => self.object(id, self.schema.get(id).atomic),
            NodeKind::Granular(id) => self.object(id, false),
            NodeKind::Text => scalar(Scalar::Text),
            NodeKind::Deduced => self.anything(self.at(NodeKind::Deduced), false),
            NodeKind::Whole => self.anything(self.at(NodeKind::Whole), true),
            NodeKind::Shape(shape) => match shape {
                Shape::Bool => scalar(Scalar::Boolean),
                Shape::Int32 | Shape::Int64 | Shape::Double => scalar(Scalar::Number),
                Shape::String | Shape::Bytes | Shape::Duration => scalar(Scalar::Text),
                Shape::Time | Shape::MicroTime | Shape::Quantity => scalar(Scalar::Any),
                Shape::Raw => self.anything(self.at(NodeKind::Whole), true),
                // The OpenAPI documents give these no type.
                Shape::IntOrString
                | Shape::Any
                | Shape::SchemaOrList(_)
                | Shape::SchemaOrBool(_)
                | Shape::SchemaOrStrings(_) => self.anything(self.at(NodeKind::Deduced), false),
                Shape::Fields => Atom {
                    map: Some(self.map(None, self.at(NodeKind::Deduced), false)),
                    ..Atom::default()
                },
                Shape::Strings => self.list(&ListKind::Atomic, NodeKind::Text),
                Shape::Object(id) => self.object(*id, self.schema.get(*id).atomic),
                Shape::List(list) => self.list(&list.kind, NodeKind::Shape(&list.item.shape)),
                Shape::Map(map) => Atom {
                    map: Some(self.map(
                        None,
                        self.at(NodeKind::Shape(&map.value.shape)),
                        map.atomic,
                    )),
                    ..Atom::default()
                },
            },
        }
    }

    fn list(self, kind: &'a ListKind, item: NodeKind<'a>) -> Atom<'a> {
        Atom {
            list: Some(ListAtom {
                kind,
                item: self.at(item),
            }),
            ..Atom::default()
        }
    }

    fn map(self, of: Option<&'a Type>, others: Self, atomic: bool) -> MapAtom<'a> {
        MapAtom {
            of,
            others,
            node: self,
            atomic,
        }
    }

    fn anything(self, others: Self, atomic: bool) -> Atom<'a> {
        Atom {
            scalar: Some(Scalar::Any),
            list: Some(ListAtom {
                kind: &ListKind::Atomic,
                item: self.at(NodeKind::Whole),
            }),
            map: Some(self.map(None, others, atomic)),
        }
    }

    fn object(self, id: TypeId, atomic: bool) -> Atom<'a> {
        let of = self.schema.get(id);
        // A type that is referenced by name does not inherit the setting.
        let open = of.preserve || (self.open && !of.name.starts_with("io.k8s."));
        let node = Self { open, ..self };
        let others = if open || of.fields.is_empty() {
            NodeKind::Deduced
        } else {
            NodeKind::Nothing
        };
        Atom {
            map: Some(node.map(Some(of), node.at(others), atomic)),
            ..Atom::default()
        }
    }

    /// The map at this node, unless it is atomic.
    pub(super) fn granular_map(self) -> Option<MapAtom<'a>> {
        self.atom().map.filter(|map| !map.atomic)
    }

    /// The list at this node, unless it is atomic.
    pub(super) fn associative_list(self) -> Option<ListAtom<'a>> {
        self.atom().list.filter(|list| !list.atomic())
    }

    /// Whether a value at this node has fields or items that are owned separately.
    pub(super) fn has_children(self, value: &Value) -> bool {
        match value {
            Value::Object(fields) => !fields.is_empty() && self.granular_map().is_some(),
            Value::Array(items) => !items.is_empty() && self.associative_list().is_some(),
            _ => false,
        }
    }

    /// Whether no value is allowed here.
    pub(super) fn is_nothing(self) -> bool {
        matches!(self.of, NodeKind::Nothing)
    }

    /// A node that allows no value, and so has no children.
    pub(super) fn nothing(self) -> Self {
        self.at(NodeKind::Nothing)
    }

    /// Whether the type is deduced from the value.
    pub(super) fn is_deduced(self) -> bool {
        match self.of {
            NodeKind::Deduced => true,
            NodeKind::Shape(shape) => matches!(shape, Shape::Time | Shape::MicroTime),
            _ => false,
        }
    }
}

impl<'a> Atom<'a> {
    /// Narrows the forms to the one that matches `value`, if any does.
    pub(super) fn deduce(self, value: Option<&Value>) -> Self {
        match value {
            None | Some(Value::Null) => self,
            Some(Value::Array(_)) if self.list.is_some() => Self {
                list: self.list,
                ..Self::default()
            },
            Some(Value::Object(_)) if self.map.is_some() => Self {
                map: self.map,
                ..Self::default()
            },
            Some(Value::Bool(_) | Value::Number(_) | Value::String(_)) if self.scalar.is_some() => {
                Self {
                    scalar: self.scalar,
                    ..Self::default()
                }
            }
            Some(_) => self,
        }
    }
}

impl<'a> MapAtom<'a> {
    pub(super) fn field(self, name: &str) -> Option<&'a Field> {
        self.of?.field(name)
    }

    /// The default of an absent key field.
    pub(super) fn default(self, name: &str) -> Option<Value> {
        let (of, field) = (self.of?, self.field(name)?);
        if let Some(default) = &field.slot.default {
            return Some(default.clone());
        }
        // Kubernetes' OpenAPI documents default non-optional Go fields to zero; the schema table omits those defaults.
        let has_zero_default = !field.pointer && !field.omit || EMPTY.contains(&(&*of.name, name));
        if !has_zero_default || !of.name.starts_with("io.k8s.") {
            return None;
        }
        match field.slot.shape {
            Shape::String => Some(json!("")),
            Shape::Int32 | Shape::Int64 => Some(json!(0)),
            Shape::Bool => Some(json!(false)),
            _ => None,
        }
    }

    /// The schema of a key's value, declared or not.
    pub(super) fn value(self, name: &str) -> SchemaNode<'a> {
        let (Some(of), Some(field)) = (self.of, self.field(name)) else {
            return self.others;
        };
        match field.slot.shape {
            Shape::Object(id) if GRANULAR.contains(&(&*of.name, name)) => {
                self.node.at(NodeKind::Granular(id))
            }
            ref shape => self.node.at(NodeKind::Shape(shape)),
        }
    }

    /// Whether the map declares no fields and deduces the types of its values.
    pub(super) fn is_deduced(self) -> bool {
        self.others.is_deduced() && self.of.is_none_or(|of| of.fields.is_empty())
    }
}

impl ListAtom<'_> {
    pub(super) fn atomic(self) -> bool {
        *self.kind == ListKind::Atomic
    }
}
