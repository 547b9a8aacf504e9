//! Structural OpenAPI v3 schemas as CEL sees them: declared types and size bounds.

mod escape;

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::{Value as Json, json};

pub(crate) use escape::{escape, unescape};

use crate::types::Type;

/// The largest request body, which bounds every size that the schema leaves open.
const MAX_REQUEST_BYTES: u64 = 3 * 1024 * 1024;
/// The same without the quotes or brackets around a value.
const MAX_CONTENT_BYTES: u64 = MAX_REQUEST_BYTES - 2;

/// A compiled schema. Clones share it.
#[derive(Clone, Debug)]
pub struct Schema(Arc<Node>);

#[derive(Debug)]
struct Node {
    kind: Kind,
    nullable: bool,
    /// `None` if CEL has no type for the schema.
    bounds: Option<Bounds>,
}

#[derive(Debug)]
pub(crate) enum Kind {
    Boolean,
    Integer,
    Number,
    String,
    Bytes,
    Duration,
    Date,
    DateTime,
    IntOrString,
    Array {
        items: Option<Schema>,
        list_type: ListType,
    },
    Object {
        properties: Option<BTreeMap<String, Schema>>,
        additional: Option<Schema>,
    },
    /// No type, but `x-kubernetes-preserve-unknown-fields`.
    Preserved,
    /// Any other value of `type`.
    Invalid(String),
}

/// `x-kubernetes-list-type`.
#[derive(Debug)]
pub(crate) enum ListType {
    Atomic,
    Set,
    /// With the escaped names of the key fields.
    Map(Vec<String>),
}

#[derive(Clone, Copy, Debug)]
struct Bounds {
    /// The largest `size()`; 0 for types without one.
    max_size: u64,
    /// The length of the shortest JSON text.
    min_serialized: u64,
}

impl Schema {
    /// Compiles a schema whose references are resolved. The root of a resource, and every
    /// `x-kubernetes-embedded-resource`, also has `apiVersion`, `kind`, `metadata.name` and `metadata.generateName`.
    #[must_use]
    pub fn new(schema: &Json, resource_root: bool) -> Self {
        let kind = Kind::new(
            schema,
            resource_root || schema["x-kubernetes-embedded-resource"] == true,
        );
        let bounds = Bounds::new(&kind, schema);
        Self(Arc::new(Node {
            kind,
            nullable: schema["nullable"] == true,
            bounds,
        }))
    }

    /// The schema of a property, by its name in JSON.
    #[must_use]
    pub fn property(&self, name: &str) -> Option<&Self> {
        self.properties()?.get(name)
    }

    /// The schema of an array's items.
    #[must_use]
    pub fn items(&self) -> Option<&Self> {
        match self.kind() {
            Kind::Array { items, .. } => items.as_ref(),
            _ => None,
        }
    }

    /// The schema of a map's values.
    #[must_use]
    pub fn additional_properties(&self) -> Option<&Self> {
        match self.kind() {
            Kind::Object { additional, .. } => additional.as_ref(),
            _ => None,
        }
    }

    /// The type of the schema's values, or `None` if they are not exposed to CEL. Object types are named after their
    /// path: `type_name.field`, `type_name.@idx`, `type_name.@elem`.
    #[must_use]
    pub fn cel_type(&self, type_name: &str) -> Option<Type> {
        let nested = |schema: &Self, step: &str| schema.cel_type(&format!("{type_name}.{step}"));
        Some(match self.kind() {
            Kind::Boolean => Type::Bool,
            Kind::Integer => Type::Int,
            Kind::Number => Type::Double,
            Kind::String => Type::String,
            Kind::Bytes => Type::Bytes,
            Kind::Duration => Type::Duration,
            Kind::Date | Kind::DateTime => Type::Timestamp,
            Kind::IntOrString => Type::Dyn,
            Kind::Array { items, .. } => Type::list(nested(items.as_ref()?, "@idx")?),
            Kind::Object {
                additional: Some(values),
                ..
            } => Type::map(Type::String, nested(values, "@elem")?),
            Kind::Object { properties, .. } => {
                let fields = properties.iter().flatten().filter_map(|(name, schema)| {
                    let field = escape(name)?;
                    nested(schema, &field).map(|ty| (field, ty))
                });
                Type::object(type_name, fields)
            }
            Kind::Preserved | Kind::Invalid(_) => return None,
        })
    }

    /// The largest size of the value at a path of escaped field names, `@items`, `@values` and `@keys`.
    #[must_use]
    pub fn max_size(&self, path: &[&str]) -> Option<u64> {
        let bounds = self.0.bounds?;
        match path {
            [] => Some(bounds.max_size),
            // Kubernetes knows no bound for keys, and takes them to be empty.
            ["@keys"] => self.additional_properties().map(|_| 0),
            ["@items" | "@values", rest @ ..] => self
                .items()
                .or(self.additional_properties())?
                .max_size(rest),
            [field, rest @ ..] => {
                let name =
                    unescape(field).filter(|name| escape(name).as_deref() == Some(*field))?;
                self.property(&name)?.max_size(rest)
            }
        }
    }

    /// The length of the shortest JSON text of a value.
    #[must_use]
    pub fn min_serialized_size(&self) -> u64 {
        self.0.bounds.map_or(0, |bounds| bounds.min_serialized)
    }

    pub(crate) fn kind(&self) -> &Kind {
        &self.0.kind
    }

    pub(crate) fn is_nullable(&self) -> bool {
        self.0.nullable
    }

    pub(crate) fn properties(&self) -> Option<&BTreeMap<String, Self>> {
        match self.kind() {
            Kind::Object { properties, .. } => properties.as_ref(),
            _ => None,
        }
    }
}

impl Kind {
    fn new(schema: &Json, is_resource: bool) -> Self {
        if schema["x-kubernetes-int-or-string"] == true {
            return Self::IntOrString;
        }
        let child = |key: &str| {
            schema[key]
                .is_object()
                .then(|| Schema::new(&schema[key], false))
        };
        match schema["type"].as_str().unwrap_or_default() {
            "boolean" => Self::Boolean,
            "integer" => Self::Integer,
            "number" => Self::Number,
            "string" => match schema["format"].as_str() {
                Some("byte") => Self::Bytes,
                Some("duration") => Self::Duration,
                Some("date") => Self::Date,
                Some("date-time") => Self::DateTime,
                _ => Self::String,
            },
            "array" => Self::Array {
                items: child("items"),
                list_type: ListType::new(schema),
            },
            "object" => Self::Object {
                properties: properties(schema, is_resource),
                additional: child("additionalProperties"),
            },
            _ if schema["x-kubernetes-preserve-unknown-fields"] == true => Self::Preserved,
            other => Self::Invalid(other.to_owned()),
        }
    }
}

impl ListType {
    fn new(schema: &Json) -> Self {
        match schema["x-kubernetes-list-type"].as_str() {
            Some("set") => Self::Set,
            Some("map") => {
                let keys = strings(&schema["x-kubernetes-list-map-keys"]);
                Self::Map(
                    keys.map(|key| escape(key).unwrap_or_else(|| key.to_owned()))
                        .collect(),
                )
            }
            _ => Self::Atomic,
        }
    }
}

impl Bounds {
    fn new(kind: &Kind, schema: &Json) -> Option<Self> {
        let limit = |key: &str| {
            schema[key]
                .as_i64()
                .map(|limit| limit.max(0).unsigned_abs())
        };
        // `maxLength` counts code points, of up to four bytes each.
        let max_bytes = limit("maxLength").map(|length| length.saturating_mul(4));
        let (max_size, min_serialized) = match kind {
            Kind::Boolean => (0, 4),
            Kind::Integer | Kind::Number => (0, 1),
            Kind::String => {
                let longest_choice = || {
                    strings(&schema["enum"])
                        .map(|choice| choice.len() as u64)
                        .max()
                };
                (
                    max_bytes
                        .or_else(longest_choice)
                        .unwrap_or(MAX_CONTENT_BYTES),
                    2,
                )
            }
            Kind::Bytes => (limit("maxLength").unwrap_or(MAX_CONTENT_BYTES), 2),
            Kind::Duration => (32, 3),
            Kind::Date => (12, 12),
            Kind::DateTime => (32, 21),
            Kind::IntOrString => (max_bytes.unwrap_or(MAX_CONTENT_BYTES), 1),
            Kind::Array { items, .. } => {
                let item = items.as_ref()?.0.bounds?.min_serialized + ",".len() as u64;
                (limit("maxItems").unwrap_or(MAX_CONTENT_BYTES / item), 2)
            }
            Kind::Object {
                additional: Some(values),
                ..
            } => {
                let entry = values.0.bounds?.min_serialized + r#""ab":,"#.len() as u64;
                (
                    limit("maxProperties").unwrap_or(MAX_CONTENT_BYTES / entry),
                    2,
                )
            }
            Kind::Object { properties, .. } => {
                let required: std::collections::BTreeSet<&str> =
                    strings(&schema["required"]).collect();
                let sizes = required.into_iter().filter_map(|name| {
                    let value = properties.as_ref()?.get(name)?.0.bounds?.min_serialized;
                    let has_default = !schema["properties"][name]["default"].is_null();
                    (!has_default).then_some((name.len() + r#""":,"#.len()) as u64 + value)
                });
                (0, 2 + sizes.sum::<u64>())
            }
            Kind::Preserved | Kind::Invalid(_) => return None,
        };
        Some(Self {
            max_size,
            min_serialized,
        })
    }
}

fn properties(schema: &Json, is_resource: bool) -> Option<BTreeMap<String, Schema>> {
    let declared = &schema["properties"];
    let compile = |(name, schema): (&String, &Json)| (name.clone(), Schema::new(schema, false));
    let mut properties: BTreeMap<_, _> = declared
        .as_object()
        .into_iter()
        .flatten()
        .map(compile)
        .collect();
    let metadata = &declared["metadata"]["properties"];
    let identity = [
        &declared["apiVersion"],
        &declared["kind"],
        &metadata["name"],
        &metadata["generateName"],
    ];
    if is_resource && identity.iter().any(|field| field["type"] != "string") {
        let string = json!({"type": "string"});
        let metadata =
            json!({"type": "object", "properties": {"name": string, "generateName": string}});
        for (name, schema) in [
            ("apiVersion", &string),
            ("kind", &string),
            ("metadata", &metadata),
        ] {
            properties.insert(name.to_owned(), Schema::new(schema, false));
        }
    }
    (!properties.is_empty()).then_some(properties)
}

fn strings(array: &Json) -> impl Iterator<Item = &str> {
    array
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(Json::as_str)
}

#[cfg(test)]
mod tests;
