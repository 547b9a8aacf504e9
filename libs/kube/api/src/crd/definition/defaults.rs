//! Validation of the `default` values in a CRD schema against that schema.

use serde_json::{Value, json};

use super::super::object::embedded_errors;
use super::super::values::Validator;
use super::rules::RuleChecker;
use crate::status::field::{self, Error, Path};

pub(super) fn check(schema: &Value, path: &Path<'_>, rules: &mut dyn RuleChecker) -> Vec<Error> {
    let mut walk = Walk {
        rules,
        errors: Vec::new(),
    };
    walk.schema(schema, true, None, path);
    walk.errors
}

/// Whether a schema has any defaults. The decoder's depth limit bounds the recursion.
pub(super) fn any(schema: &Value) -> bool {
    let properties = schema["properties"].as_object().into_iter().flatten();
    schema.get("default").is_some_and(|it| !it.is_null())
        || properties.map(|(_, it)| it).any(any)
        || ["items", "additionalProperties"]
            .into_iter()
            .any(|key| schema[key].is_object() && any(&schema[key]))
}

/// Builds a resource around a value that lies within its `apiVersion`, `kind` or `metadata`.
type Surround<'a> = Option<&'a dyn Fn(Value) -> Value>;

struct Walk<'a> {
    rules: &'a mut dyn RuleChecker,
    errors: Vec<Error>,
}

impl Walk<'_> {
    /// The schema is structural, so it does not nest too deeply.
    fn schema(&mut self, schema: &Value, is_root: bool, surround: Surround<'_>, path: &Path<'_>) {
        if !schema["default"].is_null() {
            self.default(schema, surround, &path.child("default"));
        }
        if schema["items"].is_object() {
            let in_list = surround.map(|outer| move |item| outer(json!([item])));
            let in_list = in_list.as_ref().map(|it| it as _);
            self.schema(&schema["items"], false, in_list, &path.child("items"));
        }
        // As in Kubernetes, the defaults of additional properties are not checked.
        let is_resource = is_root || schema["x-kubernetes-embedded-resource"] == true;
        for (key, property) in schema["properties"].as_object().into_iter().flatten() {
            let in_object = |value| match surround {
                Some(outer) => outer(json!({key: value})),
                None => {
                    let mut resource = json!({"apiVersion": "validation/v1", "kind": "Validation"});
                    resource[key] = value;
                    resource
                }
            };
            let is_meta = surround.is_some() || is_resource && is_meta_field(key);
            let path = path.child("properties");
            self.schema(
                property,
                false,
                is_meta.then_some(&in_object),
                &path.key(key),
            );
        }
    }

    fn default(&mut self, schema: &Value, surround: Surround<'_>, path: &Path<'_>) {
        let default = &schema["default"];
        let mut errors = match surround {
            Some(surround) => {
                let resource = json!({"x-kubernetes-embedded-resource": true});
                let found = embedded_errors(&resource, &surround(default.clone()), &Path::EMPTY);
                let detail = field::aggregate(&found)
                    .map(|all| format!("must result in valid metadata: {all}"));
                Vec::from_iter(detail.map(|detail| Error::invalid(path, default.clone(), detail)))
            }
            None => {
                if has_unknown_fields(schema, default) {
                    let detail = "must not have unknown fields";
                    self.errors
                        .push(Error::invalid(path, default.clone(), detail));
                }
                embedded_errors(schema, default, path)
            }
        };
        if errors.is_empty()
            && let Ok(validator) = Validator::new(schema)
        {
            errors = validator.validate_at(default, path);
            if errors.is_empty() {
                errors = self.rules.check_default(schema, &validator, path);
            }
        }
        self.errors.extend(errors);
    }
}

fn is_meta_field(key: &str) -> bool {
    matches!(key, "apiVersion" | "kind" | "metadata")
}

/// Whether a value has fields that pruning would remove.
fn has_unknown_fields(schema: &Value, value: &Value) -> bool {
    let preserve = schema["x-kubernetes-preserve-unknown-fields"] == true;
    let embedded = schema["x-kubernetes-embedded-resource"] == true;
    match value {
        Value::Object(map) => map.iter().any(|(key, value)| {
            let property = &schema["properties"][key];
            let additional = &schema["additionalProperties"];
            if embedded && is_meta_field(key) {
                false
            } else if property.is_object() {
                has_unknown_fields(property, value)
            } else if additional.is_object() {
                has_unknown_fields(additional, value)
            } else {
                !(preserve || *additional == true)
            }
        }),
        Value::Array(items) if schema["items"].is_object() => items
            .iter()
            .any(|item| has_unknown_fields(&schema["items"], item)),
        _ => false,
    }
}
