//! Validation of Downward API references in environment variables and volumes.

use serde_json::Value;

use super::volume::mode;
use crate::status::field::{Error, Path};
use crate::unstructured::{is_set, text};
use crate::validate::meta::invalid_each;
use crate::validate::volume::path::local;
use crate::validate::{amounts, name};

/// The field paths allowed in environment variables.
const IN_VARIABLES: [&str; 9] = [
    "metadata.name",
    "metadata.namespace",
    "metadata.uid",
    "spec.nodeName",
    "spec.serviceAccountName",
    "status.hostIP",
    "status.hostIPs",
    "status.podIP",
    "status.podIPs",
];
/// The field paths allowed in volumes.
const IN_FILES: [&str; 5] = [
    "metadata.annotations",
    "metadata.labels",
    "metadata.name",
    "metadata.namespace",
    "metadata.uid",
];
/// Field paths that are known, but allowed in neither.
const OTHERS: [&str; 3] = ["spec.restartPolicy", "spec.schedulerName", "status.phase"];
const AMOUNTS: [&str; 6] = [
    "limits.cpu",
    "limits.ephemeral-storage",
    "limits.memory",
    "requests.cpu",
    "requests.ephemeral-storage",
    "requests.memory",
];

/// Validates a Downward API file. Kubernetes omits its index from the path.
pub(super) fn file(item: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let at = path.child("path");
    if text(&item["path"]).is_empty() {
        errors.push(Error::required(&at, ""));
    }
    local(text(&item["path"]), &at, errors);
    let (of_field, of_amount) = (&item["fieldRef"], &item["resourceFieldRef"]);
    if is_set(of_field) {
        field(of_field, &IN_FILES, &path.child("fieldRef"), errors);
        if is_set(of_amount) {
            let detail = "fieldRef and resourceFieldRef can not be specified simultaneously";
            errors.push(Error::invalid(path, "resource", detail));
        }
    } else if is_set(of_amount) {
        let path = path.child("resourceFieldRef");
        if text(&of_amount["containerName"]).is_empty() {
            errors.push(Error::required(&path.child("containerName"), ""));
            divisor(of_amount, &path, errors);
        } else {
            amount(of_amount, &path, errors);
        }
    } else {
        let detail = "one of fieldRef and resourceFieldRef is required";
        errors.push(Error::required(path, detail));
    }
    mode(item, "mode", path, errors);
}

/// Validates an environment variable's `fieldRef`.
pub(super) fn variable(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    field(source, &IN_VARIABLES, path, errors);
}

fn field(source: &Value, known: &[&str], path: &Path<'_>, errors: &mut Vec<Error>) {
    for field in ["apiVersion", "fieldPath"] {
        if text(&source[field]).is_empty() {
            errors.push(Error::required(&path.child(field), ""));
            return;
        }
    }
    let (version, given) = (text(&source["apiVersion"]), text(&source["fieldPath"]));
    let at = path.child("fieldPath");
    let unknown = |reason: String| {
        Error::invalid(&at, given, format!("error converting fieldPath: {reason}"))
    };
    if version != "v1" {
        errors.push(unknown(format!("unsupported pod version: {version}")));
        return;
    }
    if let Some((of, key)) = subscript(given) {
        match of {
            "metadata.annotations" => errors.extend(invalid_each(
                name::qualified(&key.to_lowercase()),
                path,
                &key.to_lowercase(),
            )),
            "metadata.labels" => errors.extend(invalid_each(name::qualified(key), path, key)),
            _ => errors.push(unknown(format!(
                "field label does not support subscript: {given}"
            ))),
        }
        return;
    }
    let found = if given == "spec.host" {
        "spec.nodeName"
    } else {
        given
    };
    if ![&IN_VARIABLES[..], &IN_FILES[..], &OTHERS[..]]
        .concat()
        .contains(&found)
    {
        errors.push(unknown(format!("field label not supported: {given}")));
    } else if !known.contains(&found) {
        errors.push(Error::not_supported(&at, found, known.iter().copied()));
    }
}

/// `metadata.labels['a']`: the field and the key.
fn subscript(path: &str) -> Option<(&str, &str)> {
    let (field, key) = path.strip_suffix("']")?.split_once("['")?;
    (!field.is_empty()).then_some((field, key))
}

/// Validates a `resourceFieldRef`.
pub(super) fn amount(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (resource, at) = (text(&source["resource"]), path.child("resource"));
    if resource.is_empty() {
        errors.push(Error::required(&at, ""));
    } else if !AMOUNTS.contains(&resource) && !is_huge(resource) {
        errors.push(Error::not_supported(&at, resource, AMOUNTS));
    }
    divisor(source, path, errors);
}

fn is_huge(resource: &str) -> bool {
    let rest = resource
        .split_once('.')
        .filter(|(of, _)| matches!(*of, "limits" | "requests"));
    rest.is_some_and(|(_, rest)| amounts::is_huge(rest))
}

fn divisor(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    const SIZES: [&str; 13] = [
        "1", "1k", "1M", "1G", "1T", "1P", "1E", "1Ki", "1Mi", "1Gi", "1Ti", "1Pi", "1Ei",
    ];
    let (resource, divisor) = (text(&source["resource"]), text(&source["divisor"]));
    if amounts::amount(&source["divisor"]).is_zero() {
        return;
    }
    let sizes = |of: &str| {
        format!(
            "only divisor's values {} are supported with the {of} resource",
            SIZES.join(", ")
        )
    };
    let (known, detail): (&[&str], String) = match resource {
        "limits.cpu" | "requests.cpu" => {
            let detail = "only divisor's values 1m and 1 are supported with the cpu resource";
            (&["1m", "1"], detail.to_owned())
        }
        "limits.memory" | "requests.memory" => (&SIZES, sizes("memory")),
        "limits.ephemeral-storage" | "requests.ephemeral-storage" => {
            (&SIZES, sizes("local ephemeral storage"))
        }
        _ if is_huge(resource) => (&SIZES, sizes("hugepages")),
        _ => return,
    };
    if !known.contains(&divisor) {
        errors.push(Error::invalid(&path.child("divisor"), resource, detail));
    }
}
