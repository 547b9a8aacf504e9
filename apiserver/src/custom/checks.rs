//! Validation of CRDs and custom resources before a write, in the same order as Kubernetes.

use api::crd;
use api::status::field::Error;
use serde_json::Value;

use super::Custom;

/// Validates a CRD that is being created or updated.
#[must_use]
pub fn validate_crd(new: &Value, old: Option<&Value>) -> Vec<Error> {
    crd::validate_definition(new, old)
}

/// Validates a custom resource that is being written; only its status if `is_status`.
#[must_use]
pub fn check(custom: &Custom, new: &Value, old: Option<&Value>, is_status: bool) -> Vec<Error> {
    let version = custom.declared["name"].as_str().unwrap_or_default();
    let errors = crd::validate_kind(&custom.definition, version, new);
    if !errors.is_empty() {
        return errors;
    }
    let mut errors = match old {
        Some(old) => custom.validator.validate_update(new, old),
        None => custom.validator.validate(new),
    };
    errors.extend(crd::validate_scale(&custom.declared, new, is_status));
    let open_api = &custom.declared["schema"]["openAPIV3Schema"];
    errors.extend(crd::validate_embedded(open_api, new));
    // What was there twice before may stay (upstream's ratcheting).
    let twice = crd::duplicates(&custom.schema, custom.id, new);
    if !twice.is_empty()
        && old.is_none_or(|old| crd::duplicates(&custom.schema, custom.id, old).is_empty())
    {
        errors.extend(twice);
    }
    errors
}
