//! Validation of the CSI kinds: CSIDriver, CSINode, VolumeAttachment and CSIStorageCapacity.

use std::collections::HashSet;

use serde_json::Value;

use super::amounts::amount;
use super::meta::{
    has_invalid_label_value, immutable, invalid_each, lenient_selector, not_negative, selector,
};
use super::shown::shown;
use super::volume::driver::csi_name;
use super::{name, persistent_volume};
use crate::status::field::{Error, Path};
use crate::unstructured::{int, is_set, items, map, text};

const SPEC: Path<'static> = Path::new("spec");
/// The maximum sizes of an error message and of attachment metadata, in bytes.
const BYTES_MAX: (usize, usize) = (1024, 256 * 1024);

/// Validates a `CSIDriver`; `old` is null on create.
pub(super) fn driver(object: &Value, old: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let spec = &object["spec"];
    for (field, reported) in [
        ("attachRequired", "attachedRequired"),
        ("podInfoOnMount", "podInfoOnMount"),
        ("storageCapacity", "storageCapacity"),
    ] {
        if !is_set(&spec[field]) {
            errors.push(Error::required(&SPEC.child(reported), ""));
        }
    }
    let (policy, known) = (
        &spec["fsGroupPolicy"],
        ["File", "None", "ReadWriteOnceWithFSType"],
    );
    if is_set(policy) && !known.contains(&text(policy)) {
        errors.push(Error::not_supported(
            &SPEC.child("fsGroupPolicy"),
            text(policy),
            known,
        ));
    }
    tokens(
        &spec["tokenRequests"],
        &SPEC.child("tokenRequests"),
        &mut errors,
    );
    for mode in items(&spec["volumeLifecycleModes"]).iter().map(text) {
        let known = ["Persistent", "Ephemeral"];
        if !known.contains(&mode) {
            errors.push(Error::not_supported(
                &SPEC.child("volumeLifecycleModes"),
                mode,
                known,
            ));
        }
    }
    if !is_set(&spec["seLinuxMount"]) {
        errors.push(Error::required(&SPEC.child("seLinuxMount"), ""));
    }
    let period = &spec["nodeAllocatableUpdatePeriodSeconds"];
    if is_set(period) && int(period) < 10 {
        let at = SPEC.child("nodeAllocatableUpdatePeriodSeconds");
        let detail = "must be greater than or equal to 10 seconds";
        errors.push(Error::invalid(&at, int(period), detail));
    }
    let in_secrets = &spec["serviceAccountTokenInSecrets"];
    if is_set(in_secrets) && items(&spec["tokenRequests"]).is_empty() {
        let at = SPEC.child("serviceAccountTokenInSecrets");
        let detail = "serviceAccountTokenInSecrets is set but no tokenRequests are specified";
        errors.push(Error::invalid(&at, in_secrets.clone(), detail));
    }
    if is_set(old) {
        for (field, reported) in [
            ("attachRequired", "attachedRequired"),
            ("volumeLifecycleModes", "volumeLifecycleModes"),
        ] {
            immutable(
                &spec[field],
                &old["spec"][field],
                &SPEC.child(reported),
                &mut errors,
            );
        }
    }
    errors
}

/// Validates `tokenRequests`: at most one per audience.
fn tokens(requests: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let mut audiences = HashSet::new();
    for (at, request) in items(requests).iter().enumerate() {
        let path = path.index(at);
        let audience = text(&request["audience"]);
        if !audiences.insert(audience) {
            errors.push(Error::duplicate(&path.child("audience"), audience));
            continue;
        }
        let detail = match request["expirationSeconds"].as_i64() {
            Some(seconds) if seconds < 600 => "may not specify a duration less than 10 minutes",
            Some(seconds) if seconds > 1 << 32 => {
                "may not specify a duration larger than 2^32 seconds"
            }
            _ => continue,
        };
        let seconds = int(&request["expirationSeconds"]);
        errors.push(Error::invalid(
            &path.child("expirationSeconds"),
            seconds,
            detail,
        ));
    }
}

/// Validates a `CSINode`; `old` is null on create.
pub(super) fn node(object: &Value, old: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let path = SPEC.child("drivers");
    let drivers = items(&object["spec"]["drivers"]);
    for (at, driver) in drivers.iter().enumerate() {
        let path = path.index(at);
        let name = text(&driver["name"]);
        csi_name(name, &path.child("name"), &mut errors);
        let (id, at_id) = (text(&driver["nodeID"]), path.child("nodeID"));
        match id.len() {
            0 => errors.push(Error::required(&at_id, "")),
            1..=256 => {}
            _ => errors.push(Error::invalid(&at_id, id, "must be 256 characters or less")),
        }
        not_negative(
            &driver["allocatable"]["count"],
            &path.child("allocatable.count"),
            &mut errors,
        );
        if drivers[..at]
            .iter()
            .any(|other| text(&other["name"]) == name)
        {
            errors.push(Error::duplicate(&path.child("name"), name));
        }
        let keys: Vec<&str> = items(&driver["topologyKeys"]).iter().map(text).collect();
        for (at, key) in keys.iter().enumerate() {
            if key.is_empty() {
                errors.push(Error::required(&path, ""));
            }
            if keys[..at].contains(key) {
                errors.push(Error::duplicate(&path, *key));
            }
            errors.extend(invalid_each(name::qualified(key), &path, key));
        }
    }
    // Only `allocatable` is mutable.
    let rest = |driver: &Value| {
        let mut driver = driver.clone();
        driver
            .as_object_mut()
            .map(|driver| driver.remove("allocatable"));
        driver
    };
    for was in items(&old["spec"]["drivers"]) {
        for now in drivers.iter().filter(|now| now["name"] == was["name"]) {
            if rest(now) != rest(was) {
                let shown = shown("CSINodeDriver", &rest(now));
                errors.push(Error::invalid_shown(&path, shown, "field is immutable"));
            }
        }
    }
    errors
}

/// Validates a `VolumeAttachment`; `old` is null on create.
pub(super) fn attachment(object: &Value, old: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let spec = &object["spec"];
    let (attacher, at) = (&spec["attacher"], SPEC.child("attacher"));
    csi_name(text(attacher), &at, &mut errors);
    if !is_set(old) {
        // Kubernetes has a different message on create.
        for error in &mut errors {
            error.detail = error.detail.replace("a lowercase RFC", "an RFC");
            error.detail = error.detail.replace("of lower case", "of");
            error.detail = error.detail.replace("'example.com'", "'Example.com'");
            error.detail = error.detail.replace("63 bytes", "63 characters");
        }
    }
    let (volume, inline, path) = (
        spec["source"]["persistentVolumeName"].as_str(),
        &spec["source"]["inlineVolumeSpec"],
        SPEC.child("source"),
    );
    let detail = "must specify exactly one of inlineVolumeSpec and persistentVolumeName";
    match (volume, is_set(inline)) {
        (None, false) => errors.push(Error::required(&path, detail)),
        (Some(_), true) => errors.push(Error::forbidden(&path, detail)),
        (Some(""), false) => {
            let detail = "must specify non empty persistentVolumeName";
            errors.push(Error::required(&path.child("persistentVolumeName"), detail));
        }
        (Some(_), false) => {}
        (None, true) => {
            persistent_volume::inline(inline, &path.child("inlineVolumeSpec"), &mut errors)
        }
    }
    let node = text(&spec["nodeName"]);
    errors.extend(invalid_each(
        name::subdomain(node),
        &SPEC.child("nodeName"),
        node,
    ));
    errors.extend(attachment_status(object));
    if let Some(volume) = volume {
        let at = SPEC.child("source.persistentVolumeName");
        errors.extend(invalid_each(name::subdomain(volume), &at, volume));
    }
    if is_set(old) && *spec != old["spec"] {
        errors.push(Error::invalid(&SPEC, Value::Null, "field is immutable"));
    }
    errors
}

pub(super) fn attachment_status(object: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let (status, path) = (&object["status"], Path::new("status"));
    let size: usize = map(&status["attachmentMetadata"])
        .map(|(key, value)| key.len() + text(value).len())
        .sum();
    if size > BYTES_MAX.1 {
        errors.push(Error::too_long(
            &path.child("attachmentMetadata"),
            BYTES_MAX.1,
        ));
    }
    for field in ["attachError", "detachError"] {
        let (error, path) = (&status[field], path.child(field));
        if text(&error["message"]).len() > BYTES_MAX.0 {
            errors.push(Error::too_long(&path.child("message"), BYTES_MAX.0));
        }
        let code = int(&error["errorCode"]);
        if code < 0 {
            let detail = name::range(0, i64::from(i32::MAX));
            errors.push(Error::invalid(&path.child("errorCode"), code, detail));
        }
    }
    errors
}

/// Validates a `CSIStorageCapacity`; `old` is null on create. Only the capacity may change.
pub(super) fn capacity(object: &Value, old: &Value) -> Vec<Error> {
    let (topology, path) = (&object["nodeTopology"], Path::new("nodeTopology"));
    let had_invalid = has_invalid_label_value(&old["nodeTopology"]);
    let validate = if had_invalid {
        lenient_selector
    } else {
        selector
    };
    let mut errors = validate(topology, &path);
    let (class, class_path) = (
        text(&object["storageClassName"]),
        Path::new("storageClassName"),
    );
    errors.extend(invalid_each(name::subdomain(class), &class_path, class));
    if amount(&object["capacity"]).sign().is_lt() {
        let detail = "must be greater than or equal to 0";
        errors.push(Error::invalid(
            &Path::new("capacity"),
            text(&object["capacity"]),
            detail,
        ));
    }
    if !is_set(old) {
        return errors;
    }
    if *topology != old["nodeTopology"] {
        let shown = shown("LabelSelector", topology);
        errors.push(Error::invalid_shown(&path, shown, "field is immutable"));
    }
    let before = text(&old["storageClassName"]);
    immutable(&class.into(), &before.into(), &class_path, &mut errors);
    errors
}
