//! Secret validation.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

use super::bound::is_full;
use super::config_map::{MAX, decoded, immutable_fields};
use super::embedded::{Root, decode};
use super::meta::{immutable, invalid_each};
use super::name;
use crate::status::field::{Error, Path};
use crate::unstructured::{map, text};

const ACCOUNT: &str = "kubernetes.io/service-account.name";

pub(super) fn check(object: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let path = Path::new("data");
    let data = &object["data"];
    let mut size = 0;
    for (key, value) in map(data) {
        if is_full(&errors) {
            break;
        }
        errors.extend(invalid_each(name::config_key(key), &path.key(key), key));
        size += decoded(text(value));
    }
    if size > MAX {
        errors.push(Error::too_long(&path, MAX));
    }
    let has = |key: &str| data.get(key).is_some();
    let required = |key: &str| Error::required(&path.key(key), "");
    match text(&object["type"]) {
        "kubernetes.io/service-account-token"
            if text(&object["metadata"]["annotations"][ACCOUNT]).is_empty() =>
        {
            let path = Path::new("metadata.annotations");
            errors.push(Error::required(&path.key(ACCOUNT), ""));
        }
        "kubernetes.io/dockercfg" => errors.extend(json(data, ".dockercfg", &path)),
        "kubernetes.io/dockerconfigjson" => errors.extend(json(data, ".dockerconfigjson", &path)),
        "kubernetes.io/basic-auth" if !has("username") && !has("password") => {
            errors.extend([required("username"), required("password")]);
        }
        "kubernetes.io/ssh-auth" if text(&data["ssh-privatekey"]).is_empty() => {
            errors.push(required("ssh-privatekey"))
        }
        "kubernetes.io/tls" => {
            let absent = ["tls.crt", "tls.key"].into_iter().filter(|key| !has(key));
            errors.extend(absent.map(required));
        }
        _ => {}
    }
    errors
}

/// Requires valid JSON. The error redacts the value.
fn json(data: &Value, key: &str, path: &Path<'_>) -> Option<Error> {
    let path = path.key(key);
    let Some(value) = data.get(key) else {
        return Some(Error::required(&path, ""));
    };
    let bytes = STANDARD.decode(text(value)).unwrap_or_default();
    let problem = decode(&bytes, Root::Object, "map[string]interface {}").err()?;
    Some(Error::invalid(
        &path,
        "<secret contents redacted>",
        problem.to_string(),
    ))
}

pub(super) fn update(new: &Value, old: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    immutable(&new["type"], &old["type"], &Path::new("type"), &mut errors);
    errors.extend(immutable_fields(new, old, &["data"]));
    errors.extend(check(new));
    errors
}
