//! `Priority` admission plugin: resolves a pod's PriorityClass to its priority, and allows only one default class.

use std::sync::Arc;

use serde_json::Value;

use super::plugin::{Lookup, Plugin};
use super::request::{Operation, Request};
use super::unstructured;
use crate::fault::Result;
use crate::object;

/// The plugin's name.
pub(crate) const NAME: &str = "Priority";

const GROUP: &str = "scheduling.k8s.io";
const CLASSES: &str = "priorityclasses";

/// The `Priority` admission plugin. The classes `system-node-critical` and `system-cluster-critical` are ordinary
/// objects, which the server creates at startup.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Priority;

impl Plugin for Priority {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, operation: Operation) -> bool {
        operation != Operation::Connect
    }

    fn admit(&self, request: &Request<'_>, object: &mut Value, lookup: &dyn Lookup) -> Result<()> {
        if !request.is_main_resource("", "pods") {
            return Ok(());
        }
        match request.operation {
            Operation::Create => fill(request, object, lookup),
            Operation::Update => {
                for field in ["priority", "preemptionPolicy"] {
                    let kept = &request.previous()["spec"][field];
                    if object["spec"][field].is_null() && !kept.is_null() {
                        unstructured::set(
                            unstructured::field_mut(object, "spec"),
                            field,
                            Some(kept.clone()),
                        );
                    }
                }
                Ok(())
            }
            Operation::Delete | Operation::Connect => Ok(()),
        }
    }

    fn validate(
        &self,
        request: &Request<'_>,
        object: Option<&Value>,
        lookup: &dyn Lookup,
    ) -> Result<()> {
        let is_write = matches!(request.operation, Operation::Create | Operation::Update);
        let Some(class) = object.filter(|_| is_write && request.is_main_resource(GROUP, CLASSES))
        else {
            return Ok(());
        };
        let Some(found) = default_class(lookup).filter(|_| class["globalDefault"] == true) else {
            return Ok(());
        };
        let name = object::name(&found);
        if request.operation == Operation::Update && name == object::name(class) {
            return Ok(());
        }
        let why = format!(
            "PriorityClass {name} is already marked as default. Only one default can exist"
        );
        Err(request.forbidden(object, why))
    }
}

/// Returns the `globalDefault` PriorityClass; of several, the one with the lowest value.
fn default_class(lookup: &dyn Lookup) -> Option<Arc<Value>> {
    let mut classes = lookup.list_shared(GROUP, CLASSES, "");
    classes.retain(|class| class["globalDefault"] == true);
    let value = |class: &Arc<Value>| class["value"].as_i64().unwrap_or(0);
    classes.into_iter().min_by_key(value)
}

/// Sets the priority and preemption policy of a new pod.
fn fill(request: &Request<'_>, pod: &mut Value, lookup: &dyn Lookup) -> Result<()> {
    let named = unstructured::text(&pod["spec"]["priorityClassName"]).to_owned();
    let class = if named.is_empty() {
        default_class(lookup)
    } else {
        let found = lookup.get_shared(GROUP, CLASSES, "", &named);
        Some(found.ok_or_else(|| {
            let why = format!("no PriorityClass with name {named} was found");
            request.forbidden(Some(pod), why)
        })?)
    };
    let (name, computed, policy) = match &class {
        Some(class) => (
            object::name(class).to_owned(),
            class["value"].as_i64().unwrap_or(0),
            class["preemptionPolicy"].as_str(),
        ),
        None => (String::new(), 0, Some("PreemptLowerPriority")),
    };
    if let Some(given) = pod["spec"]["priority"]
        .as_i64()
        .filter(|it| *it != computed)
    {
        let why = format!(
            "the integer value of priority ({given}) must not be provided in pod spec; priority admission \
             controller computed {computed} from the given PriorityClass name"
        );
        return Err(request.forbidden(Some(pod), why));
    }
    if let (Some(given), Some(policy)) = (pod["spec"]["preemptionPolicy"].as_str(), policy)
        && given != policy
    {
        let why = format!(
            "the string value of PreemptionPolicy ({given}) must not be provided in pod spec; priority \
             admission controller computed {policy} from the given PriorityClass name"
        );
        return Err(request.forbidden(Some(pod), why));
    }
    let spec = unstructured::field_mut(pod, "spec");
    unstructured::set(spec, "priority", Some(computed.into()));
    let name = (!name.is_empty()).then(|| name.into());
    unstructured::set(spec, "priorityClassName", name);
    if let Some(policy) = policy {
        unstructured::set(spec, "preemptionPolicy", Some(policy.into()));
    }
    Ok(())
}

#[cfg(test)]
mod tests;
