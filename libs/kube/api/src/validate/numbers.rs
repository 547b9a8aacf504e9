//! Validation of `IntOrString` values that are a count or a percentage.

use serde_json::Value;

use super::meta::{invalid_each, not_negative};
use super::name;
use crate::status::field::{Error, Path};
use crate::unstructured::text;

/// A number that is not negative, or a percentage.
pub(super) fn count_or_percent(value: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    match value {
        Value::String(share) => errors.extend(invalid_each(name::percent(share), path, share)),
        Value::Null => {}
        number => not_negative(number, path, errors),
    }
}

/// Rejects a percentage above 100.
pub(super) fn at_most_100_percent(value: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    if share(value).is_some_and(|share| share > 100) {
        let detail = "must not be greater than 100%";
        errors.push(Error::invalid(path, value.clone(), detail));
    }
}

/// Whether an integer or percentage is zero.
pub(super) fn is_zero(value: &Value) -> bool {
    // A malformed string counts as zero.
    let number = value.as_i64().or_else(|| text(value).parse().ok());
    share(value).or(number).unwrap_or(0) == 0
}

fn share(value: &Value) -> Option<i64> {
    text(value).strip_suffix('%')?.parse().ok()
}
