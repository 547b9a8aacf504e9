//! Container validation: the rules common to all container types, and those of regular containers.

use std::collections::HashSet;

use serde_json::Value;

use super::spec::one_of;
use super::{Pod, env, handler, mount, ports, probe, resources, restart, security};
use crate::status::field::{Error, Path};
use crate::unstructured::{is_set, items, text};
use crate::validate::bound::is_full;
use crate::validate::meta::invalid_each;
use crate::validate::name;

pub(super) fn all(pod: &Pod<'_>, path: &Path<'_>, errors: &mut Vec<Error>) {
    let containers = items(&pod.spec["containers"]);
    if containers.is_empty() {
        errors.push(Error::required(path, ""));
        return;
    }
    let mut names = HashSet::new();
    for (at, container) in containers.iter().enumerate() {
        if is_full(errors) {
            break;
        }
        let path = path.index(at);
        common(pod, container, &path, errors);
        let name = text(&container["name"]);
        if !names.insert(name) {
            errors.push(Error::duplicate(&path.child("name"), name));
        }
        hooks_and_probes(pod, container, &path, errors);
        restart::check(container, &path, errors);
    }
    ports::unique_host_ports(containers, path, errors);
}

/// Validates the lifecycle hooks and probes of a regular or sidecar container.
pub(super) fn hooks_and_probes(
    pod: &Pod<'_>,
    container: &Value,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    let lifecycle = &container["lifecycle"];
    if is_set(lifecycle) {
        handler::lifecycle(lifecycle, pod.grace(), &path.child("lifecycle"), errors);
    }
    probe::all(container, pod.grace(), path, errors);
}

pub(super) fn common(pod: &Pod<'_>, container: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (name, at) = (text(&container["name"]), path.child("name"));
    if name.is_empty() {
        errors.push(Error::required(&at, ""));
    } else {
        errors.extend(invalid_each(name::label(name), &at, name));
    }
    if text(&container["image"]).is_empty() {
        errors.push(Error::required(&path.child("image"), ""));
    }
    let (policy, at) = (
        &container["terminationMessagePolicy"],
        path.child("terminationMessagePolicy"),
    );
    one_of(policy, &["File", "FallbackToLogsOnError"], &at, errors);
    ports::check(&container["ports"], &path.child("ports"), errors);
    env::check(container, path, errors);
    mount::all(pod, container, path, errors);
    mount::devices(pod, container, path, errors);
    let (policy, at) = (&container["imagePullPolicy"], path.child("imagePullPolicy"));
    one_of(policy, &["Always", "IfNotPresent", "Never"], &at, errors);
    resources::of_container(
        pod,
        &container["resources"],
        &path.child("resources"),
        errors,
    );
    resources::resizing(
        pod,
        &container["resizePolicy"],
        &path.child("resizePolicy"),
        errors,
    );
    security::of_container(pod, container, &path.child("securityContext"), errors);
}

/// Rejects whitespace around an image, which only templates may have.
pub(super) fn trimmed(container: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let image = text(&container["image"]);
    if image.trim() != image {
        let detail = "must not have leading or trailing whitespace";
        errors.push(Error::invalid(&path.child("image"), image, detail));
    }
}
