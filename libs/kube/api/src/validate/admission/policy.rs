//! ValidatingAdmissionPolicy and MutatingAdmissionPolicy validation.

use std::collections::HashSet;

use serde_json::Value;

use super::expression::{self, Compiler, Role};
use super::{one_of, required_one_of, rule};
use crate::status::field::{Error, Path};
use crate::status::text::json;
use crate::unstructured::{is_set, items, text};
use crate::validate::meta::invalid_each;
use crate::validate::name;

const MAX_AUDIT_ANNOTATIONS: usize = 20;
const MAX_VALUE_EXPRESSION: usize = 5 * 1024;
const NO_EXPRESSION: &str = "expression is not specified";

/// The reserved words of CEL.
const RESERVED: &str = "true false null in as break const continue else for function if import let loop package \
                        namespace return var void while";

/// Validates a policy. `old` is null on create.
pub(super) fn check(
    new: &Value,
    old: &Value,
    mutates: bool,
    compiler: &mut dyn Compiler,
    errors: &mut Vec<Error>,
) {
    let (spec, path) = (&new["spec"], Path::new("spec"));
    one_of(spec, "failurePolicy", &["Fail", "Ignore"], &path, errors);
    if is_set(&spec["paramKind"]) {
        param_kind(&spec["paramKind"], &path.child("paramKind"), errors);
    }
    constraints(
        &spec["matchConstraints"],
        mutates,
        &path.child("matchConstraints"),
        errors,
    );
    if ["paramKind", "matchConditions"]
        .iter()
        .any(|field| spec[field] != old["spec"][field])
    {
        expression::conditions(spec, &path, compiler, errors);
    }
    for (index, item) in items(&spec["variables"]).iter().enumerate() {
        variable(
            item,
            &path.child("variables").index(index),
            compiler,
            errors,
        );
    }
    if mutates {
        let at = path.child("mutations");
        if items(&spec["mutations"]).is_empty() {
            errors.push(Error::required(
                &at,
                "mutations must contain at least one item",
            ));
        }
        for (index, item) in items(&spec["mutations"]).iter().enumerate() {
            mutation(item, &at.index(index), compiler, errors);
        }
        required_one_of(
            spec,
            "reinvocationPolicy",
            &["IfNeeded", "Never"],
            &path,
            errors,
        );
        return;
    }
    let lists = ["validations", "auditAnnotations"];
    if lists.iter().all(|field| items(&spec[field]).is_empty()) {
        let detail = "validations or auditAnnotations must contain at least one item";
        errors.extend(lists.map(|field| Error::required(&path.child(field), detail)));
    }
    for (index, item) in items(&spec["validations"]).iter().enumerate() {
        validation(
            item,
            &path.child("validations").index(index),
            compiler,
            errors,
        );
    }
    audit_annotations(new, &path.child("auditAnnotations"), compiler, errors);
}

/// Validates the status of a ValidatingAdmissionPolicy.
pub(super) fn status(status: &Value, errors: &mut Vec<Error>) {
    let path = Path::new("status.typeChecking.expressionWarnings");
    for (index, warning) in items(&status["typeChecking"]["expressionWarnings"])
        .iter()
        .enumerate()
    {
        let path = path.index(index);
        if text(&warning["warning"]).is_empty() {
            errors.push(Error::required(&path.child("warning"), ""));
        }
        if text(&warning["fieldRef"]).trim().is_empty() {
            errors.push(Error::required(&path.child("fieldRef"), ""));
        }
    }
}

fn param_kind(of: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (api_version, at) = (text(&of["apiVersion"]), path.child("apiVersion"));
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    let joined = |value: &str, problems: Vec<String>| {
        (!value.is_empty() && !problems.is_empty())
            .then(|| Error::invalid(&at, value, problems.join(",")))
    };
    if api_version.is_empty() {
        errors.push(Error::required(&at, ""));
    } else if version.contains('/') {
        let detail = format!("unexpected GroupVersion string: {api_version}");
        errors.push(Error::invalid(&at, api_version, detail));
    } else {
        errors.extend(joined(group, name::subdomain(group)));
        errors.extend(joined(version, name::label_1035(version)));
        if version.is_empty() {
            errors.push(Error::invalid(
                &at,
                api_version,
                "version must be specified",
            ));
        }
    }
    let (kind, at) = (text(&of["kind"]), path.child("kind"));
    let problems = name::label_1035(&kind.to_lowercase()).join(",");
    if kind.is_empty() {
        errors.push(Error::required(&at, ""));
    } else if !problems.is_empty() {
        let detail = format!("may have mixed case, but should otherwise match: {problems}");
        errors.push(Error::invalid(&at, kind, detail));
    }
}

fn constraints(constraints: &Value, mutates: bool, path: &Path<'_>, errors: &mut Vec<Error>) {
    if !is_set(constraints) {
        errors.push(Error::required(path, ""));
        return;
    }
    rule::match_resources(constraints, path, errors);
    if items(&constraints["resourceRules"]).is_empty() {
        errors.push(Error::required(&path.child("resourceRules"), ""));
    }
    if mutates {
        rule::mutating_operations(constraints, path, errors);
    }
}

fn variable(
    variable: &Value,
    path: &Path<'_>,
    compiler: &mut dyn Compiler,
    errors: &mut Vec<Error>,
) {
    let (name, at) = (text(&variable["name"]), path.child("name"));
    if name.trim().is_empty() {
        errors.push(Error::required(&at, "name is not specified"));
    } else if !name::c_identifier(name).is_empty() || RESERVED.split(' ').any(|word| word == name) {
        errors.push(Error::invalid(&at, name, "must be a valid CEL identifier"));
    }
    let (source, at) = (text(&variable["expression"]), path.child("expression"));
    errors.extend(expression::check(
        source,
        Role::Variable(name),
        NO_EXPRESSION,
        &at,
        compiler,
    ));
}

fn validation(
    validation: &Value,
    path: &Path<'_>,
    compiler: &mut dyn Compiler,
    errors: &mut Vec<Error>,
) {
    const BLANK: &str = "must be non-empty if specified";
    let is_blank = |text: &str| !text.is_empty() && text.trim().is_empty();
    let (source, at) = (text(&validation["expression"]), path.child("expression"));
    errors.extend(expression::check(
        source,
        Role::Validation,
        NO_EXPRESSION,
        &at,
        compiler,
    ));
    let (source, at) = (
        text(&validation["messageExpression"]),
        path.child("messageExpression"),
    );
    if is_blank(source) {
        errors.push(Error::invalid(&at, source, BLANK));
    } else if !source.is_empty() {
        errors.extend(expression::check(source, Role::Message, "", &at, compiler));
    }
    let (message, at) = (text(&validation["message"]), path.child("message"));
    if is_blank(message) {
        errors.push(Error::invalid(&at, message, BLANK));
    } else if message.trim().contains(['\n', '\r']) {
        errors.push(Error::invalid(&at, message, "must not contain line breaks"));
    }
    one_of(
        validation,
        "reason",
        &["Forbidden", "Invalid", "RequestEntityTooLarge"],
        path,
        errors,
    );
}

fn audit_annotations(
    policy: &Value,
    path: &Path<'_>,
    compiler: &mut dyn Compiler,
    errors: &mut Vec<Error>,
) {
    let list = items(&policy["spec"]["auditAnnotations"]);
    if list.len() > MAX_AUDIT_ANNOTATIONS {
        let shown = list.iter().map(|item| {
            let [key, source] =
                ["key", "valueExpression"].map(|field| json(&text(&item[field]).into()));
            format!(r#"{{"Key":{key},"ValueExpression":{source}}}"#)
        });
        let shown = format!("[{}]", Vec::from_iter(shown).join(","));
        let detail = format!("must not have more than {MAX_AUDIT_ANNOTATIONS} auditAnnotations");
        errors.push(Error::invalid_shown(path, shown, detail));
    }
    let (policy, mut keys) = (text(&policy["metadata"]["name"]), HashSet::new());
    for (index, annotation) in list.iter().enumerate() {
        let path = path.index(index);
        let (key, key_path) = (text(&annotation["key"]), path.child("key"));
        if policy.is_empty() {
            errors.push(Error::invalid(
                &key_path,
                key,
                "requires metadata.name be non-empty",
            ));
        } else {
            let qualified = format!("{policy}/{key}");
            errors.extend(invalid_each(
                name::qualified(&qualified),
                &key_path,
                &qualified,
            ));
        }
        let (source, at) = (
            text(&annotation["valueExpression"]),
            path.child("valueExpression"),
        );
        if source.trim().is_empty() {
            errors.push(Error::required(&at, "valueExpression is not specified"));
        } else if source.trim().len() > MAX_VALUE_EXPRESSION {
            let detail = format!("must not exceed {MAX_VALUE_EXPRESSION} bytes in length");
            errors.push(Error::required(&at, detail));
        } else if let Some(problem) = compiler.check(Role::AuditAnnotation, source.trim()) {
            errors.push(Error::invalid(&at, source, problem));
        }
        if !keys.insert(key) {
            errors.push(Error::duplicate(&key_path, key));
        }
    }
}

fn mutation(
    mutation: &Value,
    path: &Path<'_>,
    compiler: &mut dyn Compiler,
    errors: &mut Vec<Error>,
) {
    required_one_of(
        mutation,
        "patchType",
        &["ApplyConfiguration", "JSONPatch"],
        path,
        errors,
    );
    let patch_type = text(&mutation["patchType"]);
    let (role, field, other) = match patch_type {
        "ApplyConfiguration" => (Role::ApplyConfiguration, "applyConfiguration", "jsonPatch"),
        "JSONPatch" => (Role::JsonPatch, "jsonPatch", "applyConfiguration"),
        _ => return,
    };
    let at = path.child(field);
    if is_set(&mutation[field]) {
        let source = text(&mutation[field]["expression"]).trim();
        errors.extend(expression::check(
            source,
            role,
            "",
            &at.child("expression"),
            compiler,
        ));
    } else {
        errors.push(Error::required(
            &at,
            format!("must be specified when patchType is {patch_type}"),
        ));
    }
    if is_set(&mutation[other]) {
        let detail = format!("must not be specified when patchType is {patch_type}");
        errors.push(Error::invalid(
            &path.child(other),
            format!("{{{other}}}"),
            detail,
        ));
    }
}
