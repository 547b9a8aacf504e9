//! OpenAPI schemas of the built-in types.
//!
//! Source: Kubernetes' OpenAPI documents, whose defaults follow a rule: a field that is serialized even when empty
//! defaults to its zero value, and so does every object that cannot be absent.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};

use super::Descriptions;
use crate::schema::{Field, List, ListKind, Patch, Schema, Shape, Slot, Type, TypeId, builtin};

const META: &str = "io.k8s.apimachinery.pkg.apis.meta.v1";

/// The types and all that they refer to, by name.
pub(super) fn reached(
    roots: &BTreeSet<TypeId>,
    descriptions: &dyn Descriptions,
) -> BTreeMap<String, Value> {
    let schema = builtin();
    let mut result = BTreeMap::new();
    let mut waiting: Vec<TypeId> = roots.iter().copied().collect();
    let mut seen = roots.clone();
    while let Some(id) = waiting.pop() {
        let of = schema.get(id);
        let mut refers = Refers {
            schema,
            types: Vec::new(),
            named: BTreeSet::new(),
        };
        let value = component(of, descriptions, &mut refers);
        result.insert(of.name.to_string(), value);
        waiting.extend(refers.types.into_iter().filter(|id| seen.insert(*id)));
        for name in refers.named {
            let value = special(name).unwrap_or_else(|| json!({"type": "object"}));
            result.entry(name.to_owned()).or_insert(value);
        }
    }
    result
}

/// A `$ref` to a named schema.
pub(super) fn reference(name: &str) -> Value {
    json!({"$ref": format!("#/components/schemas/{name}")})
}

/// The schemas of types with a custom JSON encoding.
fn special(name: &str) -> Option<Value> {
    Some(match name.rsplit('.').next()? {
        "Time" | "MicroTime" => json!({"type": "string", "format": "date-time"}),
        "Duration" => json!({"type": "string"}),
        "Quantity" => json!({"oneOf": [{"type": "string"}, {"type": "number"}]}),
        "IntOrString" => {
            json!({"format": "int-or-string", "oneOf": [{"type": "integer"}, {"type": "string"}]})
        }
        "JSON"
        | "JSONSchemaPropsOrArray"
        | "JSONSchemaPropsOrBool"
        | "JSONSchemaPropsOrStringArray" => json!({}),
        _ => return None,
    })
}

struct Refers<'a> {
    schema: &'a Schema,
    types: Vec<TypeId>,
    named: BTreeSet<&'static str>,
}

impl Refers<'_> {
    fn object(&mut self, id: TypeId) -> Value {
        self.types.push(id);
        reference(&self.schema.get(id).name)
    }

    fn named(&mut self, name: &'static str) -> Value {
        self.named.insert(name);
        reference(name)
    }
}

fn component(of: &Type, descriptions: &dyn Descriptions, refers: &mut Refers<'_>) -> Value {
    let mut result = Map::new();
    if let Some(text) = descriptions.kind(&of.name) {
        result.insert("description".into(), text.into());
    }
    result.insert("type".into(), "object".into());
    let mut properties = Map::new();
    let mut required = Vec::new();
    for field in &of.fields {
        let text = descriptions.field(&of.name, &field.json);
        let mut result = property(field, text, refers);
        // The items of a list of objects are not merged.
        let is_list = of.kinds.iter().any(|kind| kind.kind.ends_with("List"));
        if &*field.json == "items"
            && is_list
            && let Some(result) = result.as_object_mut()
        {
            result.remove("x-kubernetes-list-type");
            // The descriptions have only the standard fields of lists.
            if text.is_none() && descriptions.field(&of.name, "kind").is_some() {
                result.insert("description".into(), "The objects of this list.".into());
            }
        }
        properties.insert(field.json.to_string(), result);
        if field.required {
            required.push(&*field.json);
        }
    }
    if !properties.is_empty() {
        result.insert("properties".into(), properties.into());
    }
    if !required.is_empty() {
        result.insert("required".into(), required.into());
    }
    if of.atomic {
        result.insert("x-kubernetes-map-type".into(), "atomic".into());
    }
    if of.preserve {
        result.insert("x-kubernetes-preserve-unknown-fields".into(), true.into());
    }
    if !of.kinds.is_empty() {
        let kinds = of.kinds.iter().map(
            |kind| json!({"group": &*kind.group, "version": &*kind.version, "kind": &*kind.kind}),
        );
        result.insert("x-kubernetes-group-version-kind".into(), kinds.collect());
    }
    result.into()
}

fn property(field: &Field, description: Option<&str>, refers: &mut Refers<'_>) -> Value {
    let mut more = Map::new();
    if let Some(text) = description {
        more.insert("description".into(), text.into());
    }
    if let Some(default) = default(field) {
        more.insert("default".into(), default);
    }
    patch(&mut more, &field.patch);
    let schema = slot(&field.slot, refers);
    if more.is_empty() {
        return schema;
    }
    match schema {
        // A `$ref` cannot have sibling keys.
        Value::Object(schema) if schema.contains_key("$ref") => {
            more.insert("allOf".into(), json!([schema]));
        }
        Value::Object(schema) => more.extend(schema),
        _ => {}
    }
    more.into()
}

fn default(field: &Field) -> Option<Value> {
    if field.slot.default.is_some() {
        return field.slot.default.clone();
    }
    if field.pointer {
        return None;
    }
    match field.slot.shape {
        Shape::Object(_) => Some(json!({})),
        _ if field.omit => None,
        Shape::String => Some("".into()),
        Shape::Int32 | Shape::Int64 | Shape::Double => Some(0.into()),
        Shape::Bool => Some(false.into()),
        _ => None,
    }
}

fn patch(into: &mut Map<String, Value>, of: &Patch) {
    let strategies = [
        (of.merge, "merge"),
        (of.retain_keys, "retainKeys"),
        (of.replace, "replace"),
    ];
    let strategies = strategies.iter().filter(|(on, _)| *on);
    let strategies: Vec<&str> = strategies.map(|(_, name)| *name).collect();
    if !strategies.is_empty() {
        let strategies = strategies.join(",");
        into.insert("x-kubernetes-patch-strategy".into(), strategies.into());
    }
    if let Some(key) = &of.key {
        into.insert("x-kubernetes-patch-merge-key".into(), key.as_ref().into());
    }
}

fn slot(slot: &Slot, refers: &mut Refers<'_>) -> Value {
    match &slot.shape {
        Shape::Bool => json!({"type": "boolean"}),
        Shape::Int32 => json!({"type": "integer", "format": "int32"}),
        Shape::Int64 => json!({"type": "integer", "format": "int64"}),
        Shape::Double => json!({"type": "number", "format": "double"}),
        Shape::String => json!({"type": "string"}),
        Shape::Bytes => json!({"type": "string", "format": "byte"}),
        Shape::Time => refers.named("io.k8s.apimachinery.pkg.apis.meta.v1.Time"),
        Shape::MicroTime => refers.named("io.k8s.apimachinery.pkg.apis.meta.v1.MicroTime"),
        Shape::Duration => refers.named("io.k8s.apimachinery.pkg.apis.meta.v1.Duration"),
        Shape::Quantity => refers.named("io.k8s.apimachinery.pkg.api.resource.Quantity"),
        Shape::IntOrString => refers.named("io.k8s.apimachinery.pkg.util.intstr.IntOrString"),
        Shape::Raw => refers.named("io.k8s.apimachinery.pkg.runtime.RawExtension"),
        Shape::Fields => refers.named("io.k8s.apimachinery.pkg.apis.meta.v1.FieldsV1"),
        Shape::Any => refers.named("io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.JSON"),
        Shape::Strings => json!({"type": "array", "items": {"type": "string"}}),
        Shape::SchemaOrList(id) => {
            refers.types.push(*id);
            refers.named(
                "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.JSONSchemaPropsOrArray",
            )
        }
        Shape::SchemaOrBool(id) => {
            refers.types.push(*id);
            refers.named(
                "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.JSONSchemaPropsOrBool",
            )
        }
        Shape::SchemaOrStrings(id) => {
            refers.types.push(*id);
            refers.named(
                "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.JSONSchemaPropsOrStringArray",
            )
        }
        Shape::Object(id) => refers.object(*id),
        Shape::List(list) => array(list, refers),
        Shape::Map(map) => {
            let mut result = Map::new();
            result.insert("type".into(), "object".into());
            let values = self::slot(&map.value, refers);
            result.insert("additionalProperties".into(), values);
            if map.atomic {
                result.insert("x-kubernetes-map-type".into(), "atomic".into());
            }
            result.into()
        }
    }
}

fn array(list: &List, refers: &mut Refers<'_>) -> Value {
    let mut result = Map::new();
    result.insert("type".into(), "array".into());
    result.insert("items".into(), slot(&list.item, refers));
    let kind = match &list.kind {
        ListKind::Atomic => "atomic",
        ListKind::Set => "set",
        ListKind::Map(keys) => {
            let keys: Value = keys.iter().map(|key| &**key).collect();
            result.insert("x-kubernetes-list-map-keys".into(), keys);
            "map"
        }
    };
    result.insert("x-kubernetes-list-type".into(), kind.into());
    result.into()
}

/// The name of a type of `meta/v1`.
pub(super) fn meta(name: &str) -> String {
    format!("{META}.{name}")
}
