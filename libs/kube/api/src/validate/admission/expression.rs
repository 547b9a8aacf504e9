//! The CEL expressions of webhooks and policies, and validation of match conditions.

use std::collections::HashSet;

use serde_json::Value;

use crate::status::field::{Error, Path};
use crate::unstructured::{items, text};
use crate::validate::meta::invalid_each;
use crate::validate::name;

const MAX_CONDITIONS: usize = 64;

/// What an expression is used for, which decides its variables and its result type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Role<'a> {
    /// An item of `matchConditions`.
    MatchCondition,
    /// The variable of this name, which later expressions can use.
    Variable(&'a str),
    /// The `expression` of a validation.
    Validation,
    /// The `messageExpression` of a validation.
    Message,
    /// The `valueExpression` of an audit annotation.
    AuditAnnotation,
    /// A mutation of type `ApplyConfiguration`.
    ApplyConfiguration,
    /// A mutation of type `JSONPatch`.
    JsonPatch,
}

/// Compiles the expressions of one object, in their order.
pub trait Compiler {
    /// Returns why an expression does not compile, if it does not.
    fn check(&mut self, role: Role<'_>, expression: &str) -> Option<String>;
}

/// Accepts all expressions.
pub(super) struct Unchecked;

impl Compiler for Unchecked {
    fn check(&mut self, _: Role<'_>, _: &str) -> Option<String> {
        None
    }
}

/// Compiles a required expression. `missing` is the detail of the error for a blank one.
pub(super) fn check(
    expression: &str,
    role: Role<'_>,
    missing: &str,
    path: &Path<'_>,
    compiler: &mut dyn Compiler,
) -> Option<Error> {
    if expression.trim().is_empty() {
        return Some(Error::required(path, missing));
    }
    let problem = compiler.check(role, expression)?;
    Some(Error::invalid(path, expression, problem))
}

/// Validates the `matchConditions` of a webhook or of a policy's spec.
pub(super) fn conditions(
    of: &Value,
    path: &Path<'_>,
    compiler: &mut dyn Compiler,
    errors: &mut Vec<Error>,
) {
    let (list, path) = (items(&of["matchConditions"]), path.child("matchConditions"));
    if list.len() > MAX_CONDITIONS {
        errors.push(Error::too_many(&path, Some(list.len()), MAX_CONDITIONS));
    }
    let mut names = HashSet::new();
    for (index, condition) in list.iter().enumerate() {
        let path = path.index(index);
        let expression = text(&condition["expression"]).trim();
        errors.extend(check(
            expression,
            Role::MatchCondition,
            "",
            &path.child("expression"),
            compiler,
        ));
        let (name, path) = (text(&condition["name"]), path.child("name"));
        if name.is_empty() {
            errors.push(Error::required(&path, ""));
            continue;
        }
        errors.extend(invalid_each(name::qualified(name), &path, name));
        if !names.insert(name) {
            errors.push(Error::duplicate(&path, name));
        }
    }
}
