//! ConfigMap validation.

use serde_json::Value;

use super::bound::is_full;
use super::meta::invalid_each;
use super::name;
use crate::status::field::{Error, Path};
use crate::unstructured::{map, text};

/// The maximum total size of a ConfigMap's or Secret's values, in bytes.
pub(super) const MAX: usize = 1024 * 1024;

pub(super) fn check(object: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let mut size = 0;
    let (data, binary) = (Path::new("data"), Path::new("binaryData"));
    for (key, value) in map(&object["data"]) {
        if is_full(&errors) {
            break;
        }
        let path = data.key(key);
        errors.extend(invalid_each(name::config_key(key), &path, key));
        if object["binaryData"].get(key).is_some() {
            let detail = "duplicate of key present in binaryData";
            errors.push(Error::invalid(&path, key.as_str(), detail));
        }
        size += text(value).len();
    }
    for (key, value) in map(&object["binaryData"]) {
        if is_full(&errors) {
            break;
        }
        errors.extend(invalid_each(name::config_key(key), &binary.key(key), key));
        size += decoded(text(value));
    }
    if size > MAX {
        errors.push(Error::too_long(&Path::new(""), MAX));
    }
    errors
}

/// The decoded length of a base64 string.
pub(super) fn decoded(text: &str) -> usize {
    text.trim_end_matches('=').len() * 3 / 4
}

pub(super) fn update(new: &Value, old: &Value) -> Vec<Error> {
    let mut errors = immutable_fields(new, old, &["data", "binaryData"]);
    errors.extend(check(new));
    errors
}

/// Rejects changes to `fields` once `immutable` is set.
pub(super) fn immutable_fields(new: &Value, old: &Value, fields: &[&str]) -> Vec<Error> {
    let mut errors = Vec::new();
    if old["immutable"] != true {
        return errors;
    }
    let detail = "field is immutable when `immutable` is set";
    if new["immutable"] != true {
        errors.push(Error::forbidden(&Path::new("immutable"), detail));
    }
    let changed = fields.iter().filter(|field| new[**field] != old[**field]);
    errors.extend(changed.map(|field| Error::forbidden(&Path::new(field), detail)));
    errors
}
