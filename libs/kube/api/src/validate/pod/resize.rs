//! Validation of in-place pod resize: changes to CPU and memory through the `resize` subresource.

use serde_json::{Map, Value};

use super::{SPEC, annotations, init, qos_class, validate_pod};
use crate::status::field::{Error, Path};
use crate::unstructured::{is_set, items, map, text};
use crate::validate::diff;

const LISTS: [&str; 2] = ["containers", "initContainers"];
const ONLY: &str = "only cpu and memory resources are mutable";

pub(in crate::validate) fn update(new: &Value, old: &Value) -> Vec<Error> {
    let refused = |detail| vec![Error::forbidden(&Path::new(""), detail)];
    if annotations::is_mirror(&old["metadata"]) {
        return refused("static pods cannot be resized");
    }
    if old["spec"]["os"]["name"] == "windows" {
        return refused("windows pods cannot be resized");
    }
    let mut errors = validate_pod(new, old);
    let (spec, before) = (&new["spec"], &old["spec"]);
    let class = match text(&old["status"]["qosClass"]) {
        "" => qos_class(before),
        known => known,
    };
    if class != qos_class(spec) {
        let detail = "Pod QOS Class may not change as a result of resizing";
        errors.push(Error::invalid(
            &SPEC,
            text(&new["status"]["qosClass"]),
            detail,
        ));
    }
    let mut running = items(&old["status"]["containerStatuses"]).iter();
    if running
        .find(|one| is_set(&one["state"]["running"]))
        .is_some_and(|one| !is_set(&one["resources"]))
    {
        let detail = "Pod running on node without support for resize";
        errors.push(Error::forbidden(&SPEC, detail));
    }
    let mut rest = spec.clone();
    of_pod(&mut rest, spec, before, &mut errors);
    let known = errors.len();
    same_containers(spec, before, &mut errors);
    if errors.len() > known {
        return errors;
    }
    for list in ["initContainers", "containers"] {
        let path = SPEC.child(list);
        for (at, (now, was)) in items(&spec[list])
            .iter()
            .zip(items(&before[list]))
            .enumerate()
        {
            let path = path.index(at);
            let at = path.child("resources");
            for (field, of) in [
                ("requests", "resource requests"),
                ("limits", "resource limits"),
            ] {
                if is_removed(&now["resources"][field], &was["resources"][field]) {
                    errors.push(Error::forbidden(
                        &at.child(field),
                        format!("{of} cannot be removed"),
                    ));
                }
            }
        }
    }
    for list in LISTS {
        let path = SPEC.child(list);
        let containers = rest[list].as_array_mut().into_iter().flatten();
        for (at, (container, was)) in containers.zip(items(&before[list])).enumerate() {
            let is_changed = !diff::same(container, was);
            for field in ["limits", "requests"] {
                restore(&mut container["resources"], &was["resources"], field);
            }
            let path = path.index(at);
            let is_first = list == LISTS[1];
            if !diff::same(container, was) {
                errors.push(if is_first {
                    let detail =
                        "only cpu and memory resources for init or sidecar containers are mutable";
                    Error::forbidden(&path, detail)
                } else {
                    Error::forbidden(&SPEC, ONLY)
                });
            }
            let restarts = items(&container["resizePolicy"]).iter();
            let restarts = restarts.filter(|policy| policy["restartPolicy"] == "RestartContainer");
            if is_first && is_changed && !init::is_sidecar(container) {
                let detail = "non-sidecar init containers with a resize policy of RestartContainer cannot be resized";
                errors.extend(restarts.map(|_| Error::forbidden(&path, detail)));
            }
        }
    }
    if !diff::same(&spec["volumes"], &before["volumes"]) {
        let detail = "volumes are immutable on resize when InPlacePodVerticalScalingMemoryBackedVolumes feature gate \
                      is disabled";
        errors.push(Error::forbidden(&SPEC.child("volumes"), detail));
    }
    if errors.is_empty() && !diff::same(&rest, before) {
        errors.push(Error::forbidden(&SPEC, ONLY));
    }
    errors
}

/// Validates a resize of pod-level resources. Restores the old CPU and memory in `rest`.
fn of_pod(rest: &mut Value, spec: &Value, before: &Value, errors: &mut Vec<Error>) {
    let (now, was) = (&spec["resources"], &before["resources"]);
    let has_any = |of: &Value| {
        ["requests", "limits"]
            .iter()
            .any(|field| map(&of[*field]).next().is_some())
    };
    if !has_any(now) && !has_any(was) {
        return;
    }
    let path = SPEC.child("resources");
    if is_set(was) && !is_set(now) {
        errors.push(Error::forbidden(
            &path,
            "pod-level resources cannot be removed",
        ));
        return;
    }
    for (field, of) in [
        ("requests", "resource requests"),
        ("limits", "resource limits"),
    ] {
        if is_set(was) && is_removed(&now[field], &was[field]) {
            errors.push(Error::forbidden(
                &path.child(field),
                format!("pod-level {of} cannot be removed"),
            ));
        }
    }
    for field in ["requests", "limits"] {
        restore(&mut rest["resources"], was, field);
    }
    if !is_set(was)
        && !has_any(&rest["resources"])
        && items(&rest["resources"]["claims"]).is_empty()
        && let Some(rest) = rest.as_object_mut()
    {
        rest.remove("resources");
    }
    if !diff::same(&rest["resources"], was) {
        let detail = "only cpu and memory resources are mutable at pod-level";
        errors.push(Error::forbidden(&SPEC, detail));
    }
}

/// Restores the old CPU and memory in a resource list.
fn restore(resources: &mut Value, before: &Value, field: &str) {
    let kept =
        map(&resources[field]).filter(|(name, _)| !matches!(name.as_str(), "cpu" | "memory"));
    let mut list: Map<String, Value> = kept
        .map(|(name, value)| (name.clone(), value.clone()))
        .collect();
    for name in ["cpu", "memory"] {
        if is_set(&before[field][name]) {
            list.insert(name.to_owned(), before[field][name].clone());
        }
    }
    if let Some(resources) = resources.as_object_mut() {
        if list.is_empty() {
            resources.remove(field);
        } else {
            resources.insert(field.to_owned(), Value::Object(list));
        }
    }
}

fn is_removed(now: &Value, before: &Value) -> bool {
    map(before).any(|(name, _)| !is_set(&now[name]))
}

fn same_containers(spec: &Value, before: &Value, errors: &mut Vec<Error>) {
    for list in LISTS {
        let (now, was, path) = (items(&spec[list]), items(&before[list]), SPEC.child(list));
        if now.len() != was.len() {
            let detail = format!("{list} may not be added or removed on resize");
            errors.push(Error::forbidden(&path, detail));
            continue;
        }
        for (at, (now, was)) in now.iter().zip(was).enumerate() {
            if now["name"] != was["name"] {
                let detail = format!("{list} may not be renamed or reordered on resize");
                errors.push(Error::forbidden(&path.index(at).child("name"), detail));
            }
        }
    }
}
