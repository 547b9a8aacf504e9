//! Validation of `x-kubernetes-validations`, except for what needs a CEL compiler.

use serde_json::Value;

use super::super::field_path::rule_field_path;
use super::super::values::Validator;
use crate::status::field::{Error, Path};
use crate::unstructured::{items, text};

const REASONS: [&str; 4] = [
    "FieldValueDuplicate",
    "FieldValueForbidden",
    "FieldValueInvalid",
    "FieldValueRequired",
];

/// The checks of a CRD that need CEL, which is built on this crate. Schemas that it is given are structural.
pub trait RuleChecker {
    /// Evaluates the rules in `schema` on its `default`, which `validator` has accepted. `path` is the default's.
    fn check_default(
        &mut self,
        schema: &Value,
        validator: &Validator,
        path: &Path<'_>,
    ) -> Vec<Error>;

    /// Compiles the rules of a CRD version and estimates their cost. `errors` holds those of its schema so far.
    fn check_rules(&mut self, version: &Value, path: &Path<'_>, errors: &mut Vec<Error>);
}

/// Accepts all rules.
pub(super) struct Unchecked;

impl RuleChecker for Unchecked {
    fn check_default(&mut self, _: &Value, _: &Validator, _: &Path<'_>) -> Vec<Error> {
        Vec::new()
    }

    fn check_rules(&mut self, _: &Value, _: &Path<'_>, _: &mut Vec<Error>) {}
}

/// Validates the fields of the rules at one schema.
pub(super) fn check(schema: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    const BLANK: &str = "must be non-empty if specified";
    const MULTILINE: &str = "must not contain line breaks";
    let path = path.child("x-kubernetes-validations");
    for (index, rule) in items(&schema["x-kubernetes-validations"])
        .iter()
        .enumerate()
    {
        let path = path.index(index);
        let is_blank =
            |field: &str| !text(&rule[field]).is_empty() && text(&rule[field]).trim().is_empty();
        let invalid = |field: &str, detail: &str| {
            Error::invalid(&path.child(field), text(&rule[field]), detail)
        };
        let required = |field: &str, detail: &str| Error::required(&path.child(field), detail);
        let has_break = |text: &str| text.contains(['\n', '\r']);
        let (source, message) = (text(&rule["rule"]).trim(), text(&rule["message"]).trim());
        if source.is_empty() {
            errors.push(required("rule", "rule is not specified"));
        } else if is_blank("message") {
            errors.push(invalid("message", BLANK));
        } else if has_break(message) {
            errors.push(invalid("message", MULTILINE));
        } else if has_break(source) && message.is_empty() {
            errors.push(required(
                "message",
                "message must be specified if rule contains line breaks",
            ));
        }
        if is_blank("messageExpression") {
            errors.push(required(
                "messageExpression",
                "messageExpression must be non-empty if specified",
            ));
        }
        if let Some(reason) = rule["reason"].as_str().filter(|it| !REASONS.contains(it)) {
            errors.push(Error::not_supported(&path.child("reason"), reason, REASONS));
        }
        let field_path = text(&rule["fieldPath"]);
        let problems = [
            (is_blank("fieldPath"), BLANK),
            (has_break(field_path), MULTILINE),
            (
                rule_field_path(schema, field_path).is_none(),
                "must be a valid path",
            ),
        ];
        let found = problems.into_iter().filter(|(applies, _)| *applies);
        errors.extend(found.map(|(_, detail)| invalid("fieldPath", detail)));
    }
}
