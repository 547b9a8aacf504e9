//! Validation of CRDs and custom resources before a write, in the same order as Kubernetes.

use api::crd;
use api::status::field::{Error, Kind, Path};
use serde_json::Value;

use super::version::Checks;
use super::{Custom, rules};

/// Validates a CRD that is being created or updated.
#[must_use]
pub(crate) fn validate_crd(new: &Value, old: Option<&Value>) -> Vec<Error> {
    crd::validate_definition_with(
        new,
        old,
        &mut rules::Checker::new(old.unwrap_or(&Value::Null)),
    )
}

/// Validates a custom resource that is being written, or only its status, after the `errors` of the metadata.
/// Returns the failed rules that are ratcheted to warnings.
pub(crate) fn validate_object(
    custom: &Custom,
    new: &Value,
    old: Option<&Value>,
    is_status: bool,
    errors: &mut Vec<Error>,
) -> Vec<Error> {
    let version = custom.declared["name"].as_str().unwrap_or_default();
    let wrong_kind = crd::validate_kind(&custom.definition, version, new);
    if !wrong_kind.is_empty() {
        errors.extend(wrong_kind);
        return Vec::new();
    }
    let checks = match custom.checks() {
        Ok(checks) => checks,
        Err(error) => {
            errors.push(Error::invalid(&Path::EMPTY, Value::Null, error.to_string()));
            return Vec::new();
        }
    };
    validate_schema(custom, checks, new, old, is_status, errors);
    let Some(rules) = &checks.rules else {
        return Vec::new();
    };
    if errors.iter().any(blocks_rules) {
        let detail = "some validation rules were not checked because the object was invalid; correct the existing \
                      errors to complete validation";
        errors.push(Error::invalid(&Path::EMPTY, Value::Null, detail));
        return Vec::new();
    }
    let correlation = old.map(|old| checks.validator.correlate(new, old));
    let outcome = rules.validate(new, correlation.as_ref());
    errors.extend(outcome.errors);
    outcome.ratcheted
}

/// Whether an error breaks what the types and cost estimates of rules rely on.
fn blocks_rules(error: &Error) -> bool {
    matches!(
        error.kind,
        Kind::NotSupported | Kind::Required | Kind::TooLong | Kind::TooMany | Kind::TypeInvalid
    )
}

fn validate_schema(
    custom: &Custom,
    checks: &Checks,
    new: &Value,
    old: Option<&Value>,
    is_status: bool,
    errors: &mut Vec<Error>,
) {
    errors.extend(match old {
        Some(old) if is_status => checks.validator.validate_status(new, old),
        Some(old) => checks.validator.validate_update(new, old),
        None => checks.validator.validate(new),
    });
    errors.extend(crd::validate_scale(&custom.declared, new, is_status));
    if !is_status {
        errors.extend(crd::validate_embedded(&checks.open_api, new));
    }
    // Validation ratcheting: duplicates are allowed if the old object had some.
    let twice = crd::duplicates(&custom.schema, custom.id, new);
    if !twice.is_empty()
        && old.is_none_or(|old| crd::duplicates(&custom.schema, custom.id, old).is_empty())
    {
        errors.extend(twice);
    }
}
