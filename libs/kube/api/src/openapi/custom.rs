//! OpenAPI schemas of custom resources, published from their CRDs.

use serde_json::{Map, Value, json};

use super::{Descriptions, Parts, schemas};
use crate::resources::Resource;
use crate::schema::builtin;

/// How deep a schema may be; below that anything is allowed.
const DEPTH: usize = 100;

/// The extension that lists the fields by which objects can be selected.
const SELECTABLE_FIELDS: &str = "x-kubernetes-selectable-fields";
/// Carries a list kind other than `<kind>List` from [`published_schema`] to [`add`]. It is not published.
const LIST_KIND: &str = "x-pintle-list-kind";

/// Returns what [`super::Source::custom`] should return for one version of a CRD: its schema, and what else is
/// published of it.
#[must_use]
pub fn published_schema(version: &Value, list_kind: &str) -> Option<Value> {
    let mut schema = version["schema"]["openAPIV3Schema"].as_object()?.clone();
    if !list_kind.is_empty() {
        schema.insert(LIST_KIND.into(), list_kind.into());
    }
    if let Some(fields) = version["selectableFields"].as_array() {
        let paths = fields.iter().filter_map(|field| field["jsonPath"].as_str());
        let paths = paths.map(|path| json!({"fieldPath": path.trim_start_matches('.')}));
        schema.insert(SELECTABLE_FIELDS.into(), paths.collect());
    }
    Some(schema.into())
}

/// Adds the schemas of an object and of a list of them, and returns their names.
pub(super) fn add(parts: &mut Parts<'_>, resource: &Resource) -> (String, String) {
    let descriptions = parts.source.descriptions;
    let given = (parts.source.custom)(resource)
        .unwrap_or_else(|| json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true}));
    let mut schema = structural(&given, descriptions, DEPTH);
    let kind = &*resource.kind;
    let list_kind = match schema.remove(LIST_KIND) {
        Some(Value::String(list_kind)) => list_kind,
        _ => format!("{kind}List"),
    };
    let mut words: Vec<&str> = resource.group.split('.').collect();
    words.reverse();
    let prefix = format!("{}.{}", words.join("."), resource.version);
    let (name, list_name) = (format!("{prefix}.{kind}"), format!("{prefix}.{list_kind}"));

    let mut list = Map::new();
    list.insert(
        "description".into(),
        format!("{list_kind} is a list of {kind}").into(),
    );
    list.insert("type".into(), "object".into());
    list.insert("required".into(), json!(["items"]));
    let items = json!({
        "description": format!("List of {}.", resource.plural),
        "type": "array",
        "items": schemas::reference(&name),
    });
    list.insert("properties".into(), json!({"items": items}));
    list.extend(
        schema
            .get(SELECTABLE_FIELDS)
            .map(|it| (SELECTABLE_FIELDS.into(), it.clone())),
    );

    for (name, mut schema, kind, metadata) in [
        (&name, schema, kind, "ObjectMeta"),
        (&list_name, list, &list_kind, "ListMeta"),
    ] {
        add_standard_fields(&mut schema, metadata, descriptions);
        let gvk = json!([{"group": &*resource.group, "version": &*resource.version, "kind": kind}]);
        schema.insert("x-kubernetes-group-version-kind".into(), gvk);
        parts.generated.insert(name.clone(), schema.into());
        parts
            .types
            .extend(builtin().named(&schemas::meta(metadata)));
    }
    (name, list_name)
}

/// Adds `apiVersion`, `kind` and `metadata`, described as in a built-in kind.
fn add_standard_fields(
    schema: &mut Map<String, Value>,
    metadata: &str,
    descriptions: &dyn Descriptions,
) {
    let properties = schema.entry("properties").or_insert_with(|| json!({}));
    let Some(properties) = properties.as_object_mut() else {
        return;
    };
    let model = match metadata {
        "ListMeta" => "io.k8s.api.core.v1.PodList",
        _ => "io.k8s.api.core.v1.Pod",
    };
    for (name, mut field) in [
        ("apiVersion", json!({"type": "string"})),
        ("kind", json!({"type": "string"})),
        (
            "metadata",
            json!({"allOf": [schemas::reference(&schemas::meta(metadata))]}),
        ),
    ] {
        if let Some(description) = descriptions.field(model, name) {
            field["description"] = description.into();
        }
        properties.insert(name.into(), field);
    }
}

/// A CRD's schema with its extensions spelled out: the fields of embedded resources, and the types of int-or-string.
fn structural(given: &Value, descriptions: &dyn Descriptions, depth: usize) -> Map<String, Value> {
    let mut result = Map::new();
    let Some(fields) = given.as_object().filter(|_| depth > 0) else {
        result.insert("x-kubernetes-preserve-unknown-fields".into(), true.into());
        return result;
    };
    let nested = |schema: &Value| Value::Object(structural(schema, descriptions, depth - 1));
    for (key, value) in fields {
        let value = match (key.as_str(), value) {
            ("properties", Value::Object(of)) => Value::Object(
                of.iter()
                    .map(|(name, it)| (name.clone(), nested(it)))
                    .collect(),
            ),
            ("items" | "additionalProperties", it @ Value::Object(_)) => nested(it),
            ("allOf" | "anyOf" | "oneOf" | "not", it) if too_deep(it, depth) => continue,
            (_, it) => it.clone(),
        };
        result.insert(key.clone(), value);
    }
    if given["x-kubernetes-int-or-string"] == true && !result.contains_key("allOf") {
        result
            .entry("anyOf")
            .or_insert_with(|| json!([{"type": "integer"}, {"type": "string"}]));
    }
    if given["x-kubernetes-embedded-resource"] == true {
        add_standard_fields(&mut result, "ObjectMeta", descriptions);
        if let Value::Array(required) = result.entry("required").or_insert_with(|| json!([])) {
            for name in ["kind", "apiVersion"].map(Value::from) {
                if !required.contains(&name) {
                    required.push(name);
                }
            }
        }
    }
    result
}

fn too_deep(value: &Value, depth: usize) -> bool {
    let mut waiting = vec![(value, depth)];
    while let Some((value, depth)) = waiting.pop() {
        let Some(left) = depth.checked_sub(1) else {
            return true;
        };
        match value {
            Value::Array(items) => waiting.extend(items.iter().map(|it| (it, left))),
            Value::Object(fields) => waiting.extend(fields.values().map(|it| (it, left))),
            _ => {}
        }
    }
    false
}
