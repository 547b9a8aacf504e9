//! Validation of node affinity, pod affinity and pod anti-affinity.

use std::collections::{HashMap, HashSet};

use serde_json::Value;

use super::{Pod, node_term};
use crate::status::field::{Error, Path};
use crate::unstructured::{int, is_set, items, text};
use crate::validate::meta::{invalid_each, lenient_selector, selector};
use crate::validate::name;

const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";
const PREFERRED: &str = "preferredDuringSchedulingIgnoredDuringExecution";

pub(super) fn check(pod: &Pod<'_>, path: &Path<'_>, errors: &mut Vec<Error>) {
    let affinity = &pod.spec["affinity"];
    nodes(
        pod,
        &affinity["nodeAffinity"],
        &path.child("nodeAffinity"),
        errors,
    );
    for field in ["podAffinity", "podAntiAffinity"] {
        let (of, path) = (&affinity[field], path.child(field));
        let at = path.child(REQUIRED);
        for (index, one) in items(&of[REQUIRED]).iter().enumerate() {
            term(pod, one, &at.index(index), errors);
        }
        let at = path.child(PREFERRED);
        for (index, one) in items(&of[PREFERRED]).iter().enumerate() {
            let at = at.index(index);
            weight(one, &at, errors);
            term(
                pod,
                &one["podAffinityTerm"],
                &at.child("podAffinityTerm"),
                errors,
            );
        }
    }
}

fn weight(of: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let weight = int(&of["weight"]);
    if !(1..=100).contains(&weight) {
        let detail = "must be in the range 1-100";
        errors.push(Error::invalid(&path.child("weight"), weight, detail));
    }
}

fn nodes(pod: &Pod<'_>, of: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    if is_set(&of[REQUIRED]) {
        let had =
            node_term::has_invalid_label_value(&pod.old["affinity"]["nodeAffinity"][REQUIRED]);
        node_term::selector(&of[REQUIRED], had, &path.child(REQUIRED), errors);
    }
    let path = path.child(PREFERRED);
    for (at, one) in items(&of[PREFERRED]).iter().enumerate() {
        let path = path.index(at);
        weight(one, &path, errors);
        node_term::term(&one["preference"], true, &path.child("preference"), errors);
    }
}

const SELECTORS: [&str; 2] = ["labelSelector", "namespaceSelector"];

fn term(pod: &Pod<'_>, term: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    for field in SELECTORS {
        let at = path.child(field);
        let problems = selector(&term[field], &at);
        if problems.is_empty() || !had_invalid_selector(pod.old) {
            errors.extend(problems);
        } else {
            errors.extend(lenient_selector(&term[field], &at));
        }
    }
    for namespace in items(&term["namespaces"]).iter().map(text) {
        errors.extend(invalid_each(
            name::label(namespace),
            &path.child("namespace"),
            namespace,
        ));
    }
    let (with, without) = (&term["matchLabelKeys"], &term["mismatchLabelKeys"]);
    keys(with, without, &term["labelSelector"], path, errors);
    let (topology, at) = (text(&term["topologyKey"]), path.child("topologyKey"));
    if topology.is_empty() {
        errors.push(Error::required(&at, "can not be empty"));
    }
    errors.extend(invalid_each(name::qualified(topology), &at, topology));
}

fn had_invalid_selector(old: &Value) -> bool {
    let kinds = ["podAffinity", "podAntiAffinity"].map(|field| &old["affinity"][field]);
    let mut terms = kinds.into_iter().flat_map(|of| {
        let preferred = items(&of[PREFERRED])
            .iter()
            .map(|one| &one["podAffinityTerm"]);
        items(&of[REQUIRED]).iter().chain(preferred)
    });
    terms.any(|term| {
        SELECTORS
            .iter()
            .any(|field| !selector(&term[*field], &Path::EMPTY).is_empty())
    })
}

/// Validates `matchLabelKeys` and `mismatchLabelKeys`, which must not repeat the selector's keys.
pub(super) fn keys(
    with: &Value,
    without: &Value,
    selector: &Value,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    for (field, keys) in [("matchLabelKeys", with), ("mismatchLabelKeys", without)] {
        let (keys, at) = (items(keys), path.child(field));
        if !keys.is_empty() && !is_set(selector) {
            let detail = "must not be specified when labelSelector is not set";
            errors.push(Error::forbidden(&at, detail));
            continue;
        }
        for (index, key) in keys.iter().map(text).enumerate() {
            errors.extend(invalid_each(name::qualified(key), &at.index(index), key));
        }
    }
    // The pod's label values have already been appended to the expressions.
    let labels = crate::unstructured::map(&selector["matchLabels"]);
    let mut known: HashSet<&str> = labels.map(|(key, _)| &**key).collect();
    let last: HashMap<&str, usize> = items(with).iter().map(text).zip(0..).collect();
    for key in items(&selector["matchExpressions"])
        .iter()
        .map(|one| text(&one["key"]))
    {
        let is_repeated = !known.insert(key);
        if let Some(&at) = last.get(key).filter(|_| is_repeated) {
            let detail = "exists in both matchLabelKeys and labelSelector";
            errors.push(Error::invalid(&path.index(at), key, detail));
        }
    }
    let at = path.child("matchLabelKeys");
    let without: HashSet<&Value> = items(without).iter().collect();
    for (index, key) in items(with).iter().enumerate() {
        if without.contains(key) {
            let detail = "exists in both matchLabelKeys and mismatchLabelKeys";
            errors.push(Error::invalid(&at.index(index), text(key), detail));
        }
    }
}
