//! Validation of the rules and match conditions of admission webhooks and policies.

use std::collections::HashSet;

use serde_json::Value;

use super::meta::invalid_each;
use super::name;
use super::tree::{is_set, items, text};
use crate::status::field::{Error, Path};

const ALL: &str = "*";
pub(super) const OPERATIONS: [&str; 5] = ["*", "CONNECT", "CREATE", "DELETE", "UPDATE"];

/// Values of which one stands for all others.
fn alone(values: &Value, what: &str, path: &Path<'_>, errors: &mut Vec<Error>) {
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
    alone(&rule["operations"], "operations", &at, errors);
    for (index, one) in items(&rule["operations"]).iter().map(text).enumerate() {
        if !OPERATIONS.contains(&one) {
            errors.push(Error::not_supported(&at.index(index), one, OPERATIONS));
        }
    }
    alone(
        &rule["apiGroups"],
        "API groups",
        &path.child("apiGroups"),
        errors,
    );
    let at = path.child("apiVersions");
    alone(&rule["apiVersions"], "API versions", &at, errors);
    for (index, one) in items(&rule["apiVersions"]).iter().enumerate() {
        if text(one).is_empty() {
            errors.push(Error::required(&at.index(index), ""));
        }
    }
    resources(&rule["resources"], &path.child("resources"), errors);
    let (scope, known) = (&rule["scope"], ["*", "Cluster", "Namespaced"]);
    if is_set(scope) && !known.contains(&text(scope)) {
        errors.push(Error::not_supported(
            &path.child("scope"),
            text(scope),
            known,
        ));
    }
}

fn resources(resources: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let list: Vec<&str> = items(resources).iter().map(text).collect();
    if list.is_empty() {
        errors.push(Error::required(path, ""));
    }
    // What stands before `/*`, and what behind `*/`.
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
    // Upstream remembers this of the last one without a part only.
    let last = list
        .iter()
        .rfind(|one| !one.is_empty() && !one.contains('/'));
    if list.contains(&ALL) && last.is_some_and(|one| *one != ALL) {
        let detail = "if '*' is present, must not specify other resources without subresources";
        errors.push(Error::invalid(path, resources.clone(), detail));
    }
}

/// Conditions under which they are asked. Their expressions are not compiled here.
pub(super) fn conditions(conditions: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let list = items(conditions);
    if list.len() > 64 {
        errors.push(Error::too_many(path, Some(list.len()), 64));
    }
    for (at, one) in list.iter().enumerate() {
        let path = path.index(at);
        if text(&one["expression"]).trim().is_empty() {
            errors.push(Error::required(&path.child("expression"), ""));
        }
        let (called, path) = (text(&one["name"]), path.child("name"));
        if called.is_empty() {
            errors.push(Error::required(&path, ""));
            continue;
        }
        errors.extend(invalid_each(name::qualified(called), &path, called));
        if list[..at]
            .iter()
            .any(|other| text(&other["name"]) == called)
        {
            errors.push(Error::duplicate(&path, called));
        }
    }
}
