//! Validation of SubjectAccessReview specs and metadata, as Kubernetes validates `authorization.k8s.io`.

use serde_json::{Value, json};

use super::{FieldError, texts};

/// Validates the spec of an access review. `has_user` is false for a self review.
pub(super) fn validate_spec(review: &Value, has_user: bool) -> Vec<FieldError> {
    let spec = &review["spec"];
    let mut errors = Vec::new();
    let (resource, path) = (&spec["resourceAttributes"], &spec["nonResourceAttributes"]);
    if resource.is_null() == path.is_null() {
        errors.push(FieldError {
            field: "spec",
            value: shown_path(path),
            why: "exactly one of nonResourceAttributes or resourceAttributes must be specified",
        });
    }
    let is_named =
        !spec["user"].as_str().unwrap_or_default().is_empty() || !texts(&spec["groups"]).is_empty();
    if has_user && !is_named {
        errors.push(FieldError {
            field: "spec.user",
            value: "".into(),
            why: "at least one of user or group must be specified",
        });
    }
    let selectors = [
        (
            "fieldSelector",
            "spec.resourceAttributes.fieldSelector.rawSelector",
        ),
        (
            "labelSelector",
            "spec.resourceAttributes.labelSelector.rawSelector",
        ),
    ];
    for (key, field) in selectors {
        let selector = &resource[key];
        let raw = selector["rawSelector"].as_str().unwrap_or_default();
        let has_requirements = selector["requirements"]
            .as_array()
            .is_some_and(|all| !all.is_empty());
        if !raw.is_empty() && has_requirements {
            errors.push(FieldError {
                field,
                value: raw.into(),
                why: "may not specified at the same time as requirements",
            });
        }
    }
    errors
}

/// Runs the additional validation of a LocalSubjectAccessReview.
pub(super) fn validate_local(review: &Value) -> Vec<FieldError> {
    let (spec, mut errors) = (&review["spec"], Vec::new());
    let requested = spec["resourceAttributes"]["namespace"]
        .as_str()
        .unwrap_or_default();
    if spec["resourceAttributes"].is_object() && requested != crate::object::namespace(review) {
        errors.push(FieldError {
            field: "spec.resourceAttributes.namespace",
            value: requested.into(),
            why: "must match metadata.namespace",
        });
    }
    if !spec["nonResourceAttributes"].is_null() {
        errors.push(FieldError {
            field: "spec.nonResourceAttributes",
            value: shown_path(&spec["nonResourceAttributes"]),
            why: "disallowed on this kind of request",
        });
    }
    errors
}

/// Messages show `nonResourceAttributes` with the field names of Kubernetes' internal type.
fn shown_path(attributes: &Value) -> Value {
    let text = |key: &str| attributes[key].as_str().unwrap_or_default();
    match attributes {
        Value::Null => Value::Null,
        _ => json!({"Path": text("path"), "Verb": text("verb")}),
    }
}

/// Reviews have no metadata, or a namespace only.
pub(super) fn validate_metadata(review: &Value, is_local: bool) -> Option<FieldError> {
    let metadata = review["metadata"].as_object()?;
    let is_open = |key: &str| key == "managedFields" || is_local && key == "namespace";
    let is_empty = |value: &Value| match value {
        Value::Null => true,
        Value::String(text) => text.is_empty(),
        Value::Array(list) => list.is_empty(),
        Value::Object(object) => object.is_empty(),
        _ => false,
    };
    let mut filled = metadata.iter().filter(|(_, value)| !is_empty(value));
    filled.any(|(key, _)| !is_open(key)).then(|| FieldError {
        field: "metadata",
        value: metadata.clone().into(),
        why: match is_local {
            true => "must be empty except for namespace",
            false => "must be empty",
        },
    })
}
