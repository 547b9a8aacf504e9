//! Validation of a container's environment variables (`env`, `envFrom`).

use serde_json::Value;

use super::{downward, files};
use crate::status::field::{Error, Path};
use crate::unstructured::{is_set, items, text};
use crate::validate::meta::invalid_each;
use crate::validate::name;

pub(super) fn check(container: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let at = path.child("env");
    for (index, variable) in items(&container["env"]).iter().enumerate() {
        let path = at.index(index);
        let (name, at) = (text(&variable["name"]), path.child("name"));
        if name.is_empty() {
            errors.push(Error::required(&at, ""));
        } else {
            errors.extend(invalid_each(name::env_var(name), &at, name));
        }
        if is_set(&variable["valueFrom"]) {
            from(variable, &path.child("valueFrom"), errors);
        }
    }
    all(&container["envFrom"], &path.child("envFrom"), errors);
}

fn from(variable: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    type Check = fn(&Value, &Path<'_>, &mut Vec<Error>);
    let sources: [(&str, Check); 5] = [
        ("fieldRef", downward::variable),
        ("resourceFieldRef", downward::amount),
        ("configMapKeyRef", key),
        ("secretKeyRef", key),
        ("fileKeyRef", files::variable),
    ];
    let mut count = 0;
    for (field, check) in sources {
        let source = &variable["valueFrom"][field];
        if is_set(source) {
            count += 1;
            check(source, &path.child(field), errors);
        }
    }
    let detail = match count {
        0 => {
            "must specify one of: `fieldRef`, `resourceFieldRef`, `configMapKeyRef`, `secretKeyRef` or `fileKeyRef`"
        }
        _ if !text(&variable["value"]).is_empty() => {
            "may not be specified when `value` is not empty"
        }
        1 => return,
        _ => "may not have more than one field specified at a time",
    };
    errors.push(Error::invalid(path, "", detail));
}

/// A key of a config map or of a secret.
fn key(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (name, key) = (text(&source["name"]), text(&source["key"]));
    errors.extend(invalid_each(
        name::subdomain(name),
        &path.child("name"),
        name,
    ));
    let at = path.child("key");
    if key.is_empty() {
        errors.push(Error::required(&at, ""));
    } else {
        errors.extend(invalid_each(name::config_key(key), &at, key));
    }
}

/// Validates `envFrom`. Kubernetes omits the index from the last two messages.
fn all(sources: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    for (at, source) in items(sources).iter().enumerate() {
        let of = path.index(at);
        let prefix = text(&source["prefix"]);
        if !prefix.is_empty() {
            errors.extend(invalid_each(
                name::env_var(prefix),
                &of.child("prefix"),
                prefix,
            ));
        }
        let mut count = 0;
        for field in ["configMapRef", "secretRef"] {
            if !is_set(&source[field]) {
                continue;
            }
            count += 1;
            let (name, path) = (text(&source[field]["name"]), of.child(field));
            let at = path.child("name");
            if name.is_empty() {
                errors.push(Error::required(&at, ""));
            } else {
                errors.extend(invalid_each(name::is_subdomain_name(name, true), &at, name));
            }
        }
        let detail = match count {
            0 => "must specify one of: `configMapRef` or `secretRef`",
            1 => continue,
            _ => "may not have more than one field specified at a time",
        };
        errors.push(Error::invalid(path, "", detail));
    }
}
