//! ResourceQuota validation, including scopes.

use std::collections::BTreeSet;

use serde_json::Value;

use super::amounts::{self, resource, resource_quantity};
use super::shown::shown;
use crate::status::field::{Error, Path};
use crate::unstructured::{is_set, items, map, text};

const SPEC: Path<'static> = Path::new("spec");
/// Scopes that exclude each other.
const PAIRS: [[&str; 2]; 2] = [
    ["BestEffort", "NotBestEffort"],
    ["NotTerminating", "Terminating"],
];

/// Validates a ResourceQuota; `old` is null on create.
pub(super) fn check(object: &Value, old: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let spec = &object["spec"];
    amounts_of(&spec["hard"], &SPEC.child("hard"), &mut errors);
    scopes(spec, &mut errors);
    if is_set(&spec["scopeSelector"]) {
        selector(spec, &mut errors);
    }
    if is_set(old) {
        let of = |spec: &Value| -> BTreeSet<String> {
            items(&spec["scopes"])
                .iter()
                .map(|it| text(it).to_owned())
                .collect()
        };
        if of(spec) != of(&old["spec"]) {
            errors.push(Error::invalid(
                &SPEC.child("scopes"),
                spec["scopes"].clone(),
                "field is immutable",
            ));
        }
    }
    errors
}

/// Validates a ResourceQuota's status.
pub(super) fn status(object: &Value) -> Vec<Error> {
    let mut errors = super::versioned(object);
    for (field, path) in [
        ("hard", Path::new("status.hard")),
        ("used", Path::new("status.used")),
    ] {
        amounts_of(&object["status"][field], &path, &mut errors);
    }
    errors
}

fn amounts_of(list: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    for (name, value) in map(list) {
        let at = path.key(name);
        errors.extend(resource(name, &at));
        if !name.contains('/') && !amounts::is_quota(name) {
            let detail = "must be a standard resource for quota";
            errors.push(Error::invalid(&at, &**name, detail));
        }
        resource_quantity(name, value, &at, errors);
    }
}

fn is_scope(scope: &str) -> bool {
    PAIRS.as_flattened().contains(&scope)
        || matches!(
            scope,
            "PriorityClass" | "VolumeAttributesClass" | "CrossNamespacePodAffinity"
        )
}

/// Whether a scope applies to a resource.
fn applies_to(scope: &str, resource: &str) -> bool {
    let is_pod = resource == "pods";
    let computes = matches!(
        resource,
        "cpu" | "memory" | "limits.cpu" | "limits.memory" | "requests.cpu" | "requests.memory"
    );
    match scope {
        "BestEffort" => is_pod,
        "VolumeAttributesClass" => {
            matches!(resource, "persistentvolumeclaims" | "requests.storage")
        }
        scope if is_scope(scope) => is_pod || computes,
        _ => true,
    }
}

/// The number of the quota's resources that a scope does not apply to.
fn count_unsupported(spec: &Value, scope: &str) -> usize {
    let names = map(&spec["hard"]).map(|(name, _)| name);
    names
        .filter(|name| amounts::is_quota(name) && !applies_to(scope, name))
        .count()
}

fn conflicts(scopes: &[&str], spec: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    for pair in PAIRS {
        if pair.iter().all(|scope| scopes.contains(scope)) {
            errors.push(Error::invalid(
                path,
                spec["scopes"].clone(),
                "conflicting scopes",
            ));
        }
    }
}

fn scopes(spec: &Value, errors: &mut Vec<Error>) {
    let (path, scopes): (_, Vec<&str>) = (
        SPEC.child("scopes"),
        items(&spec["scopes"]).iter().map(text).collect(),
    );
    let mut reject = |detail| errors.push(Error::invalid(&path, spec["scopes"].clone(), detail));
    for scope in &scopes {
        if !is_scope(scope) {
            reject("unsupported scope");
        }
        for _ in 0..count_unsupported(spec, scope) {
            reject("unsupported scope applied to resource");
        }
    }
    conflicts(&scopes, spec, &path, errors);
}

/// Kubernetes leaves the index out of its paths.
fn selector(spec: &Value, errors: &mut Vec<Error>) {
    let path = SPEC.child("scopeSelector.matchExpressions");
    let all = items(&spec["scopeSelector"]["matchExpressions"]);
    for one in all {
        let (scope, operator) = (text(&one["scopeName"]), text(&one["operator"]));
        if !is_scope(scope) {
            errors.push(Error::invalid(
                &path.child("scopeName"),
                scope,
                "unsupported scope",
            ));
        }
        for _ in 0..count_unsupported(spec, scope) {
            let shown = shown("ScopeSelector", &spec["scopeSelector"]);
            errors.push(Error::invalid_shown(
                &path,
                shown,
                "unsupported scope applied to resource",
            ));
        }
        let only_exists =
            PAIRS.as_flattened().contains(&scope) || scope == "CrossNamespacePodAffinity";
        if only_exists && operator != "Exists" {
            let detail = "must be 'Exists' when scope is any of ResourceQuotaScopeTerminating, \
                          ResourceQuotaScopeNotTerminating, ResourceQuotaScopeBestEffort, ResourceQuotaScopeNotBestEffort or \
                          ResourceQuotaScopeCrossNamespacePodAffinity";
            errors.push(Error::invalid(&path.child("operator"), operator, detail));
        }
        let (values, at) = (items(&one["values"]), path.child("values"));
        match operator {
            "In" | "NotIn" if values.is_empty() => {
                let detail = "must be at least one value when `operator` is 'In' or 'NotIn' for scope selector";
                errors.push(Error::required(&at, detail));
            }
            "Exists" | "DoesNotExist" if !values.is_empty() => {
                let detail = "must be no value when `operator` is 'Exist' or 'DoesNotExist' for scope selector";
                errors.push(Error::invalid(&at, values.to_vec(), detail));
            }
            "In" | "NotIn" | "Exists" | "DoesNotExist" => {}
            other => {
                let detail = "not a valid selector operator";
                errors.push(Error::invalid(&path.child("operator"), other, detail));
            }
        }
    }
    let scopes: Vec<&str> = all.iter().map(|one| text(&one["scopeName"])).collect();
    conflicts(&scopes, spec, &path, errors);
}
