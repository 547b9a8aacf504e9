//! The status of a ResourceQuota, recomputed from the objects of its namespace.

#[cfg(test)]
mod tests;

use std::borrow::Borrow;

use jiff::Timestamp;
use serde_json::{Map, Value};

use super::evaluator::{ALIASES, Evaluator, count};
use crate::resource_list::{self, ResourceList};
use crate::unstructured::map;

/// The evaluators that track a resource in a quota's `spec.hard`, without duplicates.
#[must_use]
pub fn evaluators(quota: &Value) -> Vec<Evaluator> {
    let mut found = Vec::new();
    for (name, _) in map(&quota["spec"]["hard"]) {
        let object_count = match name.strip_prefix("count/") {
            Some(counted) => Some(counted.split_once('.').unwrap_or((counted, ""))),
            None => ALIASES
                .contains(&name.as_str())
                .then_some((name.as_str(), "")),
        };
        let candidates = [
            Evaluator::Pods,
            Evaluator::Services,
            Evaluator::VolumeClaims,
            Evaluator::DeviceClaims,
        ];
        let counter =
            object_count.and_then(|(resource, group)| Evaluator::for_resource(group, resource));
        for evaluator in candidates.into_iter().chain(counter) {
            if evaluator.tracks(name) && !found.contains(&evaluator) {
                found.push(evaluator);
            }
        }
    }
    found
}

/// The status that a quota should have: the limits of its spec and their current usage.
///
/// `objects` returns the objects in the quota's namespace for one of its [`evaluators`], or `None` if they cannot be
/// listed, in which case the previous usage is kept.
pub fn status<O: Borrow<Value>>(
    quota: &Value,
    objects: impl Fn(&Evaluator) -> Option<Vec<O>>,
    now: Timestamp,
) -> Value {
    let hard = resource_list::from_json(&quota["spec"]["hard"]);
    let mut counted = ResourceList::new();
    for evaluator in evaluators(quota) {
        let Some(objects) = objects(&evaluator) else {
            continue;
        };
        let names = hard.keys().filter(|name| evaluator.tracks(name));
        let mut sum: ResourceList = names.map(|name| (name.clone(), count(0))).collect();
        for object in objects.iter().map(O::borrow) {
            if evaluator.is_in_scope(quota, object) {
                let mut usage = evaluator.usage(object, now);
                usage.retain(|name, _| sum.contains_key(name));
                resource_list::add(&mut sum, &usage);
            }
        }
        resource_list::add(&mut counted, &sum);
    }
    let mut used = resource_list::from_json(&quota["status"]["used"]);
    used.retain(|name, _| hard.contains_key(name));
    used.extend(counted);
    let mut status = Map::new();
    for (field, list) in [("hard", &hard), ("used", &used)] {
        if !list.is_empty() {
            status.insert(field.to_owned(), resource_list::to_json(list));
        }
    }
    status.into()
}

/// Whether `status` differs from the quota's current one by more than notation.
#[must_use]
pub fn status_differs(quota: &Value, status: &Value) -> bool {
    ["hard", "used"]
        .into_iter()
        .any(|field| !resource_list::equal(&quota["status"][field], &status[field]))
}
