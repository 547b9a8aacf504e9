//! Quota usage of pods: their count, requests and limits.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde_json::Value;

use super::evaluator::count;
use crate::pod_resources::{self, Field, JsonPod, Options, Resize};
use crate::resource_list::{self, ResourceList};
use crate::unstructured::{items, text};

const NAMES: [&str; 11] = [
    "count/pods",
    "cpu",
    "memory",
    "ephemeral-storage",
    "requests.cpu",
    "requests.memory",
    "requests.ephemeral-storage",
    "limits.cpu",
    "limits.memory",
    "limits.ephemeral-storage",
    "pods",
];
/// Resources that every container must set if a quota tracks them.
const REQUIRED: [&str; 6] = [
    "cpu",
    "memory",
    "requests.cpu",
    "requests.memory",
    "limits.cpu",
    "limits.memory",
];
const COMPUTE: [&str; 3] = ["cpu", "memory", "ephemeral-storage"];
pub(super) const DEVICE_CLASS: &str = "deviceclass.resource.kubernetes.io/";

/// Whether a resource name is outside the `kubernetes.io` namespace.
pub(super) fn is_third_party(name: &str) -> bool {
    name.contains('/') && !name.contains("kubernetes.io/")
}

/// Whether pods consume the quota resource `name`.
pub(super) fn tracks(name: &str) -> bool {
    let is_huge = ["hugepages-", "requests.hugepages-"]
        .iter()
        .any(|prefix| name.starts_with(prefix));
    NAMES.contains(&name) || is_huge || super::extended::tracks(name)
}

/// The usage of a pod. One that is terminal, or past its deletion grace period, counts only for `count/pods`.
pub(super) fn usage(pod: &Value, now: Timestamp) -> ResourceList {
    let mut used = ResourceList::from([("count/pods".to_owned(), count(1))]);
    if is_active(pod, now) {
        let options = Options {
            resize: Resize::ContainerStatus,
            ..Options::default()
        };
        let total = |field| pod_resources::total(&JsonPod::new(pod), field, options);
        let (requests, limits) = (total(Field::Requests), total(Field::Limits));
        used.extend(compute_usage(&requests, &limits));
    }
    used
}

fn is_active(pod: &Value, now: Timestamp) -> bool {
    if matches!(text(&pod["status"]["phase"]), "Failed" | "Succeeded") {
        return false;
    }
    let deleted: Option<Timestamp> = text(&pod["metadata"]["deletionTimestamp"]).parse().ok();
    let grace = pod["metadata"]["deletionGracePeriodSeconds"].as_i64();
    let (Some(deleted), Some(grace)) = (deleted, grace) else {
        return true;
    };
    now.as_second() <= deleted.as_second().saturating_add(grace)
}

/// Maps requests and limits to quota resource names.
fn compute_usage(requests: &ResourceList, limits: &ResourceList) -> ResourceList {
    let mut used = ResourceList::from([("pods".to_owned(), count(1))]);
    for (name, request) in requests {
        let is_compute = COMPUTE.contains(&name.as_str());
        let is_huge = name.starts_with("hugepages-");
        let is_extended = is_third_party(name) && !name.starts_with("requests.");
        if is_compute || is_huge {
            used.insert(name.clone(), request.clone());
        }
        if is_compute || is_huge || is_extended || name.starts_with(DEVICE_CLASS) {
            used.insert(format!("requests.{name}"), request.clone());
        }
    }
    for (name, limit) in limits {
        if COMPUTE.contains(&name.as_str()) {
            used.insert(format!("limits.{name}"), limit.clone());
        }
    }
    used
}

/// The error message naming the containers that do not set a tracked resource, if there are any.
pub(super) fn missing_resources(pod: &Value, tracked: &[String]) -> Option<String> {
    if pod_resources::has_pod_level(&JsonPod::new(pod)) {
        return None;
    }
    let required = tracked.iter().map(String::as_str);
    let required: BTreeSet<&str> = required.filter(|name| REQUIRED.contains(name)).collect();
    let mut missing: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for field in ["containers", "initContainers"] {
        for container in items(&pod["spec"][field]).iter() {
            let of = |kind: &str| resource_list::from_json(&container["resources"][kind]);
            let specified = compute_usage(&of("requests"), &of("limits"));
            for name in required
                .iter()
                .filter(|name| !specified.contains_key(**name))
            {
                let container = text(&container["name"]);
                missing.entry(name).or_default().insert(container);
            }
        }
    }
    let messages = missing.into_iter().map(|(name, containers)| {
        let containers: Vec<&str> = containers.into_iter().collect();
        format!("{name} for: {}", containers.join(","))
    });
    let messages: Vec<String> = messages.collect();
    (!messages.is_empty()).then(|| format!("must specify {}", messages.join("; ")))
}
