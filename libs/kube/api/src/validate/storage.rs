//! StorageClass and VolumeAttributesClass validation.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::meta::invalid_each;
use super::name;
use crate::status::field::{Error, Path};
use crate::unstructured::{items, map, text};

/// How many parameters a class has at most.
const PARAMETERS: usize = 512;
/// The maximum total size of the parameters, in bytes.
const SIZE: usize = 256 * 1024;

/// Validates a provisioner's name.
fn provisioner(object: &Value, field: &str, errors: &mut Vec<Error>) {
    let (provisioner, path) = (text(&object[field]), Path::new(field));
    if provisioner.is_empty() {
        errors.push(Error::required(&path, ""));
    } else {
        let lower = provisioner.to_lowercase();
        errors.extend(invalid_each(name::qualified(&lower), &path, &lower));
    }
}

/// Validates a `VolumeAttributesClass`.
pub(super) fn attributes(object: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    provisioner(object, "driverName", &mut errors);
    parameters(&object["parameters"], &mut errors);
    if map(&object["parameters"]).next().is_none() {
        let detail = "must contain at least one key/value pair";
        errors.push(Error::required(&Path::new("parameters"), detail));
    }
    errors
}

pub(super) fn attributes_update(new: &Value, old: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    for field in ["driverName", "parameters"] {
        if new[field] != old[field] {
            let detail = format!("updates to {field} are forbidden.");
            errors.push(Error::forbidden(&Path::new(field), detail));
        }
    }
    errors.extend(attributes(new));
    errors
}

pub(super) fn class(object: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    provisioner(object, "provisioner", &mut errors);
    parameters(&object["parameters"], &mut errors);
    let policies = ["Delete", "Retain"];
    let policy = text(&object["reclaimPolicy"]);
    if !policy.is_empty() && !policies.contains(&policy) {
        let path = Path::new("reclaimPolicy");
        errors.push(Error::not_supported(&path, policy, policies));
    }
    let modes = ["Immediate", "WaitForFirstConsumer"];
    let path = Path::new("volumeBindingMode");
    match object["volumeBindingMode"].as_str() {
        None => errors.push(Error::required(&path, "")),
        Some(mode) if !modes.contains(&mode) => {
            errors.push(Error::not_supported(&path, mode, modes));
        }
        Some(_) => {}
    }
    topologies(&object["allowedTopologies"], &mut errors);
    errors
}

/// Validates `allowedTopologies`, whose terms must be unique.
fn topologies(terms: &Value, errors: &mut Vec<Error>) {
    let path = Path::new("allowedTopologies");
    let mut known: Vec<BTreeMap<&str, BTreeSet<&str>>> = Vec::new();
    for (at, term) in items(terms).iter().enumerate() {
        let path = path.index(at);
        let path = path.child("matchLabelExpressions");
        let mut labels = BTreeMap::new();
        for (at, one) in items(&term["matchLabelExpressions"]).iter().enumerate() {
            let path = path.index(at);
            let (key, at) = (text(&one["key"]), path.child("values"));
            let mut values = BTreeSet::new();
            if items(&one["values"]).is_empty() {
                errors.push(Error::required(&at, ""));
            }
            for (index, value) in items(&one["values"]).iter().map(text).enumerate() {
                if !values.insert(value) {
                    errors.push(Error::duplicate(&at.index(index), value));
                }
            }
            let at = path.child("key");
            errors.extend(invalid_each(name::qualified(key), &at, key));
            if labels.insert(key, values).is_some() {
                errors.push(Error::duplicate(&at, key));
            }
        }
        // Kubernetes starts with a list of empty terms, so an empty term is a duplicate.
        let empty = if labels.is_empty() {
            items(terms).len()
        } else {
            0
        };
        let count = empty + known.iter().filter(|other| **other == labels).count();
        errors.extend((0..count).map(|_| Error::duplicate(&path, "")));
        known.push(labels);
    }
}

fn parameters(parameters: &Value, errors: &mut Vec<Error>) {
    let path = Path::new("parameters");
    if map(parameters).count() > PARAMETERS {
        errors.push(Error::too_long(&path, PARAMETERS));
        return;
    }
    let mut size = 0;
    for (key, value) in map(parameters) {
        if key.is_empty() {
            errors.push(Error::invalid(&path, "", "field can not be empty."));
        }
        size += key.len() + text(value).len();
    }
    if size > SIZE {
        errors.push(Error::too_long(&path, SIZE));
    }
}

pub(super) fn class_update(new: &Value, old: &Value) -> Vec<Error> {
    let mut errors = class(new);
    for field in [
        "provisioner",
        "parameters",
        "reclaimPolicy",
        "volumeBindingMode",
    ] {
        if new[field] != old[field] {
            let path = Path::new(field);
            errors.push(Error::invalid(&path, Value::Null, "field is immutable"));
        }
    }
    errors
}
