//! The QoS class of a pod (Kubernetes' `ComputePodQOS`).

#[cfg(test)]
mod tests;

use serde_json::Value;

use crate::pod_resources::{JsonPod, has_pod_level};
use crate::unstructured::items;
use crate::validate::amounts;

/// The QoS class: `Guaranteed` if all containers have equal requests and limits for CPU and memory, `BestEffort` if
/// none has any, and otherwise `Burstable`.
#[must_use]
pub fn qos_class(spec: &Value) -> &'static str {
    if has_pod_level(&JsonPod::from_spec(spec)) {
        return class(&spec["resources"]);
    }
    let lists = [&spec["initContainers"], &spec["containers"]];
    let containers = lists.into_iter().flat_map(items);
    common(containers.map(|container| class(&container["resources"])))
}

/// The class that all have.
fn common(mut classes: impl Iterator<Item = &'static str>) -> &'static str {
    let first = classes.next().unwrap_or("BestEffort");
    if classes.all(|class| class == first) {
        first
    } else {
        "Burstable"
    }
}

fn class(resources: &Value) -> &'static str {
    common(["cpu", "memory"].into_iter().map(|name| {
        let [requested, max] =
            ["requests", "limits"].map(|list| amounts::amount(&resources[list][name]));
        match requested == max {
            false => "Burstable",
            true if requested.is_zero() => "BestEffort",
            true => "Guaranteed",
        }
    }))
}
