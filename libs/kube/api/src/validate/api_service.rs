//! APIService validation.

#[cfg(test)]
mod tests;

use serde_json::Value;

use super::name;
use crate::status::field::{Error, Path};
use crate::unstructured::{int, is_set, is_true, items, text};

const SPEC: Path<'static> = Path::new("spec");

pub(super) fn check(object: &Value) -> Vec<Error> {
    let spec = &object["spec"];
    let (group, version) = (text(&spec["group"]), text(&spec["version"]));
    let mut errors = Vec::new();
    let required = format!("{version}.{group}");
    for field in ["generateName", "name"] {
        let named = text(&object["metadata"][field]);
        if !named.is_empty() && named != required && name::path_segment(named, false).is_empty() {
            let detail = format!("must be `spec.version+\".\"+spec.group`: {required:?}");
            errors.push(Error::invalid(
                &Path::new("metadata").child(field),
                named,
                detail,
            ));
        }
    }
    if group.is_empty() && version != "v1" {
        let detail = "only v1 may have an empty group and it better be legacy kube";
        errors.push(Error::required(&SPEC.child("group"), detail));
    }
    let mut reject = |field: &str, value: Value, details: Vec<String>| {
        let path = SPEC.child(field);
        let reported = details.into_iter();
        errors.extend(reported.map(|detail| Error::invalid(&path, value.clone(), detail)));
    };
    if !group.is_empty() {
        reject("group", group.into(), name::subdomain(group));
    }
    reject("version", version.into(), name::label_1035(version));
    for (field, max) in [("groupPriorityMinimum", 20_000), ("versionPriority", 1000)] {
        let priority = int(&spec[field]);
        if !(1..=max).contains(&priority) {
            let detail = format!("must be positive and less than {max}");
            reject(field, priority.into(), vec![detail]);
        }
    }
    let (service, authorities) = (&spec["service"], text(&spec["caBundle"]));
    let is_unchecked = is_true(&spec["insecureSkipTLSVerify"]);
    if !is_set(service) {
        if !authorities.is_empty() {
            let detail = "local APIServices may not have a caBundle".to_owned();
            let shown = format!("{} bytes", length(authorities));
            reject("caBundle", shown.into(), vec![detail]);
        }
        if is_unchecked {
            let detail = "local APIServices may not have insecureSkipTLSVerify".to_owned();
            reject("insecureSkipTLSVerify", true.into(), vec![detail]);
        }
        return errors;
    }
    let path = SPEC.child("service");
    for field in ["namespace", "name"] {
        if text(&service[field]).is_empty() {
            errors.push(Error::required(&path.child(field), ""));
        }
    }
    let port = int(&service["port"]);
    let details = name::port(port);
    if !details.is_empty() {
        let detail = format!("port is not valid: {}", details.join(", "));
        errors.push(Error::invalid(&path.child("port"), port, detail));
    }
    if is_unchecked && !authorities.is_empty() {
        let path = SPEC.child("insecureSkipTLSVerify");
        let detail = "may not be true if caBundle is present";
        errors.push(Error::invalid(&path, true, detail));
    }
    errors
}

/// The decoded length of a base64 string.
fn length(base64: &str) -> usize {
    base64.trim_end_matches('=').len() * 3 / 4
}

pub(super) fn status(object: &Value) -> Vec<Error> {
    let path = Path::new("status.conditions");
    let mut errors = Vec::new();
    for (at, condition) in items(&object["status"]["conditions"]).iter().enumerate() {
        let status = text(&condition["status"]);
        if !matches!(status, "True" | "False" | "Unknown") {
            let (at, known) = (path.index(at), ["True", "False", "Unknown"]);
            errors.push(Error::not_supported(&at.child("status"), status, known));
        }
    }
    errors
}
