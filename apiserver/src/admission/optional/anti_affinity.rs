//! `LimitPodHardAntiAffinityTopology` admission plugin: restricts required pod anti-affinity to the hostname topology
//! key, so that a pod cannot exclude others from a whole zone.

use serde_json::Value;

use crate::admission::plugin::{Lookup, Plugin};
use crate::admission::request::{Operation, Request};
use crate::admission::unstructured;
use crate::fault::{Result, Status};
use crate::object;

/// The plugin's name.
pub(crate) const NAME: &str = "LimitPodHardAntiAffinityTopology";

const ALLOWED: &str = "kubernetes.io/hostname";

/// The `LimitPodHardAntiAffinityTopology` admission plugin.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LimitPodHardAntiAffinityTopology;

impl Plugin for LimitPodHardAntiAffinityTopology {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, operation: Operation) -> bool {
        matches!(operation, Operation::Create | Operation::Update)
    }

    fn validate(
        &self,
        request: &Request<'_>,
        object: Option<&Value>,
        _: &dyn Lookup,
    ) -> Result<()> {
        let Some(pod) = object.filter(|_| request.is_main_resource("", "pods")) else {
            return Ok(());
        };
        let affinity = &pod["spec"]["affinity"]["podAntiAffinity"];
        let terms =
            unstructured::items(&affinity["requiredDuringSchedulingIgnoredDuringExecution"]).iter();
        let mut keys = terms.map(|term| unstructured::text(&term["topologyKey"]));
        let Some(key) = keys.find(|key| *key != ALLOWED) else {
            return Ok(());
        };
        let why = format!(
            "affinity.PodAntiAffinity.RequiredDuringScheduling has TopologyKey {key} but only key {ALLOWED} \
             is allowed"
        );
        let (group, resource) = (request.group, request.resource);
        Err(Status::forbidden(group, resource, object::name(pod), why))
    }
}
