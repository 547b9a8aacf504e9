//! Namespace validation.

use serde_json::Value;

use super::meta::{invalid_each, standard_finalizer};
use super::name;
use super::tree::{items, text};
use crate::status::field::{Error, Path};

pub(super) fn check(object: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let path = Path::new("spec.finalizers");
    for name in items(&object["spec"]["finalizers"]).iter().map(text) {
        let wrong = invalid_each(name::qualified(name), &path, name);
        if wrong.is_empty() {
            errors.extend(standard_finalizer(name, &path));
        }
        errors.extend(wrong);
    }
    errors
}

/// The phase says whether it is being deleted.
pub(super) fn status(object: &Value) -> Vec<Error> {
    let phase = text(&object["status"]["phase"]);
    let path = Path::new("status.Phase");
    let detail = match (object["metadata"]["deletionTimestamp"].is_null(), phase) {
        (true, "Active") | (false, "Terminating") => return Vec::new(),
        (true, _) => "may only be 'Active' if `deletionTimestamp` is empty",
        (false, _) => "may only be 'Terminating' if `deletionTimestamp` is not empty",
    };
    vec![Error::invalid(&path, phase, detail)]
}
