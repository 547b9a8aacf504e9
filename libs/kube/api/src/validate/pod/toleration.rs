//! Validation of tolerations.

use serde_json::Value;

use super::before;
use crate::status::field::{Error, Path};
use crate::unstructured::{is_set, items, text};
use crate::validate::meta::invalid_each;
use crate::validate::name;

/// The effects that taints have.
const EFFECTS: [&str; 3] = ["NoSchedule", "PreferNoSchedule", "NoExecute"];

/// Validates tolerations, given the old spec.
pub(in crate::validate) fn all(
    tolerations: &Value,
    old: &Value,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    for (at, one) in items(tolerations).iter().enumerate() {
        let path = path.index(at);
        let (key, value, effect) = (text(&one["key"]), text(&one["value"]), text(&one["effect"]));
        let (operator, at) = (text(&one["operator"]), path.child("operator"));
        if !key.is_empty() {
            errors.extend(invalid_each(name::qualified(key), &path.child("key"), key));
        } else if operator != "Exists" {
            let detail = "operator must be Exists when `key` is empty, which means \"match all values and all keys\"";
            errors.push(Error::invalid(&at, operator, detail));
        }
        if is_set(&one["tolerationSeconds"]) && effect != "NoExecute" {
            let detail = "effect must be 'NoExecute' when `tolerationSeconds` is set";
            errors.push(Error::invalid(&path.child("effect"), effect, detail));
        }
        match operator {
            "" | "Equal" => {
                let problems = name::label_value(value);
                if !problems.is_empty() {
                    errors.push(Error::invalid(&at, value, problems.join(";")));
                }
            }
            "Exists" if !value.is_empty() => {
                let detail = "value must be empty when `operator` is 'Exists'";
                errors.push(Error::invalid(&at, value, detail));
            }
            "Exists" => {}
            "Lt" | "Gt" => compared(operator, value, old, &path, errors),
            other => errors.push(Error::not_supported(&at, other, ["Equal", "Exists"])),
        }
        if !effect.is_empty() && !EFFECTS.contains(&effect) {
            errors.push(Error::not_supported(&path.child("effect"), effect, EFFECTS));
        }
    }
}

/// Numeric operators are off by default, and allowed only if the old spec used them.
fn compared(operator: &str, value: &str, old: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let is_compared = |one: &Value| matches!(text(&one["operator"]), "Lt" | "Gt");
    if !before::any(&old["tolerations"], is_compared) {
        let known = ["Equal", "Exists", "Lt", "Gt"];
        errors.push(Error::not_supported(
            &path.child("operator"),
            operator,
            known,
        ));
        return;
    }
    let at = path.child("value");
    let digits = value.strip_prefix('-').unwrap_or(value);
    let is_number = !digits.is_empty() && digits.bytes().all(|it| it.is_ascii_digit());
    if value.is_empty() {
        errors.push(Error::invalid(&at, value, "must be non-empty"));
    } else if !is_number || digits.starts_with('0') && value != "0" {
        let detail = "must be a valid decimal integer in canonical form";
        errors.push(Error::invalid(&at, value, detail));
    }
    if value.parse::<i64>().is_err() {
        let reason = if is_number {
            "value out of range"
        } else {
            "invalid syntax"
        };
        let detail = format!(
            "strconv.ParseInt: parsing {}: {reason}",
            crate::status::text::quote(value)
        );
        errors.push(Error::invalid(&at, value, detail));
    }
}
