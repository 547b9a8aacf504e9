//! Validation of file paths in volumes and of host paths.

use serde_json::Value;

use crate::status::field::{Error, Path};
use crate::unstructured::{is_set, text};

/// Validates that a path has no `..` element.
pub(in crate::validate) fn no_backsteps(target: &str, path: &Path<'_>, errors: &mut Vec<Error>) {
    if target.split('/').any(|step| step == "..") {
        errors.push(Error::invalid(path, target, "must not contain '..'"));
    }
}

/// Requires a relative path without `..` segments.
pub(in crate::validate) fn descending(target: &str, path: &Path<'_>, errors: &mut Vec<Error>) {
    if target.starts_with('/') {
        errors.push(Error::invalid(path, target, "must be a relative path"));
    }
    no_backsteps(target, path, errors);
}

/// Like [`descending`], and rejects the prefix `..`, which the kubelet reserves.
pub(in crate::validate) fn local(target: &str, path: &Path<'_>, errors: &mut Vec<Error>) {
    descending(target, path, errors);
    if target.starts_with("..") && !target.starts_with("../") {
        errors.push(Error::invalid(path, target, "must not start with '..'"));
    }
}

/// Validates a `hostPath` source.
pub(in crate::validate) fn host(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (target, at) = (text(&source["path"]), path.child("path"));
    if target.is_empty() {
        errors.push(Error::required(&at, ""));
        return;
    }
    no_backsteps(target, &at, errors);
    let known = [
        "",
        "BlockDevice",
        "CharDevice",
        "Directory",
        "DirectoryOrCreate",
        "File",
        "FileOrCreate",
        "Socket",
    ];
    if is_set(&source["type"]) && !known.contains(&text(&source["type"])) {
        let at = path.child("type");
        errors.push(Error::not_supported(&at, text(&source["type"]), known));
    }
}

/// Validates a `local` source.
pub(in crate::validate) fn of_node(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (target, at) = (text(&source["path"]), path.child("path"));
    if target.is_empty() {
        errors.push(Error::required(&at, ""));
    } else {
        no_backsteps(target, &at, errors);
    }
}
