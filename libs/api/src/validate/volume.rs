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
use super::tree::{is_set, text};
use crate::status::field::{Error, Path};

/// Validates one volume source.
pub(super) type Check = fn(&Value, &Path<'_>, &mut Vec<Error>);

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
    let number = super::tree::int(&source["partition"]);
    if !(0..=255).contains(&number) {
        let at = path.child("partition");
        errors.push(Error::invalid(&at, number, name::range(1, 255)));
    }
}

fn label(value: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    errors.extend(invalid_each(name::label(text(value)), path, text(value)));
}
