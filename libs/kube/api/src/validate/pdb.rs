//! PodDisruptionBudget (PDB) validation.

#[cfg(test)]
mod tests;

use serde_json::Value;

use super::condition;
use super::field::collect;
use super::meta::{has_invalid_label_value, lenient_selector, not_negative, selector};
use super::numbers::{at_most_100_percent, count_or_percent};
use super::shown::shown;
use crate::status::field::{Error, Path};

const SPEC: Path<'static> = Path::new("spec");
const STATUS: Path<'static> = Path::new("status");

pub(super) fn check(object: &Value) -> Vec<Error> {
    update(object, &Value::Null)
}

pub(super) fn update(object: &Value, old: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let spec = &object["spec"];
    let fields = ["minAvailable", "maxUnavailable"];
    if fields.iter().all(|field| !spec[*field].is_null()) {
        let detail = "minAvailable and maxUnavailable cannot be both set";
        errors.push(Error::invalid_shown(
            &SPEC,
            shown("PodDisruptionBudgetSpec", spec),
            detail,
        ));
    }
    for field in fields {
        let path = SPEC.child(field);
        count_or_percent(&spec[field], &path, &mut errors);
        at_most_100_percent(&spec[field], &path, &mut errors);
    }
    let selector = if has_invalid_label_value(&old["spec"]["selector"]) {
        lenient_selector
    } else {
        selector
    };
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
    let mut errors = collect(object, &Value::Null, |budget| {
        condition::list(&budget.get("status.conditions"))
    });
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
