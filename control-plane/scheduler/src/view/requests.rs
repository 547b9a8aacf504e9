//! A pod's total resource requests, in the three forms that filtering and scoring use.

#[cfg(test)]
mod tests;

use api::pod_resources::{self, Field, Options, Resize};
use api::quantity::{Format, Quantity};
use api::resource_list::ResourceList;
use k8s_openapi::api::core::v1::Pod;
use reconcile::pod_resources::TypedPod;

use super::resources::Resources;

/// The CPU that scoring assumes for a container without a CPU request, in millicores.
const DEFAULT_MILLI_CPU: i64 = 100;
/// The memory that scoring assumes for a container without a memory request, in bytes.
const DEFAULT_MEMORY: i64 = 200 * 1024 * 1024;

/// A pod's total requests.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Requests {
    /// What must be free on a node. During a resize, the largest of spec and status counts.
    pub total: Resources,
    /// CPU and memory with defaults for missing requests: what the pod adds to its node's non-zero requests.
    pub load: (i64, i64),
    /// The requests, with the same defaults, that score the pod while it is being scheduled. As in Kubernetes,
    /// pod-level requests do not count here.
    pub expected: Resources,
}

/// Computes the requests of a pod.
#[must_use]
pub(crate) fn of(pod: &Pod) -> Requests {
    let pod = TypedPod(pod);
    let sum = |options| pod_resources::total(&pod, Field::Requests, options);
    let with_status = Options {
        resize: Resize::PodStatus,
        ..Options::default()
    };
    let total = sum(with_status);
    let defaults = default_requests();
    let mut missing = defaults.clone();
    if pod_resources::sets_pod_level(&pod, Field::Requests) {
        missing.retain(|name, _| !total.contains_key(name));
    }
    let load = Resources::of(&sum(Options {
        container_defaults: Some(&missing),
        ..with_status
    }));
    let expected = sum(Options {
        skip_pod_level: true,
        container_defaults: Some(&defaults),
        ..Options::default()
    });
    Requests {
        total: Resources::of(&total),
        load: (load.cpu, load.memory),
        expected: Resources::of(&expected),
    }
}

fn default_requests() -> ResourceList {
    ResourceList::from([
        (
            "cpu".to_owned(),
            Quantity::milli(DEFAULT_MILLI_CPU, Format::DecimalSi),
        ),
        (
            "memory".to_owned(),
            Quantity::new(DEFAULT_MEMORY, Format::DecimalSi),
        ),
    ])
}
