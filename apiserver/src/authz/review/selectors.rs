//! The field and label selectors of an access review. A requirement that cannot be read is left out, which only widens
//! the access that is reviewed.

use api::selector::{LabelSelector, Operator, Requirement};
use api::status::field::{Error, Path};
use api::validate::meta::invalid_each;
use api::validate::name;
use serde_json::Value;

use super::texts;

const FIELDS: &str = "fieldSelector";
const LABELS: &str = "labelSelector";

/// The requirements that could be read.
#[derive(Default)]
pub(super) struct Selectors {
    /// Field, whether it must be equal, and value.
    pub(super) fields: Vec<(String, bool, String)>,
    pub(super) labels: Vec<Requirement>,
    /// The errors of ignored selectors, for `status.evaluationError`.
    pub(super) errors: Vec<String>,
}

impl Selectors {
    /// Reads the selectors of `spec.resourceAttributes`.
    pub(super) fn of(attributes: &Value) -> Self {
        let raw = |key: &str| attributes[key]["rawSelector"].as_str().unwrap_or_default();
        let fields = api::selector::requirements(raw(FIELDS)).ok();
        let labels = LabelSelector::parse(raw(LABELS)).ok();
        let labels = labels.map(|selector| selector.requirements().to_vec());
        let mut errors = Vec::new();
        Self {
            fields: read(FIELDS, fields, &attributes[FIELDS], field, &mut errors),
            labels: read(LABELS, labels, &attributes[LABELS], label, &mut errors),
            errors,
        }
    }
}

/// Validates the requirements of a review's selectors. Unknown operators are valid: they may be a newer client's.
pub(crate) fn validate(review: &Value) -> Vec<Error> {
    let (root, mut errors) = (Path::new("spec.resourceAttributes"), Vec::new());
    for key in [FIELDS, LABELS] {
        let (selector, at) = (&review["spec"]["resourceAttributes"][key], root.child(key));
        let path = at.child("requirements");
        let has_raw = selector["rawSelector"]
            .as_str()
            .is_some_and(|raw| !raw.is_empty());
        if selector.is_object() && !has_raw && requirements(selector).is_empty() {
            errors.push(Error::required(
                &path,
                format!("when {at} is specified, requirements or rawSelector is required"),
            ));
        }
        for (index, requirement) in requirements(selector).iter().enumerate() {
            validate_requirement(requirement, key == LABELS, &path.index(index), &mut errors);
        }
    }
    errors
}

fn validate_requirement(
    requirement: &Value,
    is_label: bool,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    let (key, operator, values) = parts(requirement);
    let (key_path, values_path) = (path.child("key"), path.child("values"));
    if !is_label && key.is_empty() {
        errors.push(Error::required(&key_path, "must be specified"));
    }
    match (operator, values.is_empty()) {
        ("In" | "NotIn", true) => errors.push(Error::required(
            &values_path,
            "must be specified when `operator` is 'In' or 'NotIn'",
        )),
        ("Exists" | "DoesNotExist", false) => errors.push(Error::forbidden(
            &values_path,
            "may not be specified when `operator` is 'Exists' or 'DoesNotExist'",
        )),
        _ => {}
    }
    if is_label {
        errors.extend(invalid_each(name::qualified(key), &key_path, key));
        for (index, value) in values.iter().enumerate() {
            errors.extend(invalid_each(
                name::label_value(value),
                &values_path.index(index),
                value,
            ));
        }
    }
}

/// Joins the parsed `rawSelector`, which is `None` if it is invalid, and the selector's `requirements`.
fn read<T>(
    key: &str,
    raw: Option<Vec<T>>,
    selector: &Value,
    convert: fn(&Value) -> Option<T>,
    errors: &mut Vec<String>,
) -> Vec<T> {
    let mut is_complete = raw.is_some();
    let mut found = raw.unwrap_or_default();
    for requirement in requirements(selector).iter().map(convert) {
        is_complete &= requirement.is_some();
        found.extend(requirement);
    }
    if !is_complete {
        let how = if found.is_empty() {
            "ignored"
        } else {
            "partially ignored"
        };
        errors.push(format!(
            "spec.resourceAttributes.{key} {how} due to parse error"
        ));
    }
    found
}

fn field(requirement: &Value) -> Option<(String, bool, String)> {
    let (key, operator, values) = parts(requirement);
    let [value]: [String; 1] = values.try_into().ok()?;
    matches!(operator, "In" | "NotIn").then(|| (key.to_owned(), operator == "In", value))
}

fn label(requirement: &Value) -> Option<Requirement> {
    let (key, operator, values) = parts(requirement);
    let operator = match operator {
        "In" => Operator::In,
        "NotIn" => Operator::NotIn,
        "Exists" => Operator::Exists,
        "DoesNotExist" => Operator::DoesNotExist,
        _ => return None,
    };
    Some(Requirement {
        key: key.into(),
        operator,
        values: values.into_iter().map(String::into_boxed_str).collect(),
    })
}

fn requirements(selector: &Value) -> &[Value] {
    selector["requirements"]
        .as_array()
        .map_or(&[], Vec::as_slice)
}

/// The key, operator and values of a requirement.
fn parts(requirement: &Value) -> (&str, &str, Vec<String>) {
    let text = |key: &str| requirement[key].as_str().unwrap_or_default();
    (text("key"), text("operator"), texts(&requirement["values"]))
}
