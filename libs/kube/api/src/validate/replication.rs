//! ReplicationController and PodTemplate validation.

use serde_json::Value;

use super::meta::not_negative;
use super::{pod, template};
use crate::selector::LabelSelector;
use crate::status::field::{Error, Path};
use crate::unstructured::{is_set, map};

const SPEC: Path<'static> = Path::new("spec");

/// Validates a `ReplicationController`; `old` is null on create.
pub(super) fn controller(object: &Value, old: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let spec = &object["spec"];
    not_negative(
        &spec["minReadySeconds"],
        &SPEC.child("minReadySeconds"),
        &mut errors,
    );
    let selector = &spec["selector"];
    if map(selector).next().is_none() {
        errors.push(Error::required(&SPEC.child("selector"), ""));
    }
    let at = SPEC.child("replicas");
    if is_set(&spec["replicas"]) {
        not_negative(&spec["replicas"], &at, &mut errors);
    } else {
        errors.push(Error::required(&at, ""));
    }
    let (pod_template, path) = (&spec["template"], SPEC.child("template"));
    if !is_set(pod_template) {
        errors.push(Error::required(&path, ""));
        return errors;
    }
    template::selected(
        pod_template,
        &LabelSelector::from_map(selector),
        &path,
        &mut errors,
    );
    let old = &old["spec"]["template"];
    template::long_running(
        pod_template,
        old,
        "ReplicationController",
        &path,
        &mut errors,
    );
    errors
}

/// Validates a `PodTemplate`; `old` is null on create.
pub(super) fn pod_template(object: &Value, old: &Value) -> Vec<Error> {
    pod::template(
        &object["template"],
        &old["template"],
        &Path::new("template"),
    )
}
