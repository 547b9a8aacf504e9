//! Type checking of a ValidatingAdmissionPolicy against the schemas of the kinds that it matches.

use std::collections::BTreeMap;

use api::schema::{Gvk, Schema, Shape, TypeId};
use api::unstructured::{items, text};
use api::validate::admission::Role;
use cel::Type;
use serde_json::{Map, Value, json};

use super::params;
use crate::admission::expression::Scope;
use crate::registry::{Served, ServedResource};

/// The most kinds that one policy is checked against.
const MAX_KINDS: usize = 10;

/// Returns the `status.typeChecking` of a policy.
pub(crate) fn type_checking(served: &Served, policy: &Value) -> Value {
    let spec = &policy["spec"];
    let params = params::kind(spec).and_then(|kind| params::resource(served, &kind).ok());
    let params = params.map_or(Type::Dyn, |it| cel_type(it));
    let mut scopes = Vec::new();
    for (kind, resource) in matched_kinds(served, spec) {
        let mut scope = Scope::typed(spec, cel_type(resource), params.clone());
        for variable in items(&spec["variables"]) {
            scope.compile(
                Role::Variable(text(&variable["name"])),
                text(&variable["expression"]),
            );
        }
        scopes.push((kind, scope));
    }
    let mut warnings = Vec::new();
    for (index, validation) in items(&spec["validations"]).iter().enumerate() {
        for field in ["expression", "messageExpression"] {
            let Some(source) = validation[field].as_str() else {
                continue;
            };
            let problems = Vec::from_iter(scopes.iter_mut().filter_map(
                |(
                    Gvk {
                        group,
                        version,
                        kind,
                    },
                    scope,
                )| {
                    let errors = scope.type_errors(Role::Validation, source)?;
                    Some(format!("{group}/{version}, Kind={kind}: {errors}\n"))
                },
            ));
            if !problems.is_empty() {
                let path = format!("spec.validations[{index}].{field}");
                warnings.push(json!({"fieldRef": path, "warning": problems.join("\n")}));
            }
        }
    }
    if warnings.is_empty() {
        json!({})
    } else {
        json!({"expressionWarnings": warnings})
    }
}

/// The served kinds that the rules name without wildcards.
fn matched_kinds<'a>(served: &'a Served, spec: &Value) -> BTreeMap<Gvk, &'a ServedResource> {
    let mut kinds = BTreeMap::new();
    for rule in items(&spec["matchConstraints"]["resourceRules"]) {
        let has = |field: &str, name: &str| items(&rule[field]).iter().any(|it| it == name);
        let named = served.registry.resources().filter(|it| {
            has("resources", &it.plural)
                && has("apiGroups", &it.group)
                && has("apiVersions", &it.version)
        });
        for resource in named.filter_map(|it| served.find(&it.group, &it.version, &it.plural)) {
            if kinds.len() < MAX_KINDS {
                kinds.insert(resource.gvk(), &**resource);
            }
        }
    }
    kinds
}

fn cel_type(resource: &ServedResource) -> Type {
    let Some((schema, id)) = resource.schema() else {
        return Type::Dyn;
    };
    let mut open_api = object_schema(schema, id, &mut Vec::new());
    if let Some(custom) = &resource.custom {
        // The declared schema knows formats, but nothing of the metadata.
        let metadata = open_api["properties"]["metadata"].take();
        open_api = custom.whole_version()["schema"]["openAPIV3Schema"].take();
        open_api["properties"]["metadata"] = metadata;
        for field in ["apiVersion", "kind"] {
            open_api["properties"][field] = json!({"type": "string"});
        }
    }
    cel::Schema::new(&open_api, true)
        .cel_type(&resource.kind)
        .unwrap_or(Type::Dyn)
}

/// The OpenAPI schema of a type, without references. A type within itself has no fields.
fn object_schema(schema: &Schema, id: TypeId, enclosing: &mut Vec<TypeId>) -> Value {
    if enclosing.contains(&id) {
        return json!({"type": "object"});
    }
    enclosing.push(id);
    let fields = schema.get(id).fields.iter();
    let properties: Map<_, _> = fields
        .map(|field| {
            (
                field.json.to_string(),
                shape_schema(schema, &field.slot.shape, enclosing),
            )
        })
        .collect();
    enclosing.pop();
    let mut result = json!({"type": "object"});
    result["properties"] = properties.into();
    result
}

fn shape_schema(schema: &Schema, shape: &Shape, enclosing: &mut Vec<TypeId>) -> Value {
    match shape {
        Shape::Bool => json!({"type": "boolean"}),
        Shape::Int32 | Shape::Int64 => json!({"type": "integer"}),
        Shape::Double => json!({"type": "number"}),
        Shape::String | Shape::Duration => json!({"type": "string"}),
        Shape::Bytes => json!({"type": "string", "format": "byte"}),
        Shape::Time | Shape::MicroTime => json!({"type": "string", "format": "date-time"}),
        Shape::IntOrString | Shape::Quantity => json!({"x-kubernetes-int-or-string": true}),
        Shape::Strings => json!({"type": "array", "items": {"type": "string"}}),
        Shape::Raw | Shape::Fields => json!({"type": "object"}),
        Shape::Object(id) => object_schema(schema, *id, enclosing),
        Shape::List(list) => {
            json!({"type": "array", "items": shape_schema(schema, &list.item.shape, enclosing)})
        }
        Shape::Map(map) => {
            json!({"type": "object", "additionalProperties": shape_schema(schema, &map.value.shape, enclosing)})
        }
        Shape::Any
        | Shape::SchemaOrList(_)
        | Shape::SchemaOrBool(_)
        | Shape::SchemaOrStrings(_) => json!({}),
    }
}
