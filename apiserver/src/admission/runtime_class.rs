//! `RuntimeClass` admission plugin: applies a RuntimeClass's overhead, node selector and tolerations to its pods.

use api::resource_list;
use serde_json::Value;

use super::plugin::{Lookup, Plugin};
use super::request::{Operation, Request};
use super::unstructured;
use crate::fault::Result;

/// The plugin's name.
pub(crate) const NAME: &str = "RuntimeClass";

const OTHER_OVERHEAD: &str =
    "pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead";
const OWN_OVERHEAD: &str =
    "pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead";

/// The `RuntimeClass` admission plugin.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RuntimeClass;

impl Plugin for RuntimeClass {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, operation: Operation) -> bool {
        operation == Operation::Create
    }

    fn admit(&self, request: &Request<'_>, object: &mut Value, lookup: &dyn Lookup) -> Result<()> {
        if !request.is_main_resource("", "pods") {
            return Ok(());
        }
        let Some(class) = class_of(request, object, lookup)? else {
            return Ok(());
        };
        if class["overhead"].is_object() {
            let fixed = &class["overhead"]["podFixed"];
            let own = &object["spec"]["overhead"];
            let has_own = unstructured::map(own).next().is_some();
            if has_own && !resource_list::equal(own, fixed) {
                return Err(request.forbidden(Some(object), OTHER_OVERHEAD));
            }
            let fixed = fixed.is_object().then(|| fixed.clone());
            unstructured::set(unstructured::field_mut(object, "spec"), "overhead", fixed);
        }
        if class["scheduling"].is_object() {
            schedule(request, object, &class["scheduling"])?;
        }
        Ok(())
    }

    fn validate(
        &self,
        request: &Request<'_>,
        object: Option<&Value>,
        lookup: &dyn Lookup,
    ) -> Result<()> {
        let Some(pod) = object.filter(|_| request.is_main_resource("", "pods")) else {
            return Ok(());
        };
        let overhead = &pod["spec"]["overhead"];
        let class = class_of(request, pod, lookup)?;
        match class.filter(|class| class["overhead"].is_object()) {
            Some(class) if !resource_list::equal(&class["overhead"]["podFixed"], overhead) => {
                Err(request.forbidden(object, OTHER_OVERHEAD))
            }
            None if overhead.is_object() => Err(request.forbidden(object, OWN_OVERHEAD)),
            _ => Ok(()),
        }
    }
}

/// Returns the pod's RuntimeClass, if it names one.
fn class_of(request: &Request<'_>, pod: &Value, lookup: &dyn Lookup) -> Result<Option<Value>> {
    let Some(name) = pod["spec"]["runtimeClassName"].as_str() else {
        return Ok(None);
    };
    match lookup.get("node.k8s.io", "runtimeclasses", "", name) {
        Some(class) => Ok(Some(class)),
        None => {
            let name = api::status::text::quote(name);
            let why = format!("pod rejected: RuntimeClass {name} not found");
            Err(request.forbidden(Some(pod), why))
        }
    }
}

/// Merges the RuntimeClass's node selector and tolerations into the pod.
fn schedule(request: &Request<'_>, object: &mut Value, scheduling: &Value) -> Result<()> {
    for (key, wanted) in unstructured::map(&scheduling["nodeSelector"]) {
        let own = &object["spec"]["nodeSelector"][key];
        if !own.is_null() && own != wanted {
            let (own, wanted) = (unstructured::text(own), unstructured::text(wanted));
            let why = format!(
                "conflict: runtimeClass.scheduling.nodeSelector[{key}] = {wanted}; \
                 pod.spec.nodeSelector[{key}] = {own}"
            );
            return Err(request.forbidden(Some(object), why));
        }
        let selector =
            unstructured::map_mut(unstructured::field_mut(object, "spec"), "nodeSelector");
        selector.insert(key.clone(), wanted.clone());
    }
    let own = unstructured::items(&object["spec"]["tolerations"]).iter();
    let all: Vec<Value> = own
        .chain(unstructured::items(&scheduling["tolerations"]).iter())
        .cloned()
        .collect();
    let merged = merge(&all);
    let merged = (!merged.is_empty()).then(|| merged.into());
    unstructured::set(
        unstructured::field_mut(object, "spec"),
        "tolerations",
        merged,
    );
    Ok(())
}

/// Removes tolerations that another one covers. Of duplicates, the first is kept.
pub(super) fn merge(all: &[Value]) -> Vec<Value> {
    let mut merged: Vec<Value> = Vec::new();
    for (at, one) in all.iter().enumerate() {
        let later = all.get(at + 1..).unwrap_or_default();
        let is_covered = merged.iter().any(|by| covers(by, one))
            || later.iter().any(|by| by != one && covers(by, one));
        if !is_covered {
            merged.push(one.clone());
        }
    }
    merged
}

/// Whether a toleration tolerates all that another one does.
pub(super) fn covers(by: &Value, one: &Value) -> bool {
    if by == one {
        return true;
    }
    let covering = |key: &str| unstructured::text(&by[key]);
    let other = |key: &str| unstructured::text(&one[key]);
    let takes_all_keys = covering("key").is_empty() && covering("operator") == "Exists";
    if covering("key") != other("key") && !takes_all_keys {
        return false;
    }
    if covering("effect") != other("effect") && !covering("effect").is_empty() {
        return false;
    }
    if covering("effect") == "NoExecute"
        && let Some(most) = by["tolerationSeconds"].as_i64()
        && one["tolerationSeconds"]
            .as_i64()
            .is_none_or(|seconds| seconds > most)
    {
        return false;
    }
    match covering("operator") {
        "" | "Equal" => other("operator") == "Equal" && covering("value") == other("value"),
        "Exists" => true,
        _ => false,
    }
}

#[cfg(test)]
mod tests;
