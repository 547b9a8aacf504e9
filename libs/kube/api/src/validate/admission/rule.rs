//! Validation of the rules of admission webhooks and policies.

use std::collections::HashSet;

use serde_json::Value;

use super::one_of;
use crate::status::field::{Error, Path};
use crate::unstructured::{items, text};
use crate::validate::meta::{invalid_each, selector};
use crate::validate::name;

const ALL: &str = "*";
const OPERATIONS: [&str; 5] = ["*", "CONNECT", "CREATE", "DELETE", "UPDATE"];

/// Checks that a wildcard is the only value of its list.
fn wildcard_alone(values: &Value, what: &str, path: &Path<'_>, errors: &mut Vec<Error>) {
    let list = items(values);
    if list.is_empty() {
        errors.push(Error::required(path, ""));
    }
    if list.len() > 1 && list.iter().any(|one| one == ALL) {
        let detail = format!("if '*' is present, must not specify other {what}");
        errors.push(Error::invalid(path, values.clone(), detail));
    }
}

pub(super) fn check(rule: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let at = path.child("operations");
    wildcard_alone(&rule["operations"], "operations", &at, errors);
    for (index, one) in items(&rule["operations"]).iter().map(text).enumerate() {
        if !OPERATIONS.contains(&one) {
            errors.push(Error::not_supported(&at.index(index), one, OPERATIONS));
        }
    }
    wildcard_alone(
        &rule["apiGroups"],
        "API groups",
        &path.child("apiGroups"),
        errors,
    );
    let at = path.child("apiVersions");
    wildcard_alone(&rule["apiVersions"], "API versions", &at, errors);
    for (index, one) in items(&rule["apiVersions"]).iter().enumerate() {
        if text(one).is_empty() {
            errors.push(Error::required(&at.index(index), ""));
        }
    }
    resources(&rule["resources"], &path.child("resources"), errors);
    one_of(rule, "scope", &["*", "Cluster", "Namespaced"], path, errors);
}

/// Validates a policy's `matchConstraints` or a binding's `matchResources`.
pub(super) fn match_resources(of: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    one_of(of, "matchPolicy", &["Equivalent", "Exact"], path, errors);
    for field in ["namespaceSelector", "objectSelector"] {
        errors.extend(selector(&of[field], &path.child(field)));
    }
    for field in ["resourceRules", "excludeResourceRules"] {
        let path = path.child(field);
        for (index, rule) in items(&of[field]).iter().enumerate() {
            let path = path.index(index);
            resource_names(&rule["resourceNames"], &path.child("resourceNames"), errors);
            check(rule, &path, errors);
        }
    }
}

/// Checks that the rules of a mutating policy or binding do not name DELETE.
pub(super) fn mutating_operations(of: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    const MUTATING: [&str; 4] = ["*", "CONNECT", "CREATE", "UPDATE"];
    let path = path.child("resourceRules.operations");
    let operations = items(&of["resourceRules"])
        .iter()
        .flat_map(|rule| items(&rule["operations"]));
    let unsupported = operations.map(text).filter(|it| !MUTATING.contains(it));
    errors.extend(unsupported.map(|it| Error::not_supported(&path, it, MUTATING)));
}

fn resource_names(names: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let mut seen = HashSet::new();
    for (index, name) in items(names).iter().map(text).enumerate() {
        let path = path.index(index);
        errors.extend(invalid_each(name::path_segment(name, false), &path, name));
        if !seen.insert(name) {
            errors.push(Error::duplicate(&path, name));
        }
    }
}

fn resources(resources: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let list: Vec<&str> = items(resources).iter().map(text).collect();
    if list.is_empty() {
        errors.push(Error::required(path, ""));
    }
    // The resources of `x/*`, and the subresources of `*/x`.
    let (mut all_of, mut of_all) = (HashSet::new(), HashSet::new());
    for (at, one) in list.iter().enumerate() {
        let path = path.index(at);
        if one.is_empty() {
            errors.push(Error::required(&path, ""));
        }
        let Some((resource, part)) = one.split_once('/') else {
            continue;
        };
        if all_of.contains(resource) {
            let detail = format!("if '{resource}/*' is present, must not specify {one}");
            errors.push(Error::invalid(&path, *one, detail));
        }
        if of_all.contains(part) {
            let detail = format!("if '*/{part}' is present, must not specify {one}");
            errors.push(Error::invalid(&path, *one, detail));
        }
        if part == ALL {
            all_of.insert(resource);
        }
        if resource == ALL {
            of_all.insert(part);
        }
    }
    if list.len() > 1 && list.contains(&"*/*") {
        let detail = "if '*/*' is present, must not specify other resources";
        errors.push(Error::invalid(path, resources.clone(), detail));
    }
    // Kubernetes considers only the last entry without a subresource.
    let last = list
        .iter()
        .rfind(|one| !one.is_empty() && !one.contains('/'));
    if list.contains(&ALL) && last.is_some_and(|one| *one != ALL) {
        let detail = "if '*' is present, must not specify other resources without subresources";
        errors.push(Error::invalid(path, resources.clone(), detail));
    }
}
