//! Schema lookup of the patch strategy and merge key of a field in a strategic merge patch.

use crate::patch::PatchError;
use crate::schema::{Field, Schema, Shape, TypeId};

/// A position in the schema, with its Go type, which errors show.
#[derive(Clone, Copy)]
pub(super) struct SchemaNode<'a> {
    schema: &'a Schema,
    of: NodeKind<'a>,
    /// A pointer in Go.
    pointer: bool,
}

#[derive(Clone, Copy)]
enum NodeKind<'a> {
    Type(TypeId),
    Shape(&'a Shape),
    /// The bytes of a byte slice.
    Byte,
    Text,
}

/// The `patchStrategy`, without `retainKeys`, which the patch itself requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Strategy {
    None,
    Merge,
    Replace,
}

impl<'a> SchemaNode<'a> {
    /// The node of a top-level object.
    pub(super) fn root(schema: &'a Schema, id: TypeId) -> Self {
        Self {
            schema,
            of: NodeKind::Type(id),
            pointer: false,
        }
    }

    /// A field's schema, patch strategy and merge key (empty if none).
    pub(super) fn field(self, key: &str) -> Result<(Self, Strategy, &'a str), PatchError> {
        let field = self.lookup(key)?;
        let node = Self {
            of: NodeKind::Shape(&field.slot.shape),
            ..self
        };
        let pointer = match field.slot.shape {
            Shape::List(_) | Shape::Map(_) | Shape::Bytes | Shape::Strings => false,
            _ => field.pointer,
        };
        let strategy = match &field.patch {
            patch if patch.merge => Strategy::Merge,
            patch if patch.replace => Strategy::Replace,
            _ => Strategy::None,
        };
        let merge_key = field.patch.key.as_deref().unwrap_or_default();
        Ok((Self { pointer, ..node }, strategy, merge_key))
    }

    /// A list field's item schema, patch strategy and merge key.
    pub(super) fn items(self, key: &str) -> Result<(Self, Strategy, &'a str), PatchError> {
        let (node, strategy, merge_key) = self.field(key)?;
        let of = match node.of {
            NodeKind::Shape(Shape::List(list)) => match list.item.shape {
                Shape::List(_) | Shape::Bytes | Shape::Strings => {
                    return Err(failed("unexpected slice of slice".into()));
                }
                ref shape => NodeKind::Shape(shape),
            },
            NodeKind::Shape(Shape::Strings) => NodeKind::Text,
            NodeKind::Shape(Shape::Bytes) => NodeKind::Byte,
            of if node.pointer => of,
            _ => {
                let kind = self.kind();
                return Err(failed(format!(
                    "expected slice or array type, but got: {kind}"
                )));
            }
        };
        Ok((
            Self {
                of,
                pointer: false,
                ..node
            },
            strategy,
            merge_key,
        ))
    }

    fn lookup(self, key: &str) -> Result<&'a Field, PatchError> {
        let id =
            match self.of {
                NodeKind::Type(id) => id,
                NodeKind::Shape(Shape::Object(id)) => *id,
                _ => {
                    let name = self.opaque().ok_or_else(|| {
                    let kind = Self { pointer: false, ..self }.kind();
                    failed(format!(
                        "merging an object in json but data type is not struct, instead is: {kind}"
                    ))
                })?;
                    return Err(unknown(name, key));
                }
            };
        let of = self.schema.get(id);
        let folded = || {
            of.fields
                .iter()
                .find(|field| field.json.eq_ignore_ascii_case(key))
        };
        let name = of.name.rsplit('.').next().unwrap_or_default();
        of.field(key)
            .or_else(folded)
            .ok_or_else(|| unknown(name, key))
    }

    /// The name of a Go struct whose fields JSON does not show.
    fn opaque(self) -> Option<&'static str> {
        let NodeKind::Shape(shape) = self.of else {
            return None;
        };
        Some(match shape {
            Shape::Time => "Time",
            Shape::MicroTime => "MicroTime",
            Shape::Duration => "Duration",
            Shape::Quantity => "Quantity",
            Shape::IntOrString => "IntOrString",
            Shape::Raw => "RawExtension",
            Shape::Fields => "FieldsV1",
            Shape::Any => "JSON",
            Shape::SchemaOrList(_) => "JSONSchemaPropsOrArray",
            Shape::SchemaOrBool(_) => "JSONSchemaPropsOrBool",
            Shape::SchemaOrStrings(_) => "JSONSchemaPropsOrStringArray",
            _ => return None,
        })
    }

    /// The name of Go's `reflect.Kind` for this node.
    pub(super) fn kind(self) -> &'static str {
        if self.pointer {
            return "ptr";
        }
        match self.of {
            NodeKind::Type(_) => "struct",
            NodeKind::Byte => "uint8",
            NodeKind::Text => "string",
            NodeKind::Shape(shape) => match shape {
                Shape::Bool => "bool",
                Shape::Int32 => "int32",
                Shape::Int64 => "int64",
                Shape::Double => "float64",
                Shape::String => "string",
                Shape::Bytes | Shape::Strings | Shape::List(_) => "slice",
                Shape::Map(_) => "map",
                _ => "struct",
            },
        }
    }
}

fn unknown(name: &str, key: &str) -> PatchError {
    failed(format!(
        "unable to find api field in struct {name} for the json field {}",
        crate::go::quote(key)
    ))
}

fn failed(text: String) -> PatchError {
    PatchError::Failed(text)
}
