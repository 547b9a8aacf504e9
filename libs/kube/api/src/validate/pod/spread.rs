//! Validation of topology spread constraints.

use std::collections::{HashMap, HashSet};

use serde_json::Value;

use super::{Pod, affinity, before};
use crate::status::field::{Error, Path};
use crate::unstructured::{int, is_set, items, map, text};
use crate::validate::meta::{invalid_each, selector};
use crate::validate::name;

const ACTIONS: [&str; 2] = ["DoNotSchedule", "ScheduleAnyway"];

pub(super) fn check(pod: &Pod<'_>, path: &Path<'_>, errors: &mut Vec<Error>) {
    let all = items(&pod.spec["topologySpreadConstraints"]);
    let last: HashMap<_, _> = all.iter().map(identity).zip(0..).collect();
    let old = &pod.old["topologySpreadConstraints"];
    let was_older = before::any(old, |old| !merged(old, &Path::EMPTY).is_empty());
    let was_wrong = before::any(old, |old| {
        !selector(&old["labelSelector"], &Path::EMPTY).is_empty()
    });
    for (at, one) in all.iter().enumerate() {
        let path = path.index(at);
        positive(int(&one["maxSkew"]), &path.child("maxSkew"), errors);
        let (topology, action) = identity(one);
        if topology.is_empty() {
            errors.push(Error::required(
                &path.child("topologyKey"),
                "can not be empty",
            ));
        }
        if !ACTIONS.contains(&action) {
            errors.push(Error::not_supported(
                &path.child("whenUnsatisfiable"),
                action,
                ACTIONS,
            ));
        }
        if last[&(topology, action)] > at {
            let at = path.child("{topologyKey, whenUnsatisfiable}");
            errors.push(Error::duplicate(&at, format!("{{{topology}, {action}}}")));
        }
        if is_set(&one["minDomains"]) {
            let (min, at) = (int(&one["minDomains"]), path.child("minDomains"));
            positive(min, &at, errors);
            if action != ACTIONS[0] {
                let detail = format!(
                    "can only use minDomains if whenUnsatisfiable={}, not {action}",
                    ACTIONS[0]
                );
                errors.push(Error::invalid(&at, min, detail));
            }
        }
        for field in ["nodeAffinityPolicy", "nodeTaintsPolicy"] {
            let known = ["Honor", "Ignore"];
            if is_set(&one[field]) && !known.contains(&text(&one[field])) {
                errors.push(Error::not_supported(
                    &path.child(field),
                    text(&one[field]),
                    known,
                ));
            }
        }
        if was_older {
            older_keys(one, &path, errors);
        } else {
            errors.extend(merged(one, &path));
        }
        if !was_wrong {
            errors.extend(selector(
                &one["labelSelector"],
                &path.child("labelSelector"),
            ));
        }
    }
}

/// The pair that must be unique among constraints.
fn identity(one: &Value) -> (&str, &str) {
    (text(&one["topologyKey"]), text(&one["whenUnsatisfiable"]))
}

fn positive(number: i64, path: &Path<'_>, errors: &mut Vec<Error>) {
    if number <= 0 {
        errors.push(Error::invalid(path, number, "must be greater than zero"));
    }
}

/// Validates `matchLabelKeys`. Since 1.34, their values are merged into the selector.
fn merged(one: &Value, path: &Path<'_>) -> Vec<Error> {
    let mut problems = Vec::new();
    affinity::keys(
        &one["matchLabelKeys"],
        &Value::Null,
        &one["labelSelector"],
        path,
        &mut problems,
    );
    problems
}

/// The rule for these keys before 1.34.
fn older_keys(one: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (keys, selector, path) = (
        items(&one["matchLabelKeys"]),
        &one["labelSelector"],
        path.child("matchLabelKeys"),
    );
    if !keys.is_empty() && !is_set(selector) {
        let detail = "must not be specified when labelSelector is not set";
        errors.push(Error::forbidden(&path, detail));
    }
    let expressions = items(&selector["matchExpressions"])
        .iter()
        .map(|one| text(&one["key"]));
    let known: HashSet<&str> = map(&selector["matchLabels"])
        .map(|(key, _)| &**key)
        .chain(expressions)
        .collect();
    for (at, key) in keys.iter().map(text).enumerate() {
        let path = path.index(at);
        errors.extend(invalid_each(name::qualified(key), &path, key));
        if known.contains(&key) {
            let detail = "exists in both matchLabelKeys and labelSelector";
            errors.push(Error::invalid(&path, key, detail));
        }
    }
}
