//! Validation of node selector terms.

use serde_json::Value;

use crate::status::field::{Error, Path};
use crate::unstructured::{items, text};
use crate::validate::meta::invalid_each;
use crate::validate::name;

/// Validates a node selector, which needs a term. `any_value` tolerates invalid label values.
pub(in crate::validate) fn selector(
    selector: &Value,
    any_value: bool,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    let path = path.child("nodeSelectorTerms");
    let terms = items(&selector["nodeSelectorTerms"]);
    if terms.is_empty() {
        let detail = "must have at least one node selector term";
        errors.push(Error::required(&path, detail));
    }
    for (at, one) in terms.iter().enumerate() {
        term(one, any_value, &path.index(at), errors);
    }
}

/// Whether a selector contains an invalid label value.
pub(in crate::validate) fn has_invalid_label_value(selector: &Value) -> bool {
    let terms = items(&selector["nodeSelectorTerms"]).iter();
    let requirements = terms.flat_map(|term| items(&term["matchExpressions"]));
    let mut values = requirements.flat_map(|one| items(&one["values"]));
    values.any(|value| !name::label_value(text(value)).is_empty())
}

pub(super) fn term(term: &Value, any_value: bool, path: &Path<'_>, errors: &mut Vec<Error>) {
    let at = path.child("matchExpressions");
    for (index, one) in items(&term["matchExpressions"]).iter().enumerate() {
        label(one, any_value, &at.index(index), errors);
    }
    let at = path.child("matchFields");
    for (index, one) in items(&term["matchFields"]).iter().enumerate() {
        field(one, &at.index(index), errors);
    }
}

fn label(one: &Value, any_value: bool, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (values, at) = (items(&one["values"]), path.child("values"));
    match text(&one["operator"]) {
        "In" | "NotIn" if values.is_empty() => {
            let detail = "must be specified when `operator` is 'In' or 'NotIn'";
            errors.push(Error::required(&at, detail));
        }
        "Exists" | "DoesNotExist" if !values.is_empty() => {
            let detail = "may not be specified when `operator` is 'Exists' or 'DoesNotExist'";
            errors.push(Error::forbidden(&at, detail));
        }
        "Gt" | "Lt" if values.len() != 1 => {
            let detail = "must be specified single value when `operator` is 'Lt' or 'Gt'";
            errors.push(Error::required(&at, detail));
        }
        "In" | "NotIn" | "Exists" | "DoesNotExist" | "Gt" | "Lt" => {}
        other => {
            let at = path.child("operator");
            errors.push(Error::invalid(&at, other, "not a valid selector operator"));
        }
    }
    let key = text(&one["key"]);
    errors.extend(invalid_each(name::qualified(key), &path.child("key"), key));
    if any_value {
        return;
    }
    for (index, value) in values.iter().map(text).enumerate() {
        errors.extend(invalid_each(
            name::label_value(value),
            &at.index(index),
            value,
        ));
    }
}

/// Validates a field requirement. Only `metadata.name` is supported.
fn field(one: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (values, at) = (items(&one["values"]), path.child("values"));
    match text(&one["operator"]) {
        "In" | "NotIn" if values.len() != 1 => {
            let detail =
                "must be only one value when `operator` is 'In' or 'NotIn' for node field selector";
            errors.push(Error::required(&at, detail));
        }
        "In" | "NotIn" => {}
        other => {
            let at = path.child("operator");
            errors.push(Error::invalid(&at, other, "not a valid selector operator"));
        }
    }
    let key = text(&one["key"]);
    if key != "metadata.name" {
        let detail = "not a valid field selector key";
        errors.push(Error::invalid(&path.child("key"), key, detail));
        return;
    }
    for (index, value) in values.iter().map(text).enumerate() {
        errors.extend(invalid_each(
            name::subdomain(value),
            &at.index(index),
            value,
        ));
    }
}
