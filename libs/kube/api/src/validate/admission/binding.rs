//! ValidatingAdmissionPolicyBinding and MutatingAdmissionPolicyBinding validation.

use std::collections::HashSet;

use serde_json::Value;

use super::{required_one_of, rule};
use crate::status::field::{Error, Path};
use crate::unstructured::{is_set, items, text};
use crate::validate::meta::{invalid_each, selector};
use crate::validate::name;

const ACTIONS: [&str; 3] = ["Audit", "Deny", "Warn"];

pub(super) fn check(spec: &Value, mutates: bool, errors: &mut Vec<Error>) {
    let path = Path::new("spec");
    let (policy, at) = (text(&spec["policyName"]), path.child("policyName"));
    if policy.is_empty() {
        errors.push(Error::required(&at, ""));
    } else {
        errors.extend(invalid_each(name::subdomain(policy), &at, policy));
    }
    if is_set(&spec["paramRef"]) {
        param_ref(&spec["paramRef"], &path.child("paramRef"), errors);
    }
    if is_set(&spec["matchResources"]) {
        let at = path.child("matchResources");
        rule::match_resources(&spec["matchResources"], &at, errors);
        if mutates {
            rule::mutating_operations(&spec["matchResources"], &at, errors);
        }
    }
    if !mutates {
        actions(
            &spec["validationActions"],
            &path.child("validationActions"),
            errors,
        );
    }
}

fn param_ref(reference: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    const EXCLUSIVE: &str = "name and selector are mutually exclusive";
    let (name, has_selector) = (text(&reference["name"]), is_set(&reference["selector"]));
    let (name_path, selector_path) = (path.child("name"), path.child("selector"));
    let has_both = has_selector && !name.is_empty();
    errors.extend(invalid_each(
        name::path_segment(name, false),
        &name_path,
        name,
    ));
    errors.extend(has_both.then(|| Error::forbidden(&name_path, EXCLUSIVE)));
    errors.extend(selector(&reference["selector"], &selector_path));
    errors.extend(has_both.then(|| Error::forbidden(&selector_path, EXCLUSIVE)));
    if name.is_empty() && !has_selector {
        errors.push(Error::required(
            path,
            "one of name or selector must be specified",
        ));
    }
    required_one_of(
        reference,
        "parameterNotFoundAction",
        &["Deny", "Allow"],
        path,
        errors,
    );
}

fn actions(actions: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let mut seen = HashSet::new();
    for (index, action) in items(actions).iter().map(text).enumerate() {
        if !ACTIONS.contains(&action) {
            errors.push(Error::not_supported(&path.index(index), action, ACTIONS));
        }
        if !seen.insert(action) {
            errors.push(Error::duplicate(&path.index(index), action));
        }
    }
    if seen.contains("Deny") && seen.contains("Warn") {
        let detail = "must not contain both Deny and Warn (repeating the same validation failure information in the \
                      API response and headers serves no purpose)";
        errors.push(Error::invalid(path, actions.clone(), detail));
    }
    if seen.is_empty() {
        errors.push(Error::required(path, ""));
    }
}
