//! Validation of network block volume sources: iSCSI, Fibre Channel and RBD.

use std::sync::LazyLock;

use regex::Regex;
use serde_json::Value;

use super::{required, secret};
use crate::status::field::{Error, Path};
use crate::unstructured::{int, is_set, is_true, items, text};
use crate::validate::name;

/// The patterns of iSCSI initiator and target names, by prefix.
static NAMES: LazyLock<[(&str, Regex); 3]> = LazyLock::new(|| {
    let make = |form| Regex::new(form).expect("the pattern is valid");
    [
        (
            "iqn",
            make(r"iqn\.[0-9]{4}-[0-9]{2}\.([0-9A-Za-z.-]+)(:[^,;*&$|\t\n\f\r ]+)$"),
        ),
        ("eui", make(r"^eui.[0-9A-Za-z]{16}$")),
        ("naa", make(r"^naa.[0-9A-Za-z]{32}$")),
    ]
});

const TOO_LONG: &str = "Total length of <volume name>:<iscsi.targetPortal> must be under 64 characters if iscsi.initiatorName \
                        is specified.";

/// Whether an iSCSI name is valid; `None` if its prefix is unknown.
fn kind(name: &str) -> Option<bool> {
    let found = NAMES.iter().find(|(start, _)| name.starts_with(start));
    found.map(|(_, form)| form.is_match(name))
}

/// Checks the combined length of volume name and portal if `initiatorName` is set.
pub(in crate::validate) fn too_long(
    source: &Value,
    volume: &str,
    path: &Path<'_>,
    value: &str,
) -> Option<Error> {
    let length = volume.len() + 1 + text(&source["targetPortal"]).len();
    (is_set(&source["initiatorName"]) && length > 64).then(|| Error::invalid(path, value, TOO_LONG))
}

pub(in crate::validate) fn iscsi(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    required(source, &["targetPortal"], path, errors);
    target(source, false, path, errors);
}

/// Validates the iSCSI source of a PV.
pub(in crate::validate) fn persistent_iscsi(
    source: &Value,
    volume: &str,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    required(source, &["targetPortal"], path, errors);
    let portal = text(&source["targetPortal"]);
    errors.extend(too_long(
        source,
        volume,
        &path.child("targetportal"),
        portal,
    ));
    target(source, true, path, errors);
}

/// Validates all iSCSI fields except the portal.
fn target(source: &Value, is_persistent: bool, path: &Path<'_>, errors: &mut Vec<Error>) {
    let iqn = text(&source["iqn"]);
    let invalid = |name: &str| match kind(name) {
        None if !is_persistent => Some("must be valid format starting with iqn, eui, or naa"),
        None | Some(false) => Some("must be valid format"),
        Some(true) => None,
    };
    required(source, &["iqn"], path, errors);
    if !iqn.is_empty() {
        errors.extend(invalid(iqn).map(|detail| Error::invalid(&path.child("iqn"), iqn, detail)));
    }
    let lun = int(&source["lun"]);
    if !(0..=255).contains(&lun) {
        errors.push(Error::invalid(&path.child("lun"), lun, name::range(0, 255)));
    }
    let has_secret = is_set(&source["secretRef"]);
    if (is_true(&source["chapAuthDiscovery"]) || is_true(&source["chapAuthSession"])) && !has_secret
    {
        errors.push(Error::required(&path.child("secretRef"), ""));
    }
    if is_persistent {
        secret(source, &["name"], path, errors);
    }
    if let Some(initiator) = source["initiatorName"].as_str() {
        let at = path.child("initiatorname");
        errors.extend(invalid(initiator).map(|detail| Error::invalid(&at, initiator, detail)));
    }
}

pub(in crate::validate) fn fibre(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (targets, ids) = (items(&source["targetWWNs"]), items(&source["wwids"]));
    let at = path.child("targetWWNs");
    if targets.is_empty() && ids.is_empty() {
        let detail = "must specify either targetWWNs or wwids, but not both";
        errors.push(Error::required(&at, detail));
    }
    if targets.is_empty() {
        return;
    }
    if !ids.is_empty() {
        let detail = "targetWWNs and wwids can not be specified simultaneously";
        errors.push(Error::invalid(&at, targets.to_vec(), detail));
    }
    let at = path.child("lun");
    match source["lun"].as_i64() {
        None => {
            let detail = "lun is required if targetWWNs is specified";
            errors.push(Error::required(&at, detail));
        }
        Some(lun) if !(0..=255).contains(&lun) => {
            errors.push(Error::invalid(&at, lun, name::range(0, 255)));
        }
        Some(_) => {}
    }
}

pub(in crate::validate) fn rbd(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    if items(&source["monitors"]).is_empty() {
        errors.push(Error::required(&path.child("monitors"), ""));
    }
    required(source, &["image"], path, errors);
}
