//! `ExtendedResourceToleration` admission plugin: a pod that requests an extended resource gets a toleration for the
//! taint of the same name, which keeps other pods off those nodes.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::admission::plugin::{Lookup, Plugin};
use crate::admission::request::{Operation, Request};
use crate::admission::unstructured;
use crate::fault::Result;

/// The plugin's name.
pub(crate) const NAME: &str = "ExtendedResourceToleration";

/// The `ExtendedResourceToleration` admission plugin.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ExtendedResourceToleration;

impl Plugin for ExtendedResourceToleration {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, operation: Operation) -> bool {
        matches!(operation, Operation::Create | Operation::Update)
    }

    fn admit(&self, request: &Request<'_>, object: &mut Value, _: &dyn Lookup) -> Result<()> {
        if !request.is_main_resource("", "pods") {
            return Ok(());
        }
        let containers = ["containers", "initContainers"].iter();
        let containers = containers.flat_map(|field| unstructured::items(&object["spec"][*field]));
        let names = containers.flat_map(|it| unstructured::map(&it["resources"]["requests"]));
        let names: BTreeSet<String> = names
            .map(|(name, _)| name.clone())
            .filter(|name| is_extended(name))
            .collect();
        for name in names {
            let ours = json!({"key": name, "operator": "Exists", "effect": "NoSchedule"});
            let is_same = |found: &Value| {
                let fields = ["key", "operator", "effect", "value"];
                let text = |of: &Value, field: &str| unstructured::text(&of[field]).to_owned();
                fields
                    .iter()
                    .all(|field| text(found, field) == text(&ours, field))
            };
            let list =
                unstructured::list_mut(unstructured::field_mut(object, "spec"), "tolerations");
            let mut exists = false;
            for found in list.iter_mut().filter(|found| is_same(found)) {
                found.clone_from(&ours);
                exists = true;
            }
            if !exists {
                list.push(ours);
            }
        }
        Ok(())
    }
}

/// Whether this is the name of an extended resource.
fn is_extended(name: &str) -> bool {
    name.contains('/') && !name.contains("kubernetes.io/") && !name.starts_with("requests.")
}
