//! Validation of cloud disk volume sources.

use serde_json::Value;

use super::{partition, required, secret};
use crate::status::field::{Error, Path};
use crate::unstructured::{is_set, text};

pub(in crate::validate) fn gce(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    required(source, &["pdName"], path, errors);
    partition(source, path, errors);
}

pub(in crate::validate) fn aws(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    required(source, &["volumeID"], path, errors);
    partition(source, path, errors);
}

pub(in crate::validate) fn azure(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    required(source, &["diskName", "diskURI"], path, errors);
    let known: [(&str, &[&str]); 2] = [
        ("cachingMode", &["None", "ReadOnly", "ReadWrite"]),
        ("kind", &["Dedicated", "Managed", "Shared"]),
    ];
    for (field, known) in known {
        let value = text(&source[field]);
        if is_set(&source[field]) && !known.contains(&value) {
            errors.push(Error::not_supported(
                &path.child(field),
                value,
                known.iter().copied(),
            ));
        }
    }
    if !is_set(&source["kind"]) {
        return;
    }
    let (start, form) = if source["kind"] == "Managed" {
        let form = "/subscriptions/{sub-id}/resourcegroups/{group-name}/providers/microsoft.compute/disks/{disk-id}";
        ("/subscriptions/", form)
    } else {
        let form = "https://{account-name}.blob.core.windows.net/{container-name}/{disk-name}.vhd";
        ("https://", form)
    };
    let uri = text(&source["diskURI"]);
    if !uri.starts_with(start) {
        errors.push(Error::not_supported(&path.child("diskURI"), uri, [form]));
    }
}

pub(in crate::validate) fn cinder(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    required(source, &["volumeID"], path, errors);
    secret(source, &["name"], path, errors);
}

pub(in crate::validate) fn persistent_cinder(
    source: &Value,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    required(source, &["volumeID"], path, errors);
    secret(source, &["name", "namespace"], path, errors);
}

pub(in crate::validate) fn vsphere(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    required(source, &["volumePath"], path, errors);
}

pub(in crate::validate) fn photon(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    required(source, &["pdID"], path, errors);
}

pub(in crate::validate) fn portworx(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    required(source, &["volumeID"], path, errors);
}
