//! `PodResizeValidator` admission plugin: rejects an in-place pod resize that exceeds the node's allocatable resources.

use api::pod_resources::{self, Field, JsonPod, Options};
use api::resource_list;
use api::status::text::quote;
use serde_json::Value;

use super::plugin::{Lookup, Plugin};
use super::request::{Operation, Request};
use super::unstructured;
use crate::fault::{Result, Status};

/// The plugin's name.
pub(crate) const NAME: &str = "PodResizeValidator";

/// The `PodResizeValidator` admission plugin.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct PodResizeValidator;

impl Plugin for PodResizeValidator {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, operation: Operation) -> bool {
        operation == Operation::Update
    }

    fn validate(
        &self,
        request: &Request<'_>,
        object: Option<&Value>,
        lookup: &dyn Lookup,
    ) -> Result<()> {
        let is_resize = request.is_of("", "pods") && request.subresource == "resize";
        let Some(pod) = object.filter(|_| is_resize) else {
            return Ok(());
        };
        let name = unstructured::text(&pod["spec"]["nodeName"]);
        let generation = |of: &Value| of["metadata"]["generation"].as_i64();
        if name.is_empty() || generation(pod) == generation(request.previous()) {
            return Ok(());
        }
        let Some(node) = lookup.get("", "nodes", "", name) else {
            return Err(request.forbidden(object, format!("node {} not found", quote(name))));
        };
        let system = unstructured::label(&node, "kubernetes.io/os");
        if let Some(system) = system.filter(|system| *system != "linux") {
            let why = format!(
                "pod resize is only supported on linux nodes, node {} is {}",
                quote(name),
                quote(system)
            );
            return Err(caused(
                request.forbidden(object, why),
                "UnsupportedPlatform",
            ));
        }
        let lacks = excess_requests(pod, &node);
        if lacks.is_empty() {
            return Ok(());
        }
        let why = format!(
            "node didn't have enough allocatable resources: {}",
            lacks.join("; ")
        );
        Err(caused(request.forbidden(object, why), "NodeCapacity"))
    }
}

/// Describes the pod's requests that exceed the node's allocatable resources.
fn excess_requests(pod: &Value, node: &Value) -> Vec<String> {
    let requested = pod_resources::total(&JsonPod::new(pod), Field::Requests, Options::default());
    let allocatable = resource_list::from_json(&node["status"]["allocatable"]);
    let mut lacks = Vec::new();
    for name in ["cpu", "memory"] {
        let needed = requested.get(name).cloned().unwrap_or_default();
        let available = allocatable.get(name).cloned().unwrap_or_default();
        if needed > available {
            let (needed, available) = match name {
                "cpu" => (needed.milli_value(), available.milli_value()),
                _ => (needed.value(), available.value()),
            };
            lacks.push(format!(
                "{name}, requested: {needed}, allocatable: {available}"
            ));
        }
    }
    lacks
}

fn caused(mut status: Status, reason: &str) -> Status {
    let cause = api::status::Cause {
        reason: reason.into(),
        ..api::status::Cause::default()
    };
    status.details.get_or_insert_default().causes.push(cause);
    status
}

#[cfg(test)]
mod tests;
