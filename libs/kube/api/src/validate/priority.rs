//! PriorityClass validation.

#[cfg(test)]
mod tests;

use serde_json::Value;

use super::meta::immutable;
use crate::status::field::{Error, Path};
use crate::unstructured::{int, text};

/// The prefix reserved for system classes.
const PREFIX: &str = "system-";
/// The highest user-defined priority.
const USER_PRIORITY_MAX: i64 = 1_000_000_000;
/// Kubernetes' own classes.
const KNOWN: [(&str, i64); 2] = [
    ("system-node-critical", 2 * USER_PRIORITY_MAX + 1000),
    ("system-cluster-critical", 2 * USER_PRIORITY_MAX),
];

pub(super) fn check(object: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let (name, value) = (text(&object["metadata"]["name"]), int(&object["value"]));
    if name.starts_with(PREFIX) {
        if let Err(reason) = is_known(name, value, object["globalDefault"] == true) {
            let detail = format!(
                "priority class names with '{PREFIX}' prefix are reserved for system use only. error: {reason}"
            );
            errors.push(Error::forbidden(&Path::new("metadata.name"), detail));
        }
    } else if value > USER_PRIORITY_MAX {
        let detail =
            format!("maximum allowed value of a user defined priority is {USER_PRIORITY_MAX}");
        errors.push(Error::forbidden(&Path::new("value"), detail));
    }
    let policies = ["Never", "PreemptLowerPriority"];
    if let Some(policy) = object["preemptionPolicy"].as_str() {
        let path = Path::new("preemptionPolicy");
        if policy.is_empty() {
            errors.push(Error::required(&path, ""));
        } else if !policies.contains(&policy) {
            errors.push(Error::not_supported(
                &path,
                policy,
                policies.into_iter().rev(),
            ));
        }
    }
    errors
}

fn is_known(name: &str, value: i64, is_default: bool) -> Result<(), String> {
    let Some((_, known)) = KNOWN.iter().find(|(known, _)| *known == name) else {
        return Err(format!("{name} is not a known system priority class"));
    };
    if value != *known {
        return Err(format!("value of {name} PriorityClass must be {known}"));
    }
    if is_default {
        return Err(format!(
            "globalDefault of {name} PriorityClass must be false"
        ));
    }
    Ok(())
}

pub(super) fn update(new: &Value, old: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    if int(&new["value"]) != int(&old["value"]) {
        let detail = "may not be changed in an update.";
        errors.push(Error::forbidden(&Path::new("value"), detail));
    }
    let path = Path::new("preemptionPolicy");
    immutable(
        &new["preemptionPolicy"],
        &old["preemptionPolicy"],
        &path,
        &mut errors,
    );
    errors
}
