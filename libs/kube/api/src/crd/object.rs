//! Validation of custom resources beyond their schema: kind, `scale` fields and embedded resources.

#[cfg(test)]
mod tests;

use serde_json::Value;

use super::scale::ScalePaths;
use crate::status::field::{Error, Path};
use crate::unstructured::{items, text};
use crate::validate::{meta, name};

/// Checks that an object has the request's kind and version. If not, no other validation applies.
#[must_use]
pub fn validate_kind(definition: &Value, version: &str, object: &Value) -> Vec<Error> {
    let spec = &definition["spec"];
    let api_version = format!("{}/{version}", text(&spec["group"]));
    let expected = [
        ("kind", text(&spec["names"]["kind"])),
        ("apiVersion", &api_version),
    ];
    let mut errors = Vec::new();
    for (key, expected) in expected {
        let found = text(&object[key]);
        if found != expected {
            let detail = format!("must be {expected}");
            errors.push(Error::invalid(&Path::new(key), found, detail));
        }
    }
    errors
}

/// Validates the fields that the scale subresource exposes; with `status`, only those in the status.
#[must_use]
pub fn validate_scale(version: &Value, object: &Value, status: bool) -> Vec<Error> {
    let mut errors = Vec::new();
    let Some(paths) = ScalePaths::of_version(version) else {
        return errors;
    };
    let scale = &version["subresources"]["scale"];
    let found = [
        ("specReplicasPath", !status, paths.desired(object)),
        ("statusReplicasPath", true, paths.present(object)),
    ];
    for (key, requested, found) in found {
        let path = Path::new(text(&scale[key]));
        match found {
            _ if !requested => {}
            Err(error) => errors.push(Error::invalid(&path, 0, error.to_string())),
            Ok(count) if count < 0 => {
                errors.push(Error::invalid(
                    &path,
                    count,
                    "should be a non-negative integer",
                ));
            }
            Ok(count) if count > i64::from(i32::MAX) => {
                let detail = format!("should be less than or equal to {}", i32::MAX);
                errors.push(Error::invalid(&path, count, detail));
            }
            Ok(_) => {}
        }
    }
    if let Err(error) = paths.selector(object) {
        let path = Path::new(text(&scale["labelSelectorPath"]));
        errors.push(Error::invalid(&path, "", error.to_string()));
    }
    errors
}

/// Whether the objects within an object (`x-kubernetes-embedded-resource`) have a version, a kind and valid metadata.
#[must_use]
pub fn validate_embedded(open_api: &Value, object: &Value) -> Vec<Error> {
    embedded_errors(open_api, object, &Path::EMPTY)
}

pub(super) fn embedded_errors(schema: &Value, value: &Value, path: &Path<'_>) -> Vec<Error> {
    let mut errors = Vec::new();
    walk(schema, value, path, &mut errors);
    errors
}

fn walk(schema: &Value, value: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    match value {
        Value::Object(map) => {
            if schema["x-kubernetes-embedded-resource"] == true {
                embedded(map, path, errors);
            }
            for (key, value) in map {
                let property = &schema["properties"][key];
                if property.is_object() {
                    walk(property, value, &path.child(key), errors);
                } else if schema["additionalProperties"].is_object() {
                    walk(
                        &schema["additionalProperties"],
                        value,
                        &path.key(key),
                        errors,
                    );
                }
            }
        }
        Value::Array(_) if schema["items"].is_object() => {
            for (at, value) in items(value).iter().enumerate() {
                walk(&schema["items"], value, &path.index(at), errors);
            }
        }
        _ => {}
    }
}

fn embedded(map: &serde_json::Map<String, Value>, path: &Path<'_>, errors: &mut Vec<Error>) {
    for key in ["apiVersion", "kind"] {
        let path = path.child(key);
        match map.get(key) {
            None => errors.push(Error::required(&path, "")),
            Some(Value::String(text)) if text.is_empty() => {
                errors.push(Error::invalid(&path, "", "must not be empty"));
            }
            Some(Value::String(text)) => {
                if let Some(detail) = malformed(key, text) {
                    errors.push(Error::invalid(&path, text.as_str(), detail));
                }
            }
            Some(other) => {
                errors.push(Error::invalid(&path, other.clone(), "must be a string"));
            }
        }
    }
    if let Some(metadata) = map.get("metadata").filter(|it| it.is_object()) {
        // An embedded object needs no name.
        let mut metadata = metadata.clone();
        if text(&metadata["name"]).is_empty() {
            metadata["name"] = "unnamed".into();
        }
        let is_namespaced = !text(&metadata["namespace"]).is_empty();
        errors.extend(meta::create(
            &metadata,
            is_namespaced,
            name::path_segment,
            &path.child("metadata"),
        ));
    }
}

fn malformed(key: &str, value: &str) -> Option<String> {
    if key == "apiVersion" {
        let parts = value.split('/').count();
        return (parts > 2).then(|| format!("unexpected GroupVersion string: {value}"));
    }
    let problem = super::definition::label_1035(&value.to_lowercase())?;
    Some(format!(
        "may have mixed case, but should otherwise match: {problem}"
    ))
}
