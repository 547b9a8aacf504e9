//! Validation of `volumeMounts` and `volumeDevices`.

use std::collections::{HashMap, HashSet};

use serde_json::Value;

use super::{Pod, is_privileged};
use crate::status::field::{Error, Path};
use crate::unstructured::{is_set, is_true, items, text};
use crate::validate::volume::path::{descending, no_backsteps};

pub(super) fn all(pod: &Pod<'_>, container: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let list = path.child("volumeMounts");
    let (device_names, device_paths) = taken(&container["volumeDevices"], "devicePath");
    let mut points = HashSet::new();
    for (at, mount) in items(&container["volumeMounts"]).iter().enumerate() {
        let path = list.index(at);
        let (name, point) = (text(&mount["name"]), text(&mount["mountPath"]));
        let at = path.child("name");
        if name.is_empty() {
            errors.push(Error::required(&at, ""));
        }
        if !pod.volumes.contains_key(name) {
            errors.push(Error::not_found(&at, name));
        }
        let point_at = path.child("mountPath");
        if point.is_empty() {
            errors.push(Error::required(&point_at, ""));
        }
        if !points.insert(point) {
            errors.push(Error::invalid(&point_at, point, "must be unique"));
        }
        if device_names.contains(name) {
            let detail = "must not already exist in volumeDevices";
            errors.push(Error::invalid(&at, name, detail));
        }
        if device_paths.contains(point) {
            let detail = "must not already exist as a path in volumeDevices";
            errors.push(Error::invalid(&point_at, point, detail));
        }
        // Kubernetes leaves the index out of the paths of the rest.
        let (sub, expression) = (text(&mount["subPath"]), text(&mount["subPathExpr"]));
        descending(sub, &list.child("subPath"), errors);
        if !sub.is_empty() && !expression.is_empty() {
            let detail = "subPathExpr and subPath are mutually exclusive";
            errors.push(Error::invalid(
                &path.child("subPathExpr"),
                expression,
                detail,
            ));
        }
        descending(expression, &list.child("subPathExpr"), errors);
        propagation(mount, container, &list.child("mountPropagation"), errors);
        read_only(mount, &list.child("recursiveReadOnly"), errors);
    }
}

/// The names and the paths of a list; of items with the same name the last one counts.
fn taken<'a>(list: &'a Value, field: &str) -> (HashSet<&'a str>, HashSet<&'a str>) {
    let pairs = items(list)
        .iter()
        .map(|item| (text(&item["name"]), text(&item[field])));
    pairs.collect::<HashMap<_, _>>().into_iter().unzip()
}

fn propagation(mount: &Value, container: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let Some(found) = mount["mountPropagation"].as_str() else {
        return;
    };
    let known = ["Bidirectional", "HostToContainer", "None"];
    if !known.contains(&found) {
        errors.push(Error::not_supported(path, found, known));
    }
    if found == "Bidirectional" && !is_privileged(container) {
        let detail = "Bidirectional mount propagation is available only to privileged containers";
        errors.push(Error::forbidden(path, detail));
    }
}

fn read_only(mount: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    match mount["recursiveReadOnly"].as_str() {
        None | Some("Disabled") => {}
        Some("Enabled" | "IfPossible") => {
            if !is_true(&mount["readOnly"]) {
                let detail = "may only be specified when readOnly is true";
                errors.push(Error::forbidden(path, detail));
            }
            let propagation = &mount["mountPropagation"];
            if is_set(propagation) && propagation != "None" {
                let detail = "may only be specified when mountPropagation is None or not specified";
                errors.push(Error::forbidden(path, detail));
            }
        }
        Some(other) => {
            let known = ["Disabled", "Enabled", "IfPossible"];
            errors.push(Error::not_supported(path, other, known));
        }
    }
}

pub(super) fn devices(pod: &Pod<'_>, container: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    if items(&container["volumeDevices"]).is_empty() {
        return;
    }
    let list = path.child("volumeDevices");
    let (mount_names, mount_paths) = taken(&container["volumeMounts"], "mountPath");
    let (mut names, mut paths) = (HashSet::new(), HashSet::new());
    for (at, device) in items(&container["volumeDevices"]).iter().enumerate() {
        let path = list.index(at);
        let (name, target) = (text(&device["name"]), text(&device["devicePath"]));
        let (at, target_at) = (path.child("name"), path.child("devicePath"));
        if name.is_empty() {
            errors.push(Error::required(&at, ""));
        }
        if names.contains(name) {
            errors.push(Error::invalid(&at, name, "must be unique"));
        }
        match pod.volumes.get(name) {
            None => errors.push(Error::not_found(&at, name)),
            Some(volume)
                if !is_set(&volume["persistentVolumeClaim"]) && !is_set(&volume["ephemeral"]) =>
            {
                let detail = "can only use volume source type of PersistentVolumeClaim or Ephemeral for block mode";
                errors.push(Error::invalid(&at, name, detail));
            }
            Some(_) => {}
        }
        if target.is_empty() {
            errors.push(Error::required(&target_at, ""));
        }
        if paths.contains(target) {
            errors.push(Error::invalid(&target_at, target, "must be unique"));
        }
        let mut problems = Vec::new();
        no_backsteps(target, &target_at, &mut problems);
        if problems.is_empty() {
            paths.insert(target);
        } else {
            let detail = "can not contain backsteps ('..')";
            errors.push(Error::invalid(&target_at, target, detail));
        }
        if mount_names.contains(name) {
            let detail = "must not already exist in volumeMounts";
            errors.push(Error::invalid(&at, name, detail));
        }
        if mount_paths.contains(target) {
            let detail = "must not already exist as a path in volumeMounts";
            errors.push(Error::invalid(&target_at, target, detail));
        }
        if !name.is_empty() {
            names.insert(name);
        }
    }
}
