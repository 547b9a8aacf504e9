//! Validation of init containers and sidecar containers (`restartPolicy: Always`).

use std::collections::HashSet;

use serde_json::Value;

use super::{Pod, before, container, ports, probe, restart};
use crate::status::field::{Error, Path};
use crate::unstructured::{is_set, items, text};
use crate::validate::bound::is_full;

/// Whether an init container has `restartPolicy: Always`.
pub(super) fn is_sidecar(container: &Value) -> bool {
    container["restartPolicy"] == "Always"
}

pub(super) fn all(pod: &Pod<'_>, path: &Path<'_>, errors: &mut Vec<Error>) {
    let others = items(&pod.spec["containers"]).iter();
    let mut names: HashSet<&str> = others.map(|other| text(&other["name"])).collect();
    let list = path;
    for (at, container) in items(&pod.spec["initContainers"]).iter().enumerate() {
        if is_full(errors) {
            break;
        }
        let path = list.index(at);
        container::common(pod, container, &path, errors);
        restart::of_init(container, &path, errors);
        let name = text(&container["name"]);
        if names.contains(name) {
            errors.push(Error::duplicate(&path.child("name"), name));
        } else if !name.is_empty() {
            names.insert(name);
        }
        // Init containers run one at a time, so each is checked alone. Kubernetes reports each at index 0.
        ports::unique_host_ports(std::slice::from_ref(container), list, errors);
        if is_sidecar(container) {
            container::hooks_and_probes(pod, container, &path, errors);
        } else {
            for field in ["lifecycle"].into_iter().chain(probe::ALL) {
                if is_set(&container[field]) {
                    let detail = "may not be set for init containers without restartPolicy=Always";
                    errors.push(Error::forbidden(&path.child(field), detail));
                }
            }
            resizing(pod, container, &path.child("resizePolicy"), errors);
        }
    }
}

fn restarts(policy: &Value) -> bool {
    policy["restartPolicy"] == "RestartContainer"
}

fn resizing(pod: &Pod<'_>, container: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let had = || {
        before::any(&pod.old["initContainers"], |old| {
            !is_sidecar(old) && before::any(&old["resizePolicy"], restarts)
        })
    };
    for (at, policy) in items(&container["resizePolicy"]).iter().enumerate() {
        if restarts(policy) && !had() {
            let detail = "must not be set to 'RestartContainer' for non-sidecar initContainers";
            let path = path.index(at);
            errors.push(Error::invalid(
                &path.child("restartPolicy"),
                "RestartContainer",
                detail,
            ));
        }
    }
}
