//! Lease validation.

#[cfg(test)]
mod tests;

use serde_json::Value;

use super::meta::invalid_each;
use super::name;
use crate::status::field::{Error, Path};
use crate::unstructured::{int, text};

const SPEC: Path<'static> = Path::new("spec");

pub(super) fn check(object: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let spec = &object["spec"];
    let duration = &spec["leaseDurationSeconds"];
    if !duration.is_null() && int(duration) <= 0 {
        let path = SPEC.child("leaseDurationSeconds");
        errors.push(Error::invalid(
            &path,
            duration.clone(),
            "must be greater than 0",
        ));
    }
    let transitions = &spec["leaseTransitions"];
    if int(transitions) < 0 {
        let path = SPEC.child("leaseTransitions");
        let detail = "must be greater than or equal to 0";
        errors.push(Error::invalid(&path, transitions.clone(), detail));
    }
    let strategy = text(&spec["strategy"]);
    if !spec["strategy"].is_null() {
        // Kubernetes names the field twice.
        let path = SPEC.child("strategy.strategy");
        let known = "OldestEmulationVersion";
        if strategy.contains('/') {
            errors.extend(invalid_each(name::qualified(strategy), &path, strategy));
        } else if strategy != known {
            errors.push(Error::not_supported(&path, strategy, [known]));
        }
    }
    if !text(&spec["preferredHolder"]).is_empty() && strategy.is_empty() {
        let path = SPEC.child("preferredHolder");
        let detail = "may only be specified if `strategy` is defined";
        errors.push(Error::forbidden(&path, detail));
    }
    errors
}
