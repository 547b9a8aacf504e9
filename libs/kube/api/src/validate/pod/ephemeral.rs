//! Validation of ephemeral containers.

use std::collections::HashSet;

use super::{Pod, container, probe};
use crate::status::field::{Error, Path};
use crate::unstructured::{is_set, items, map, text};

pub(super) fn all(pod: &Pod<'_>, path: &Path<'_>, errors: &mut Vec<Error>) {
    let others = ["containers", "initContainers"].map(|list| items(&pod.spec[list]));
    let others = others.into_iter().flatten();
    let others: HashSet<&str> = others.map(|other| text(&other["name"])).collect();
    let mut names = others.clone();
    for (at, container) in items(&pod.spec["ephemeralContainers"]).iter().enumerate() {
        let path = path.index(at);
        container::common(pod, container, &path, errors);
        container::trimmed(container, &path, errors);
        let name = text(&container["name"]);
        if !names.insert(name) {
            errors.push(Error::duplicate(&path.child("name"), name));
        }
        let target = text(&container["targetContainerName"]);
        if !target.is_empty() && !others.contains(target) {
            errors.push(Error::not_found(&path.child("targetContainerName"), target));
        }
        let detail = "cannot be set for an Ephemeral Container";
        let mut forbid = |path: &Path<'_>| errors.push(Error::forbidden(path, detail));
        // In the order of Kubernetes' struct.
        for field in [
            "ports",
            "resources",
            "resizePolicy",
            "restartPolicy",
            "restartPolicyRules",
        ] {
            let value = &container[field];
            let is_empty = field == "resources" && map(value).next().is_none();
            if is_set(value) && !is_empty {
                forbid(&path.child(field));
            }
        }
        for field in probe::ALL.into_iter().chain(["lifecycle"]) {
            if is_set(&container[field]) {
                forbid(&path.child(field));
            }
        }
        let mounts = path.child("volumeMounts");
        for (at, mount) in items(&container["volumeMounts"]).iter().enumerate() {
            for field in ["subPath", "subPathExpr"] {
                if !text(&mount[field]).is_empty() {
                    forbid(&mounts.index(at).child(field));
                }
            }
        }
    }
}
