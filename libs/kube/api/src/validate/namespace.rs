//! Namespace validation.

use serde_json::Value;

use super::meta::{invalid_each, standard_finalizer};
use super::name;
use crate::status::field::{Error, Path};
use crate::unstructured::{items, text};

const FINALIZERS: Path<'static> = Path::new("spec.finalizers");

pub(super) fn check(object: &Value) -> Vec<Error> {
    finalizers(object)
        .flat_map(|name| finalizer(name, &FINALIZERS))
        .collect()
}

/// Validates an update through the `finalize` subresource, whose errors have an index.
pub(super) fn finalize(object: &Value) -> Vec<Error> {
    let all = finalizers(object).enumerate();
    all.flat_map(|(index, name)| finalizer(name, &FINALIZERS.index(index)))
        .collect()
}

/// Checks that the phase agrees with `deletionTimestamp`.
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

fn finalizers(object: &Value) -> impl Iterator<Item = &str> {
    items(&object["spec"]["finalizers"]).iter().map(text)
}

fn finalizer(name: &str, path: &Path<'_>) -> Vec<Error> {
    let mut errors = invalid_each(name::qualified(name), path, name);
    errors.extend(standard_finalizer(name, path));
    errors
}
