//! Validation of network file system volume sources, such as NFS.

use serde_json::Value;

use super::{label, required};
use crate::status::field::{Error, Path};
use crate::unstructured::{items, text};

pub(in crate::validate) fn nfs(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    required(source, &["server", "path"], path, errors);
    let target = text(&source["path"]);
    if !target.starts_with('/') {
        let detail = "must be an absolute path";
        errors.push(Error::invalid(&path.child("path"), target, detail));
    }
}

pub(in crate::validate) fn gluster(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    required(source, &["endpoints", "path"], path, errors);
}

pub(in crate::validate) fn persistent_gluster(
    source: &Value,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    gluster(source, path, errors);
    let at = path.child("endpointsNamespace");
    match source["endpointsNamespace"].as_str() {
        Some("") => {
            let detail = "if the endpointnamespace is set, it must be a valid namespace name";
            errors.push(Error::invalid(&at, "", detail));
        }
        Some(_) => label(&source["endpointsNamespace"], &at, errors),
        None => {}
    }
}

pub(in crate::validate) fn ceph(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    if items(&source["monitors"]).is_empty() {
        errors.push(Error::required(&path.child("monitors"), ""));
    }
}

pub(in crate::validate) fn quobyte(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let registry = text(&source["registry"]);
    let detail = "must be a host:port pair or multiple pairs separated by commas";
    let at = path.child("registry");
    if registry.is_empty() {
        errors.push(Error::required(&at, detail));
    } else if text(&source["tenant"]).len() >= 65 {
        let detail = "must be a UUID and may not exceed a length of 64 characters";
        errors.push(Error::required(&path.child("tenant"), detail));
    } else {
        let problems = registry.split(',').filter(|pair| !is_host_port(pair));
        errors.extend(problems.map(|_| Error::invalid(&at, registry, detail)));
    }
    required(source, &["volume"], path, errors);
}

/// Whether Go's `SplitHostPort` accepts it: a host without colons or in brackets, and any port.
fn is_host_port(pair: &str) -> bool {
    let Some((host, port)) = pair.rsplit_once(':') else {
        return false;
    };
    let has = |text: &str| text.contains(['[', ']']);
    match host.strip_prefix('[') {
        Some(inner) => inner.strip_suffix(']').is_some_and(|inner| !has(inner)) && !has(port),
        None => !host.contains(':') && !has(host) && !has(port),
    }
}

pub(in crate::validate) fn azure(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    required(source, &["secretName", "shareName"], path, errors);
}

pub(in crate::validate) fn persistent_azure(
    source: &Value,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    azure(source, path, errors);
    if source["secretNamespace"] == "" {
        errors.push(Error::required(&path.child("secretNamespace"), ""));
    }
}
