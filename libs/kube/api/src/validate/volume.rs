//! Validation of the volume sources that pod volumes and PersistentVolumes share. A source that differs between the two
//! has a function for each.

pub(super) mod block;
pub(super) mod disk;
pub(super) mod driver;
pub(super) mod path;
pub(super) mod share;

use serde_json::Value;

use super::meta::invalid_each;
use super::name;
use crate::status::field::{Error, Path};
use crate::unstructured::{is_set, text};

/// A field of a volume that holds its source.
pub(super) struct Source {
    pub(super) field: &'static str,
    pub(super) check: Check,
}

type Check = fn(&Value, &Path<'_>, &mut Vec<Error>);

impl Source {
    pub(super) const fn new(field: &'static str, check: Check) -> Self {
        Self { field, check }
    }

    /// The field's name in the errors of its check.
    pub(super) fn shown(&self) -> &'static str {
        match self.field {
            "gcePersistentDisk" => "persistentDisk",
            field => field,
        }
    }

    /// The error for a volume that has an earlier source. The spellings are Kubernetes'.
    pub(super) fn as_second(&self, volume: &Path<'_>) -> Error {
        let shown = match self.field {
            "cephfs" => "cephFS",
            "downwardAPI" => "downwarAPI",
            field => field,
        };
        Error::forbidden(&volume.child(shown), ONE)
    }
}

/// The error detail for a second source.
pub(super) const ONE: &str = "may not specify more than 1 volume type";

/// Requires non-empty strings in these fields.
fn required(source: &Value, fields: &[&str], path: &Path<'_>, errors: &mut Vec<Error>) {
    for field in fields {
        if text(&source[*field]).is_empty() {
            errors.push(Error::required(&path.child(field), ""));
        }
    }
}

/// Requires these fields in the Secret reference, if there is one.
fn secret(source: &Value, fields: &[&str], path: &Path<'_>, errors: &mut Vec<Error>) {
    if is_set(&source["secretRef"]) {
        let path = path.child("secretRef");
        required(&source["secretRef"], fields, &path, errors);
    }
}

/// A number that is none of many, reported without naming it.
fn partition(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let number = crate::unstructured::int(&source["partition"]);
    if !(0..=255).contains(&number) {
        let at = path.child("partition");
        errors.push(Error::invalid(&at, number, name::range(1, 255)));
    }
}

fn label(value: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    errors.extend(invalid_each(name::label(text(value)), path, text(value)));
}
