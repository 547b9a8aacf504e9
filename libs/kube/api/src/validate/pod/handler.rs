//! Validation of probe and lifecycle hook handlers.

use serde_json::Value;

use super::ports::in_range;
use crate::status::field::{Error, Path};
use crate::unstructured::{int, is_set, items, text};
use crate::validate::meta::invalid_each;
use crate::validate::name;

/// Validates a handler, which must have exactly one action.
pub(super) fn check(handler: &Value, grace: Option<i64>, path: &Path<'_>, errors: &mut Vec<Error>) {
    let mut has_one = false;
    for field in ["exec", "httpGet", "tcpSocket", "grpc", "sleep"] {
        let (action, path) = (&handler[field], path.child(field));
        if !is_set(action) {
            continue;
        }
        if has_one {
            let detail = "may not specify more than 1 handler type";
            errors.push(Error::forbidden(&path, detail));
            continue;
        }
        has_one = true;
        match field {
            "exec" if items(&action["command"]).is_empty() => {
                errors.push(Error::required(&path.child("command"), ""));
            }
            "exec" => {}
            "httpGet" => http(action, &path, errors),
            "sleep" => sleep(action, grace, &path, errors),
            _ => port(&action["port"], &path.child("port"), errors),
        }
    }
    if !has_one {
        errors.push(Error::required(path, "must specify a handler type"));
    }
}

fn http(action: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    if text(&action["path"]).is_empty() {
        errors.push(Error::required(&path.child("path"), ""));
    }
    port(&action["port"], &path.child("port"), errors);
    let (scheme, known) = (text(&action["scheme"]), ["HTTP", "HTTPS"]);
    if !known.contains(&scheme) {
        errors.push(Error::not_supported(&path.child("scheme"), scheme, known));
    }
    for header in items(&action["httpHeaders"]) {
        let name = text(&header["name"]);
        errors.extend(invalid_each(
            name::http_header(name),
            &path.child("httpHeaders"),
            name,
        ));
    }
}

/// A port by number or by name.
fn port(port: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    match port.as_str() {
        Some(name) => errors.extend(invalid_each(name::port_name(name), path, name)),
        None => in_range(int(port), path, errors),
    }
}

fn sleep(action: &Value, grace: Option<i64>, path: &Path<'_>, errors: &mut Vec<Error>) {
    let seconds = int(&action["seconds"]);
    // A missing grace period is reported elsewhere.
    if let Some(grace) = grace
        && (seconds < 0 || seconds > grace)
    {
        let detail =
            format!("must be non-negative and less than terminationGracePeriodSeconds ({grace})");
        errors.push(Error::invalid(path, seconds, detail));
    }
}

/// Validates the `postStart` and `preStop` hooks.
pub(super) fn lifecycle(
    lifecycle: &Value,
    grace: Option<i64>,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    for field in ["postStart", "preStop"] {
        if is_set(&lifecycle[field]) {
            check(&lifecycle[field], grace, &path.child(field), errors);
        }
    }
}
