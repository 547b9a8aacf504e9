//! Validation of the `admissionregistration.k8s.io` kinds: webhook configurations, admission policies and bindings.
//!
//! CEL is built on this crate, so expressions are compiled by a [`Compiler`] that the caller supplies.

mod binding;
mod expression;
mod policy;
mod rule;
pub(crate) mod webhook;

use serde_json::Value;

pub use self::expression::{Compiler, Role};
use super::{Subject, condition, field, metadata};
use crate::status::field::{Error, Path};
use crate::unstructured::{is_set, text};

const STATIC_SUFFIX: &str = ".static.k8s.io";

/// Validates an object, including its metadata and its expressions. `old` is null on create.
#[must_use]
pub fn validate(
    of: Subject<'_>,
    new: &Value,
    old: &Value,
    compiler: &mut dyn Compiler,
) -> Vec<Error> {
    let mut errors = match is_set(old) {
        true => metadata::update(of, new, old),
        false => metadata::create(of, new),
    };
    check(of, new, old, compiler, &mut errors);
    super::bound::reported(errors)
}

/// Validates everything but the metadata and the expressions.
pub(super) fn without_expressions(of: Subject<'_>, new: &Value, old: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    check(of, new, old, &mut expression::Unchecked, &mut errors);
    errors
}

fn check(
    of: Subject<'_>,
    new: &Value,
    old: &Value,
    compiler: &mut dyn Compiler,
    errors: &mut Vec<Error>,
) {
    let mutates = of.kind.starts_with("Mutating");
    let name = text(&new["metadata"]["name"]);
    if of.part == "status" {
        policy::status(&new["status"], errors);
        errors.extend(field::collect(new, &Value::Null, |policy| {
            condition::list(&policy.get("status.conditions"))
        }));
    } else if of.kind.ends_with("WebhookConfiguration") {
        webhook::check(new, old, mutates, compiler, errors);
    } else if of.kind.ends_with("Binding") {
        binding::check(&new["spec"], mutates, errors);
    } else {
        policy::check(new, old, mutates, compiler, errors);
    }
    if !is_set(old) && name.ends_with(STATIC_SUFFIX) {
        let detail = format!(
            "names ending with \"{STATIC_SUFFIX}\" are reserved for static manifest-based configurations and cannot be \
             managed via the API"
        );
        errors.push(Error::invalid(&Path::new("metadata.name"), name, detail));
    }
}

/// Validates an optional field that has one of the `known` values.
fn one_of(object: &Value, field: &str, known: &[&str], path: &Path<'_>, errors: &mut Vec<Error>) {
    let value = text(&object[field]);
    if is_set(&object[field]) && !known.contains(&value) {
        errors.push(Error::not_supported(
            &path.child(field),
            value,
            known.iter().copied(),
        ));
    }
}

/// Validates a required field that has one of the `known` values.
fn required_one_of(
    object: &Value,
    field: &str,
    known: &[&str],
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    if text(&object[field]).is_empty() {
        errors.push(Error::required(&path.child(field), ""));
    } else {
        one_of(object, field, known, path, errors);
    }
}
