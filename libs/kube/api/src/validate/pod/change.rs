//! Pod update validation. Only images, deadlines and added tolerations may change and, while the pod has scheduling
//! gates, its node selector and node affinity.

use std::collections::HashSet;

use serde_json::{Value, json};

use super::{SPEC, annotations, toleration, validate_pod};
use crate::status::field::{Error, Path};
use crate::status::text::json as as_json;
use crate::unstructured::{int, is_set, items, map, text};
use crate::validate::shown::shown;
use crate::validate::{diff, name};

const LISTS: [&str; 2] = ["containers", "initContainers"];
const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";
const ALLOWED: &str = "pod updates may not change fields other than `spec.containers[*].image`,`spec.initContainers[*].image`,\
                       `spec.activeDeadlineSeconds`,`spec.tolerations` (only additions to existing tolerations),\
                       `spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)";

/// Validates a pod update.
pub(in crate::validate) fn update(new: &Value, old: &Value) -> Vec<Error> {
    let mut errors = own_and_annotations(new, old);
    let (spec, before) = (&new["spec"], &old["spec"]);
    for list in LISTS {
        let (now, path) = (items(&spec[list]), SPEC.child(list));
        if now.len() != items(&before[list]).len() {
            let detail = "pod updates may not add or remove containers";
            errors.push(Error::forbidden(&path, detail));
            return errors;
        }
        for (at, container) in now.iter().enumerate() {
            let path = path.index(at);
            if text(&container["image"]).is_empty() {
                errors.push(Error::required(&path.child("image"), ""));
            }
            super::container::trimmed(container, &path, &mut errors);
        }
    }
    if deadline(spec, before, &mut errors) {
        return errors;
    }
    tolerations(spec, before, &mut errors);
    gates(spec, before, &mut errors);
    if diff::same(spec, before) {
        return errors;
    }
    let mut rest = spec.clone();
    if items(&spec["containers"]).is_empty() {
        rest["containers"] = Value::Null;
    }
    for list in LISTS {
        for (at, container) in rest[list].as_array_mut().into_iter().flatten().enumerate() {
            container["image"] = before[list][at]["image"].clone();
        }
    }
    for field in ["activeDeadlineSeconds", "schedulingGates", "tolerations"] {
        keep(&mut rest, before, field);
    }
    let grace = "terminationGracePeriodSeconds";
    if int(&before[grace]) < 0 && rest[grace] == 1 {
        keep(&mut rest, before, grace);
    }
    if !items(&before["schedulingGates"]).is_empty() {
        nodes(&mut rest, before, &mut errors);
    }
    if !diff::same(&rest, before) {
        let detail = format!("{ALLOWED}\n{}", diff::of("PodSpec", before, &rest));
        errors.push(Error::forbidden(&SPEC, detail));
    }
    errors
}

/// Validates the new pod, and the changes to its annotations.
pub(super) fn own_and_annotations(new: &Value, old: &Value) -> Vec<Error> {
    let mut errors = validate_pod(new, old);
    annotations::changed(new, old, &mut errors);
    errors
}

/// Restores a field's old value.
fn keep(spec: &mut Value, before: &Value, field: &str) {
    if let Some(spec) = spec.as_object_mut() {
        match before.get(field) {
            Some(value) => spec.insert(field.to_owned(), value.clone()),
            None => spec.remove(field),
        };
    }
}

/// Checks that `activeDeadlineSeconds` only decreases. Returns whether validation stops here.
fn deadline(spec: &Value, before: &Value, errors: &mut Vec<Error>) -> bool {
    let path = SPEC.child("activeDeadlineSeconds");
    let [now, was] = [spec, before].map(|of| of["activeDeadlineSeconds"].as_i64());
    let max = i64::from(i32::MAX);
    match (now, was) {
        (Some(now), _) if !(0..=max).contains(&now) => {
            errors.push(Error::invalid(&path, now, name::range(0, max)));
            true
        }
        (Some(now), Some(was)) if was < now => {
            let detail = "must be less than or equal to previous value";
            errors.push(Error::invalid(&path, now, detail));
            true
        }
        (None, Some(_)) => {
            let detail = "must not update from a positive integer to nil value";
            errors.push(Error::invalid(&path, Value::Null, detail));
            false
        }
        _ => false,
    }
}

/// Tolerations may be added; existing ones may change only `tolerationSeconds`.
fn tolerations(spec: &Value, before: &Value, errors: &mut Vec<Error>) {
    let path = SPEC.child("tolerations");
    let without_time = |one: &Value| {
        let fields = map(one).filter(|(key, _)| *key != "tolerationSeconds");
        fields
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect::<Vec<_>>()
    };
    let now: HashSet<_> = items(&spec["tolerations"])
        .iter()
        .map(without_time)
        .collect();
    if items(&before["tolerations"])
        .iter()
        .all(|old| now.contains(&without_time(old)))
    {
        toleration::all(&spec["tolerations"], before, &path, errors);
    } else {
        let detail = "existing toleration can not be modified except its tolerationSeconds";
        errors.push(Error::forbidden(&path, detail));
    }
}

/// Scheduling gates may only be removed.
fn gates(spec: &Value, before: &Value, errors: &mut Vec<Error>) {
    let path = SPEC.child("schedulingGates");
    let gates = items(&spec["schedulingGates"]);
    for (at, gate) in gates.iter().enumerate() {
        let is_last = !gates[at + 1..].contains(gate);
        if is_last && !items(&before["schedulingGates"]).contains(gate) {
            let detail = format!(
                "only deletion is allowed, but found new scheduling gate '{}'",
                text(&gate["name"])
            );
            errors.push(Error::forbidden(&path.index(at).child("name"), detail));
        }
    }
}

/// A gated pod's node selection may only be narrowed. Restores the old values in `rest`.
fn nodes(rest: &mut Value, before: &Value, errors: &mut Vec<Error>) {
    let (selector, was) = (&rest["nodeSelector"], &before["nodeSelector"]);
    if map(was).any(|(key, value)| selector[key] != *value) {
        let detail = "only additions to spec.nodeSelector are allowed (no mutations or deletions)";
        let shown = as_json(selector);
        errors.push(Error::invalid_shown(
            &SPEC.child("nodeSelector"),
            shown,
            detail,
        ));
    }
    keep(rest, before, "nodeSelector");
    let (requested, was) = (
        &rest["affinity"]["nodeAffinity"],
        &before["affinity"]["nodeAffinity"],
    );
    if requested == was {
        return;
    }
    terms(
        &requested[REQUIRED]["nodeSelectorTerms"],
        &was[REQUIRED]["nodeSelectorTerms"],
        errors,
    );
    let others = ["podAffinity", "podAntiAffinity"].map(|field| is_set(&rest["affinity"][field]));
    if !is_set(&before["affinity"]) && others == [false, false] {
        keep(rest, before, "affinity");
        return;
    }
    if !is_set(&rest["affinity"]) {
        rest["affinity"] = json!({});
    }
    keep(&mut rest["affinity"], &before["affinity"], "nodeAffinity");
}

fn terms(now: &Value, before: &Value, errors: &mut Vec<Error>) {
    let path = SPEC.child("affinity.nodeAffinity");
    let path = path.child(REQUIRED);
    let path = path.child("nodeSelectorTerms");
    let (terms, before) = (items(now), items(before));
    if before.is_empty() {
        return;
    }
    if terms.len() != before.len() {
        let detail = "no additions/deletions to non-empty NodeSelectorTerms list are allowed";
        errors.push(Error::invalid_shown(
            &path,
            shown("NodeSelectorTerm", now),
            detail,
        ));
        return;
    }
    let lists = ["matchExpressions", "matchFields"];
    for (at, (now, was)) in terms.iter().zip(before).enumerate() {
        let is_empty = |of: &Value| lists.iter().all(|list| items(&of[*list]).is_empty());
        let has_all = lists
            .iter()
            .all(|list| items(&now[*list]).starts_with(items(&was[*list])));
        if is_empty(was) && !is_empty(now) || !has_all {
            let detail = "only additions are allowed (no mutations or deletions)";
            errors.push(Error::invalid_shown(
                &path.index(at),
                shown("NodeSelectorTerm", now),
                detail,
            ));
        }
    }
}

/// Validates an update of ephemeral containers. Existing ones are immutable.
pub(in crate::validate) fn ephemeral(new: &Value, old: &Value) -> Vec<Error> {
    if annotations::is_mirror(&old["metadata"]) {
        let detail = "static pods do not support ephemeral containers";
        return vec![Error::forbidden(&Path::new(""), detail)];
    }
    let mut errors = own_and_annotations(new, old);
    let list = "ephemeralContainers";
    let path = SPEC.child(list);
    for was in items(&old["spec"][list]) {
        let name = crate::status::text::quote(text(&was["name"]));
        let found = items(&new["spec"][list])
            .iter()
            .rfind(|now| now["name"] == was["name"]);
        let detail = match found {
            None => format!("existing ephemeral containers {name} may not be removed\n"),
            Some(now) if diff::same(was, now) => continue,
            Some(now) => {
                let diff = diff::of("EphemeralContainer", was, now);
                format!("existing ephemeral containers {name} may not be changed\n{diff}")
            }
        };
        errors.push(Error::forbidden(&path, detail));
    }
    errors
}
