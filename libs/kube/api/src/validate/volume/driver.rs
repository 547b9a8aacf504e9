//! Validation of CSI, FlexVolume and storage vendors' volume sources.

use serde_json::Value;

use super::{label, required, secret};
use crate::status::field::{Error, Path};
use crate::unstructured::{is_set, map, text};
use crate::validate::meta::invalid_each;
use crate::validate::name;

/// The name of a CSI driver.
pub(in crate::validate) fn csi_name(driver: &str, path: &Path<'_>, errors: &mut Vec<Error>) {
    if driver.is_empty() {
        errors.push(Error::required(path, ""));
        return;
    }
    if driver.len() > 63 {
        errors.push(Error::too_long(path, 63));
    }
    errors.extend(invalid_each(
        name::subdomain(&driver.to_lowercase()),
        path,
        driver,
    ));
}

pub(in crate::validate) fn csi(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    csi_name(text(&source["driver"]), &path.child("driver"), errors);
    let secret = &source["nodePublishSecretRef"];
    if is_set(secret) {
        let name = text(&secret["name"]);
        if name.is_empty() {
            let at = path.child("nodePublishSecretRef.name");
            errors.push(Error::required(&at, ""));
        } else {
            errors.extend(invalid_each(
                name::subdomain(name),
                &path.child("name"),
                name,
            ));
        }
    }
}

pub(in crate::validate) fn persistent_csi(
    source: &Value,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    csi_name(text(&source["driver"]), &path.child("driver"), errors);
    required(source, &["volumeHandle"], path, errors);
    for field in [
        "controllerPublishSecretRef",
        "controllerExpandSecretRef",
        "nodePublishSecretRef",
        "nodeExpandSecretRef",
    ] {
        let (secret, path) = (&source[field], path.child(field));
        if !is_set(secret) {
            continue;
        }
        let (name, at) = (text(&secret["name"]), path.child("name"));
        if name.is_empty() {
            errors.push(Error::required(&at, ""));
        } else {
            errors.extend(invalid_each(name::subdomain(name), &at, name));
        }
        let at = path.child("namespace");
        if text(&secret["namespace"]).is_empty() {
            errors.push(Error::required(&at, ""));
        } else {
            label(&secret["namespace"], &at, errors);
        }
    }
}

pub(in crate::validate) fn flex(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    required(source, &["driver"], path, errors);
    for (key, _) in map(&source["options"]) {
        let domain = key.split_once('/').map_or(&**key, |(domain, _)| domain);
        let domain = format!(".{}", domain.to_lowercase());
        if domain.ends_with(".kubernetes.io") || domain.ends_with(".k8s.io") {
            let detail = "kubernetes.io and k8s.io namespaces are reserved";
            errors.push(Error::invalid(
                &path.child("options").key(key),
                &**key,
                detail,
            ));
        }
    }
}

pub(in crate::validate) fn flocker(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (name, id) = (text(&source["datasetName"]), text(&source["datasetUUID"]));
    if name.is_empty() && id.is_empty() {
        let detail = "one of datasetName and datasetUUID is required";
        errors.push(Error::required(path, detail));
    }
    if !name.is_empty() && !id.is_empty() {
        let detail = "datasetName and datasetUUID can not be specified simultaneously";
        errors.push(Error::invalid(path, "resource", detail));
    }
    if name.contains('/') {
        let at = path.child("datasetName");
        errors.push(Error::invalid(&at, name, "must not contain '/'"));
    }
}

pub(in crate::validate) fn scale_io(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    required(source, &["gateway", "system", "volumeName"], path, errors);
}

pub(in crate::validate) fn storage_os(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    names(source, path, errors);
    secret(source, &["name"], path, errors);
}

pub(in crate::validate) fn persistent_storage_os(
    source: &Value,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    names(source, path, errors);
    secret(source, &["name", "namespace"], path, errors);
}

fn names(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let at = path.child("volumeName");
    if text(&source["volumeName"]).is_empty() {
        errors.push(Error::required(&at, ""));
    } else {
        label(&source["volumeName"], &at, errors);
    }
    if !text(&source["volumeNamespace"]).is_empty() {
        label(
            &source["volumeNamespace"],
            &path.child("volumeNamespace"),
            errors,
        );
    }
}
