//! `TaintNodesByCondition` admission plugin: taints a new Node as not ready, so that no pod is scheduled on it yet.

use serde_json::{Value, json};

use super::plugin::{Lookup, Plugin};
use super::request::{Operation, Request};
use super::unstructured;
use crate::fault::Result;

/// The plugin's name.
pub(crate) const NAME: &str = "TaintNodesByCondition";

const NOT_READY: &str = "node.kubernetes.io/not-ready";

/// The `TaintNodesByCondition` admission plugin.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct TaintNodesByCondition;

impl Plugin for TaintNodesByCondition {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, operation: Operation) -> bool {
        operation == Operation::Create
    }

    fn admit(&self, request: &Request<'_>, object: &mut Value, _: &dyn Lookup) -> Result<()> {
        if !request.is_main_resource("", "nodes") {
            return Ok(());
        }
        let is_ours = |taint: &Value| taint["key"] == NOT_READY && taint["effect"] == "NoSchedule";
        let taints = unstructured::list_mut(unstructured::field_mut(object, "spec"), "taints");
        if !taints.iter().any(is_ours) {
            taints.push(json!({"key": NOT_READY, "effect": "NoSchedule"}));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
