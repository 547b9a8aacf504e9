//! `ObjectMeta` validation, common to all kinds (apimachinery's `api/validation`).

use std::collections::BTreeSet;

use serde_json::Value;

use super::bound::is_full;
use super::name::{self, Rule};
use super::shown::shown;
use crate::status::field::{Error, Path};
use crate::status::text::quote;
use crate::unstructured::{int, items, map, text};

/// The maximum total size of an object's annotations, in bytes.
pub(super) const ANNOTATIONS: usize = 256 * 1024;
/// The maximum number of errors that each show the whole list of owners.
const MAX_REPEATS: usize = 10;
/// A longer manager is not shown once for each of its invalid characters.
const MAX_SHOWN_MANAGER: usize = 1024;
const ORPHAN: &str = "orphan";
const FOREGROUND: &str = "foregroundDeletion";

/// Validates the metadata of a new object, after name generation.
#[must_use]
pub fn create(meta: &Value, namespaced: bool, rule: Rule, path: &Path<'_>) -> Vec<Error> {
    let mut errors = Vec::new();
    let generate_name = text(&meta["generateName"]);
    if !generate_name.is_empty() {
        let at = path.child("generateName");
        errors.extend(invalid_each(rule(generate_name, true), &at, generate_name));
    }
    let (own, at) = (text(&meta["name"]), path.child("name"));
    if own.is_empty() {
        errors.push(Error::required(&at, "name or generateName is required"));
    } else {
        errors.extend(invalid_each(rule(own, false), &at, own));
    }
    let (namespace, at) = (text(&meta["namespace"]), path.child("namespace"));
    match (namespaced, namespace.is_empty()) {
        (true, true) => errors.push(Error::required(&at, "")),
        (true, false) => errors.extend(invalid_each(name::label(namespace), &at, namespace)),
        (false, false) => errors.push(Error::forbidden(&at, "not allowed on this type")),
        (false, true) => {}
    }
    not_negative(&meta["generation"], &path.child("generation"), &mut errors);
    errors.extend(labels(&meta["labels"], &path.child("labels")));
    errors.extend(annotations(
        &meta["annotations"],
        &path.child("annotations"),
    ));
    errors.extend(owners(
        &meta["ownerReferences"],
        &path.child("ownerReferences"),
    ));
    errors.extend(finalizers(&meta["finalizers"], &path.child("finalizers")));
    errors.extend(managed(
        &meta["managedFields"],
        &path.child("managedFields"),
    ));
    errors
}

/// Validates a metadata update.
#[must_use]
pub fn update(new: &Value, old: &Value, path: &Path<'_>) -> Vec<Error> {
    let mut errors = Vec::new();
    if !old["deletionTimestamp"].is_null() {
        let known: BTreeSet<&str> = items(&old["finalizers"]).iter().map(text).collect();
        let now: BTreeSet<&str> = items(&new["finalizers"]).iter().map(text).collect();
        let fresh: Vec<String> = now.difference(&known).map(|it| quote(it)).collect();
        if !fresh.is_empty() {
            let detail = format!(
                "no new finalizers can be added if the object is being deleted, found new finalizers []string{{{}}}",
                fresh.join(", ")
            );
            errors.push(Error::forbidden(&path.child("finalizers"), detail));
        }
    }
    if text(&new["resourceVersion"]).is_empty() {
        let at = path.child("resourceVersion");
        errors.push(Error::invalid(&at, "", "must be specified for an update"));
    }
    let at = path.child("generation");
    not_negative(&new["generation"], &at, &mut errors);
    if int(&new["generation"]) < int(&old["generation"]) {
        errors.push(Error::invalid(
            &at,
            int(&new["generation"]),
            "must not be decremented",
        ));
    }
    for field in ["name", "namespace", "uid"] {
        let (now, was) = (text(&new[field]), text(&old[field]));
        immutable(&now.into(), &was.into(), &path.child(field), &mut errors);
    }
    for field in [
        "creationTimestamp",
        "deletionTimestamp",
        "deletionGracePeriodSeconds",
    ] {
        immutable(&new[field], &old[field], &path.child(field), &mut errors);
    }
    errors.extend(labels(&new["labels"], &path.child("labels")));
    errors.extend(annotations(&new["annotations"], &path.child("annotations")));
    errors.extend(owners(
        &new["ownerReferences"],
        &path.child("ownerReferences"),
    ));
    errors.extend(managed(&new["managedFields"], &path.child("managedFields")));
    errors
}

/// Validates the keys and values of labels.
#[must_use]
pub fn labels(labels: &Value, path: &Path<'_>) -> Vec<Error> {
    let mut errors = Vec::new();
    for (key, value) in map(labels) {
        if is_full(&errors) {
            break;
        }
        errors.extend(invalid_each(name::qualified(key), path, key));
        errors.extend(invalid_each(
            name::label_value(text(value)),
            path,
            text(value),
        ));
    }
    errors
}

/// Validates the keys and total size of annotations.
#[must_use]
pub fn annotations(annotations: &Value, path: &Path<'_>) -> Vec<Error> {
    let mut errors = Vec::new();
    let mut size = 0;
    for (key, value) in map(annotations) {
        if is_full(&errors) {
            break;
        }
        errors.extend(invalid_each(
            name::qualified(&key.to_lowercase()),
            path,
            key,
        ));
        size += key.len() + text(value).len();
    }
    if size > ANNOTATIONS {
        errors.push(Error::too_long(path, ANNOTATIONS));
    }
    errors
}

fn owners(owners: &Value, path: &Path<'_>) -> Vec<Error> {
    let mut errors = Vec::new();
    let (mut first, mut repeats) = (String::new(), 0);
    for (at, owner) in items(owners).iter().enumerate() {
        if is_full(&errors) {
            break;
        }
        let path_of = path.index(at);
        let version = text(&owner["apiVersion"]);
        let is_valid = match version.split('/').collect::<Vec<_>>().as_slice() {
            [one] => !one.is_empty(),
            [_, version] => !version.is_empty(),
            _ => false,
        };
        let required = |field: &str| Error::required(&path_of.child(field), "must not be empty");
        if version.is_empty() {
            errors.push(required("apiVersion"));
        } else if !is_valid {
            let detail = "must be <group>/<version> or <version>";
            errors.push(Error::invalid(
                &path_of.child("apiVersion"),
                version,
                detail,
            ));
        }
        for field in ["kind", "name", "uid"] {
            if text(&owner[field]).is_empty() {
                errors.push(required(field));
            }
        }
        if (version, text(&owner["kind"])) == ("v1", "Event") {
            let detail = "/v1, Kind=Event is disallowed from being an owner";
            errors.push(Error::invalid_shown(
                &path_of,
                shown("OwnerReference", owner),
                detail,
            ));
        }
        if owner["controller"] == true {
            let own = format!("{}/{}", text(&owner["kind"]), text(&owner["name"]));
            if first.is_empty() {
                first = own;
            } else if repeats < MAX_REPEATS {
                repeats += 1;
                let detail = format!(
                    "Only one reference can have Controller set to true. Found \"true\" in references for {first} and {own}"
                );
                errors.push(Error::invalid_shown(
                    path,
                    shown("OwnerReference", owners),
                    detail,
                ));
            }
        }
    }
    errors
}

/// Validates the names of finalizers.
#[must_use]
pub(crate) fn finalizers(finalizers: &Value, path: &Path<'_>) -> Vec<Error> {
    let mut errors = Vec::new();
    for finalizer in items(finalizers).iter().map(text) {
        if is_full(&errors) {
            break;
        }
        errors.extend(invalid_each(name::qualified(finalizer), path, finalizer));
    }
    let has = |name: &str| items(finalizers).iter().any(|it| it == name);
    if has(ORPHAN) && has(FOREGROUND) {
        let detail = format!("finalizer {ORPHAN} and {FOREGROUND} cannot be both set");
        errors.push(Error::invalid(path, finalizers.clone(), detail));
    }
    errors
}

/// Requires a domain in every finalizer that is not one of Kubernetes' own.
pub(super) fn standard_finalizers(meta: &Value, errors: &mut Vec<Error>) {
    let path = Path::new("metadata.finalizers");
    for (index, name) in items(&meta["finalizers"]).iter().map(text).enumerate() {
        errors.extend(standard_finalizer(name, &path.index(index)));
    }
}

pub(super) fn standard_finalizer(name: &str, path: &Path<'_>) -> Option<Error> {
    let is_known = matches!(name, "kubernetes" | ORPHAN | FOREGROUND);
    let detail = "name is neither a standard finalizer name nor is it fully qualified";
    (!is_known && !name.contains('/')).then(|| Error::invalid(path, name, detail))
}

fn managed(entries: &Value, path: &Path<'_>) -> Vec<Error> {
    let mut errors = Vec::new();
    for (at, entry) in items(entries).iter().enumerate() {
        let path = path.index(at);
        match text(&entry["operation"]) {
            "Apply" | "Update" => {}
            "" => errors.push(Error::required(
                &path.child("operation"),
                "must not be empty",
            )),
            other => {
                let at = path.child("operation");
                errors.push(Error::not_supported(&at, other, ["Apply", "Update"]));
            }
        }
        let kind = text(&entry["fieldsType"]);
        if !kind.is_empty() && kind != "FieldsV1" {
            let at = path.child("fieldsType");
            errors.push(Error::invalid(&at, kind, "must be `FieldsV1`"));
        }
        errors.extend(manager(text(&entry["manager"]), &path.child("manager")));
        if text(&entry["subresource"]).len() > 256 {
            errors.push(Error::too_long(&path.child("subresource"), 256));
        }
    }
    errors
}

/// Validates a `fieldManager`.
#[must_use]
pub(crate) fn manager(manager: &str, path: &Path<'_>) -> Vec<Error> {
    let mut errors = Vec::new();
    if manager.len() > 128 {
        errors.push(Error::too_long(path, 128));
    }
    if manager.len() > MAX_SHOWN_MANAGER {
        return errors;
    }
    for (at, c) in manager.char_indices() {
        if !crate::status::text::printable(c) {
            let detail = format!(
                "invalid character U+{:04X} (at position {at})",
                u32::from(c)
            );
            errors.push(Error::invalid(path, manager, detail));
        }
    }
    errors
}

/// A field that cannot change.
pub(crate) fn immutable(new: &Value, old: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    if new != old {
        errors.push(Error::invalid(path, new.clone(), "field is immutable"));
    }
}

/// A number that is not negative.
pub(crate) fn not_negative(number: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    if int(number) < 0 {
        let detail = "must be greater than or equal to 0";
        errors.push(Error::invalid(path, number.clone(), detail));
    }
}

/// Validates a `LabelSelector`.
#[must_use]
pub fn selector(of: &Value, path: &Path<'_>) -> Vec<Error> {
    selector_with(of, false, path)
}

/// Validates a `LabelSelector`, but tolerates invalid label values, which old objects may have.
#[must_use]
pub(crate) fn lenient_selector(of: &Value, path: &Path<'_>) -> Vec<Error> {
    selector_with(of, true, path)
}

fn selector_with(selector: &Value, any_value: bool, path: &Path<'_>) -> Vec<Error> {
    let mut errors = labels(&selector["matchLabels"], &path.child("matchLabels"));
    let at = path.child("matchExpressions");
    for (index, one) in items(&selector["matchExpressions"]).iter().enumerate() {
        let at = at.index(index);
        let values = items(&one["values"]);
        match text(&one["operator"]) {
            "In" | "NotIn" if values.is_empty() => {
                let detail = "must be specified when `operator` is 'In' or 'NotIn'";
                errors.push(Error::required(&at.child("values"), detail));
            }
            "Exists" | "DoesNotExist" if !values.is_empty() => {
                let detail = "may not be specified when `operator` is 'Exists' or 'DoesNotExist'";
                errors.push(Error::forbidden(&at.child("values"), detail));
            }
            "In" | "NotIn" | "Exists" | "DoesNotExist" => {}
            other => {
                let at = at.child("operator");
                errors.push(Error::invalid(&at, other, "not a valid selector operator"));
            }
        }
        let key = text(&one["key"]);
        errors.extend(invalid_each(name::qualified(key), &at.child("key"), key));
        if any_value {
            continue;
        }
        let at = at.child("values");
        for (index, value) in values.iter().map(text).enumerate() {
            errors.extend(invalid_each(
                name::label_value(value),
                &at.index(index),
                value,
            ));
        }
    }
    errors
}

/// Whether a selector contains an invalid label value.
#[must_use]
pub(crate) fn has_invalid_label_value(of: &Value) -> bool {
    let expressions = items(&of["matchExpressions"]).iter();
    let mut values = expressions.flat_map(|one| items(&one["values"]));
    values.any(|value| !name::label_value(text(value)).is_empty())
}

/// Turns each message about `value` into an `Invalid` error.
pub fn invalid_each(problems: Vec<String>, path: &Path<'_>, value: &str) -> Vec<Error> {
    let problems = problems.into_iter();
    problems
        .map(|detail| Error::invalid(path, value, detail))
        .collect()
}

#[cfg(test)]
mod tests;
