//! Validation of lists of `metav1.Condition`.

use serde_json::Value;

use super::field::Field;
use super::name;
use crate::unstructured::{items, text};

pub(super) const STATUSES: [&str; 3] = ["False", "True", "Unknown"];
const REASON_BYTES_MAX: usize = 1024;
const MESSAGE_BYTES_MAX: usize = 32 * 1024;

pub(super) fn list(conditions: &Field<'_>) {
    conditions.each_keyed(kind, |condition, is_repeated| {
        let kind = condition.get("type");
        if is_repeated {
            condition.duplicate(kind.text());
        }
        if kind.require("is required") {
            kind.format(name::qualified);
        }
        condition.get("status").required_one_of(&STATUSES);
        let generation = condition.get("observedGeneration");
        if generation.int() < 0 {
            generation.invalid("must be greater than or equal to zero");
        }
        condition.get("lastTransitionTime").require("");
        condition.get("reason").required_format(reason);
        condition.get("reason").max_bytes(REASON_BYTES_MAX);
        condition.get("message").max_bytes(MESSAGE_BYTES_MAX);
    });
}

/// Returns the type of a condition.
pub(super) fn kind(condition: &Value) -> &str {
    text(&condition["type"])
}

/// Returns whether a list has a condition with this type and status.
pub(super) fn has(conditions: &Value, expected: &str, status: &str) -> bool {
    let mut all = items(conditions).iter();
    all.any(|one| kind(one) == expected && one["status"] == status)
}

fn reason(reason: &str) -> Vec<String> {
    let is_word = |c: char| c.is_ascii_alphanumeric() || c == '_';
    if reason.starts_with(|c: char| c.is_ascii_alphabetic())
        && reason.ends_with(is_word)
        && reason.chars().all(|c| is_word(c) || c == ',' || c == ':')
    {
        return Vec::new();
    }
    let rule = "a condition reason must start with alphabetic character, optionally followed by a string of \
                alphanumeric characters or '_,:', and must end with an alphanumeric character or '_'";
    let examples = [
        "my_name",
        "MY_NAME",
        "MyName",
        "ReasonA,ReasonB",
        "ReasonA:ReasonB",
    ];
    vec![name::form(
        rule,
        "[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?",
        &examples,
    )]
}
