//! PodDisruptionBudget (PDB) validation.

#[cfg(test)]
mod tests;

use serde_json::Value;

use super::meta::{not_negative, selector};
use super::numbers::{count_or_percent, not_more_than_all};
use crate::status::field::{Error, Path};

const SPEC: Path<'static> = Path::new("spec");
const STATUS: Path<'static> = Path::new("status");

pub(super) fn check(object: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let spec = &object["spec"];
    let fields = ["minAvailable", "maxUnavailable"];
    if fields.iter().all(|field| !spec[*field].is_null()) {
        let detail = "minAvailable and maxUnavailable cannot be both set";
        errors.push(Error::invalid(&SPEC, spec.clone(), detail));
    }
    for field in fields {
        let path = SPEC.child(field);
        count_or_percent(&spec[field], &path, &mut errors);
        not_more_than_all(&spec[field], &path, &mut errors);
    }
    errors.extend(selector(&spec["selector"], &SPEC.child("selector")));
    let policies = ["AlwaysAllow", "IfHealthyBudget"];
    if let Some(policy) = spec["unhealthyPodEvictionPolicy"].as_str()
        && !policies.contains(&policy)
    {
        let path = SPEC.child("unhealthyPodEvictionPolicy");
        errors.push(Error::not_supported(&path, policy, policies));
    }
    errors
}

pub(super) fn status(object: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    for field in [
        "disruptionsAllowed",
        "currentHealthy",
        "desiredHealthy",
        "expectedPods",
    ] {
        let number = &object["status"][field];
        not_negative(number, &STATUS.child(field), &mut errors);
    }
    errors
}
