//! `PodTopologyLabels` admission plugin: copies a node's topology labels to the pods bound to it.

use serde_json::Value;

use super::plugin::{Lookup, Plugin};
use super::request::{Operation, Request};
use super::unstructured;
use crate::fault::Result;

/// The plugin's name.
pub(crate) const NAME: &str = "PodTopologyLabels";

const LABELS: [&str; 2] = [
    "topology.kubernetes.io/zone",
    "topology.kubernetes.io/region",
];

/// The `PodTopologyLabels` admission plugin. Labels added to a `pods/binding` are copied to the pod when it is bound.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct PodTopologyLabels;

impl Plugin for PodTopologyLabels {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, operation: Operation) -> bool {
        operation == Operation::Create
    }

    fn admit(&self, request: &Request<'_>, object: &mut Value, lookup: &dyn Lookup) -> Result<()> {
        if !request.is_of("", "pods") {
            return Ok(());
        }
        let node = match request.subresource {
            "" => unstructured::text(&object["spec"]["nodeName"]),
            "binding" if object["target"]["kind"] == "Node" => {
                unstructured::text(&object["target"]["name"])
            }
            _ => "",
        };
        if node.is_empty() {
            return Ok(());
        }
        for (key, value) in LABELS.map(|key| (key, lookup.node_label(node, key))) {
            if let Some(value) = value {
                let labels =
                    unstructured::map_mut(unstructured::field_mut(object, "metadata"), "labels");
                labels.insert(key.to_owned(), value.into());
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
