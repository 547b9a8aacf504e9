//! PersistentVolumeClaim (PVC) validation, including claim templates.

use serde_json::Value;

use super::amounts::{amount, positive, resource_quantity};
use super::meta::{annotations, immutable, invalid_each, labels, lenient_selector, selector};
use super::{amounts, diff, name};
use crate::status::field::{Error, Path};
use crate::unstructured::{is_set, items, map, text};

const SPEC: Path<'static> = Path::new("spec");
/// The access modes.
const ACCESS: [&str; 4] = [
    "ReadOnlyMany",
    "ReadWriteMany",
    "ReadWriteOnce",
    "ReadWriteOncePod",
];
/// The beta annotation for the storage class.
const CLASS: &str = "volume.beta.kubernetes.io/storage-class";

pub(super) fn create(object: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    check(&object["spec"], &Value::Null, &SPEC, &mut errors);
    errors
}

/// Validates the PVC template of an ephemeral volume: labels, annotations and spec.
pub(super) fn template(template: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (meta, at) = (&template["metadata"], path.child("metadata"));
    errors.extend(annotations(&meta["annotations"], &at.child("annotations")));
    errors.extend(labels(&meta["labels"], &at.child("labels")));
    let mut others: Vec<&str> = map(meta)
        .filter(|(_, value)| is_set(value))
        .map(|(key, _)| &**key)
        .collect();
    others.retain(|key| !matches!(*key, "annotations" | "labels"));
    // In the order of Kubernetes' struct.
    let order = [
        "name",
        "generateName",
        "namespace",
        "selfLink",
        "uid",
        "resourceVersion",
        "generation",
    ];
    others.sort_by_key(|key| order.iter().position(|it| it == key).unwrap_or(order.len()));
    errors.extend(others.iter().map(|key| {
        let key = if *key == "uid" { "uID" } else { key };
        Error::forbidden(&at.child(key), "cannot be set")
    }));
    check(&template["spec"], &Value::Null, &path.child("spec"), errors);
}

/// Validates access modes. `ReadWriteOncePod` excludes the others.
pub(super) fn access(modes: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let modes: Vec<&str> = items(modes).iter().map(text).collect();
    for mode in &modes {
        if !ACCESS.contains(mode) {
            errors.push(Error::not_supported(path, *mode, ACCESS));
        }
    }
    let only = "ReadWriteOncePod";
    if modes.contains(&only)
        && modes
            .iter()
            .any(|mode| *mode != only && ACCESS.contains(mode))
    {
        let detail = "may not use ReadWriteOncePod with other access modes";
        errors.push(Error::forbidden(path, detail));
    }
}

/// Validates `volumeMode`.
pub(super) fn mode(spec: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let known = ["Block", "Filesystem"];
    if is_set(&spec["volumeMode"]) && !known.contains(&text(&spec["volumeMode"])) {
        let at = path.child("volumeMode");
        errors.push(Error::not_supported(&at, text(&spec["volumeMode"]), known));
    }
}

/// The name of a class, if one is given.
pub(super) fn class(spec: &Value, field: &str, path: &Path<'_>, errors: &mut Vec<Error>) {
    let class = text(&spec[field]);
    if !class.is_empty() {
        errors.extend(invalid_each(
            name::subdomain(class),
            &path.child(field),
            class,
        ));
    }
}

/// Validates a PVC spec; `old` is null on create.
pub(super) fn check(spec: &Value, old: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let at = path.child("accessModes");
    if items(&spec["accessModes"]).is_empty() {
        errors.push(Error::required(&at, "at least 1 access mode is required"));
    }
    let had_invalid = !selector(&old["selector"], &Path::EMPTY).is_empty();
    let validate = if had_invalid {
        lenient_selector
    } else {
        selector
    };
    errors.extend(validate(&spec["selector"], &path.child("selector")));
    access(&spec["accessModes"], &at, errors);
    let (size, at) = (
        &spec["resources"]["requests"]["storage"],
        path.child("resources"),
    );
    let at = at.key("storage");
    if is_set(size) {
        errors.extend(positive(size, &at));
    } else {
        errors.push(Error::required(&at, ""));
    }
    class(spec, "storageClassName", path, errors);
    mode(spec, path, errors);
    sources(spec, old, path, errors);
    class(spec, "volumeAttributesClassName", path, errors);
}

/// Validates `dataSource` and `dataSourceRef`.
fn sources(spec: &Value, old: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (source, reference) = (&spec["dataSource"], &spec["dataSourceRef"]);
    for (field, of) in [("dataSource", source), ("dataSourceRef", reference)] {
        if !is_set(of) {
            continue;
        }
        let path = path.child(field);
        for field in ["name", "kind"] {
            if text(&of[field]).is_empty() {
                errors.push(Error::required(&path.child(field), ""));
            }
        }
        let (group, kind) = (text(&of["apiGroup"]), text(&of["kind"]));
        if group.is_empty() && kind != "PersistentVolumeClaim" {
            let detail = "must be 'PersistentVolumeClaim' when referencing the default apiGroup";
            errors.push(Error::invalid(&path, kind, detail));
        }
        let had_group = ["dataSource", "dataSourceRef"]
            .iter()
            .any(|field| is_set(&old[*field]["apiGroup"]));
        if !group.is_empty() && !had_group {
            errors.extend(invalid_each(
                name::subdomain(group),
                &path.child("apiGroup"),
                group,
            ));
        }
        let namespace = text(&of["namespace"]);
        if !namespace.is_empty() {
            errors.extend(invalid_each(
                name::label(namespace),
                &path.child("namespace"),
                namespace,
            ));
        }
    }
    if !is_set(source) || !is_set(reference) {
        return;
    }
    let is_same = ["apiGroup", "kind", "name"]
        .iter()
        .all(|field| source[*field] == reference[*field]);
    let detail = if !text(&reference["namespace"]).is_empty() {
        "may not be specified when dataSourceRef.namespace is specified"
    } else if is_same {
        return;
    } else {
        "must match dataSourceRef"
    };
    // Kubernetes passes the path as the value, which prints as `{}`.
    errors.push(Error::invalid_shown(path, "{}".to_owned(), detail));
}

/// Validates a PVC update. The spec is mostly immutable, but a bound PVC may be resized.
pub(super) fn update(new: &Value, old: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let (spec, before) = (&new["spec"], &old["spec"]);
    check(spec, before, &SPEC, &mut errors);
    let (mut now, mut then) = (spec.clone(), before.clone());
    if text(&then["volumeName"]).is_empty() {
        put(&mut then, "volumeName", &now["volumeName"]);
    }
    let annotation = |of: &Value| of["metadata"]["annotations"][CLASS].clone();
    let (class, was) = (&spec["storageClassName"], &before["storageClassName"]);
    let (known, given) = (annotation(old), annotation(new));
    if is_set(&known) && !is_set(was) && *class == known && (!is_set(&given) || given == known) {
        put(&mut now, "storageClassName", &Value::Null);
    } else {
        if text(&given) != text(&known) {
            let path = Path::new("metadata.annotations");
            errors.push(Error::invalid(
                &path.child(CLASS),
                text(&given),
                "field is immutable",
            ));
        }
        if is_set(class) && !is_set(was) && (!is_set(&known) || *class == known) {
            put(&mut now, "storageClassName", was);
        }
    }
    let size = |of: &Value| of["resources"]["requests"]["storage"].clone();
    if new["status"]["phase"] == "Bound" {
        if is_set(&now["resources"]["requests"]) {
            let size = Some(size(before)).filter(is_set);
            now["resources"]["requests"]["storage"] = size.unwrap_or_else(|| "0".into());
        }
        put(
            &mut now,
            "volumeAttributesClassName",
            &then["volumeAttributesClassName"],
        );
    }
    if !diff::same(&now, &then) {
        let detail = "spec is immutable after creation except resources.requests and volumeAttributesClassName for \
                      bound claims";
        let diff = diff::of("PersistentVolumeClaimSpec", &then, &now);
        errors.push(Error::forbidden(&SPEC, format!("{detail}\n{diff}")));
    }
    let (requested, known) = (amount(&size(spec)), amount(&size(before)));
    if requested < known && requested <= amount(&old["status"]["capacity"]["storage"]) {
        let at = SPEC.child("resources.requests.storage");
        errors.push(Error::forbidden(
            &at,
            "field can not be less than status.capacity",
        ));
    }
    let path = Path::new("volumeMode");
    immutable(
        &spec["volumeMode"],
        &before["volumeMode"],
        &path,
        &mut errors,
    );
    let (class, is_applied) = (
        &spec["volumeAttributesClassName"],
        &old["status"]["currentVolumeAttributesClassName"],
    );
    if *class != before["volumeAttributesClassName"] && is_set(is_applied) && text(class).is_empty()
    {
        let to = if is_set(class) { "empty string" } else { "nil" };
        let detail = format!(
            "update to {to} is forbidden when status.currentVolumeAttributesClassName is not nil"
        );
        errors.push(Error::forbidden(
            &SPEC.child("volumeAttributesClassName"),
            detail,
        ));
    }
    errors
}

/// Sets or removes a field.
fn put(object: &mut Value, field: &str, value: &Value) {
    if let Some(object) = object.as_object_mut() {
        match value {
            Value::Null => object.remove(field),
            value => object.insert(field.to_owned(), value.clone()),
        };
    }
}

/// Validates a PVC's status: capacity and resize progress.
pub(super) fn status(new: &Value) -> Vec<Error> {
    let mut errors = super::versioned(new);
    let status = &new["status"];
    if items(&new["spec"]["accessModes"]).is_empty() {
        errors.push(Error::required(&Path::new("Spec.accessModes"), ""));
    }
    let path = Path::new("status.capacity");
    for (resource, value) in map(&status["capacity"]) {
        errors.extend(basic(value, &path.key(resource)));
    }
    let known = [
        "ControllerResizeInProgress",
        "ControllerResizeInfeasible",
        "NodeResizeInProgress",
        "NodeResizeInfeasible",
        "NodeResizePending",
    ];
    let path = Path::new("status.allocatedResourceStatuses");
    for (resource, value) in map(&status["allocatedResourceStatuses"]) {
        errors.extend(of_volume(resource, &path));
        if !known.contains(&text(value)) {
            errors.push(Error::not_supported(&path, &**resource, known));
        }
    }
    let path = Path::new("status.allocatedResources");
    for (resource, value) in map(&status["allocatedResources"]) {
        let problem = of_volume(resource, &path);
        let at = path.key(resource);
        if !problem.is_empty() {
            errors.extend(problem);
        } else if let Some(problem) = basic(value, &at) {
            errors.push(problem);
        } else {
            resource_quantity("storage", value, &at, &mut errors);
        }
    }
    errors
}

/// Validates a PVC resource name: `storage`, or one with a driver's prefix.
fn of_volume(name: &str, path: &Path<'_>) -> Vec<Error> {
    let mut problems = invalid_each(name::qualified(name), path, name);
    if problems.is_empty() && amounts::is_native(name) && name != "storage" {
        problems.push(Error::not_supported(path, name, ["storage"]));
    }
    problems
}

/// An amount that is not negative, reported as a whole number.
pub(super) fn basic(value: &Value, path: &Path<'_>) -> Option<Error> {
    let number = amount(value).value();
    (number < 0).then(|| Error::invalid(path, number, "must be a valid resource quantity"))
}
