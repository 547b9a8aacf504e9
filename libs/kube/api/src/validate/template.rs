//! Validation of the pod templates of workloads.

use serde_json::Value;

use super::pod;
use crate::selector::LabelSelector;
use crate::status::field::{Error, Path};
use crate::unstructured::text;

/// Checks that the selector matches the template's labels.
pub(super) fn selected(
    template: &Value,
    selector: &LabelSelector,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    let own = &template["metadata"]["labels"];
    if !selector.matches(|key| own[key].as_str()) {
        let detail = "`selector` does not match template `labels`";
        let at = path.child("metadata.labels");
        errors.push(Error::invalid(&at, own.clone(), detail));
    }
}

/// Validates the pod template of a long-running workload; `old` is null on create.
pub(super) fn long_running(
    template: &Value,
    old: &Value,
    owner: &str,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    errors.extend(pod::template(template, old, path));
    always(template, owner, path, errors);
}

/// Requires `restartPolicy: Always`.
pub(super) fn always(template: &Value, owner: &str, path: &Path<'_>, errors: &mut Vec<Error>) {
    let path = path.child("spec");
    let policy = text(&template["spec"]["restartPolicy"]);
    if policy != "Always" {
        let at = path.child("restartPolicy");
        errors.push(Error::not_supported(&at, policy, ["Always"]));
    }
    if !template["spec"]["activeDeadlineSeconds"].is_null() {
        let detail = format!("activeDeadlineSeconds in {owner} is not Supported");
        errors.push(Error::forbidden(
            &path.child("activeDeadlineSeconds"),
            detail,
        ));
    }
}
