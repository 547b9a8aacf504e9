//! RuntimeClass validation.

#[cfg(test)]
mod tests;

use serde_json::Value;

use super::meta::{immutable, invalid_each, labels};
use super::tree::text;
use super::{name, pod};
use crate::status::field::{Error, Path};

pub(super) fn check(object: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let (handler, path) = (text(&object["handler"]), Path::new("handler"));
    if handler.is_empty() {
        errors.push(Error::required(&path, ""));
    } else {
        errors.extend(invalid_each(name::label(handler), &path, handler));
    }
    let path = Path::new("scheduling.nodeSelector");
    errors.extend(labels(&object["scheduling"]["nodeSelector"], &path));
    let path = Path::new("scheduling.tolerations");
    let tolerations = &object["scheduling"]["tolerations"];
    pod::tolerations(tolerations, &Value::Null, &path, &mut errors);
    errors
}

pub(super) fn update(new: &Value, old: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let path = Path::new("handler");
    immutable(&new["handler"], &old["handler"], &path, &mut errors);
    errors
}
