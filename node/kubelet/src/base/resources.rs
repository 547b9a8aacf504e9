//! Resource requests and limits: QoS classes, and their conversion to CPU shares, quotas, memory limits and OOM scores.
//!
//! Source of the rules: Kubernetes, `pkg/apis/core/v1/helper/qos`, `pkg/kubelet/cm`, `pkg/kubelet/qos`.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

pub(crate) use api::pod_resources::QosClass as Class;
use api::pod_resources::{self, Field, Options};
use api::quantity::Quantity as Amount;
use k8s_openapi::api::core::v1::{Container, Pod, ResourceRequirements};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use proto::cri::LinuxContainerResources;
use reconcile::pod_resources::TypedPod;

use crate::base::pod::{Kind, PodExt};

/// The CFS period, in microseconds.
const PERIOD: i64 = 100_000;
/// The minimum CFS quota, in microseconds.
const MIN_QUOTA: i64 = 1000;
/// The minimum CPU shares.
const MIN_SHARES: i64 = 2;

/// Resources by name.
pub(crate) type List = BTreeMap<String, Quantity>;

/// A pod's QoS class, which never changes.
#[must_use]
pub(crate) fn class(pod: &Pod) -> Class {
    match pod.status().qos_class.as_deref() {
        Some("Guaranteed") => Class::Guaranteed,
        Some("Burstable") => Class::Burstable,
        Some("BestEffort") => Class::BestEffort,
        // A static pod has not passed the API server.
        _ => Class::of(&TypedPod(pod)),
    }
}

/// A quantity in milli-units; `None` if it is unset or zero.
#[must_use]
pub(crate) fn milli(list: Option<&List>, name: &str) -> Option<i64> {
    amount(list, name).map(|amount| amount.milli_value())
}

/// A quantity in whole units; `None` if it is unset or zero.
#[must_use]
pub(crate) fn whole(list: Option<&List>, name: &str) -> Option<i64> {
    amount(list, name).map(|amount| amount.value())
}

fn amount(list: Option<&List>, name: &str) -> Option<Amount> {
    let text = &list?.get(name)?.0;
    let amount = Amount::parse(text).ok()?;
    (!amount.is_zero()).then_some(amount)
}

/// Converts millicores to CPU shares.
#[must_use]
pub(crate) fn shares(milli: i64) -> i64 {
    (milli.saturating_mul(1024) / 1000).clamp(MIN_SHARES, 262_144)
}

/// Converts millicores to a CFS quota per [`PERIOD`].
#[must_use]
pub(crate) fn quota(milli: i64) -> i64 {
    (milli.saturating_mul(PERIOD) / 1000).max(MIN_QUOTA)
}

/// A container's CRI resources. `capacity` is the node's memory in bytes.
#[must_use]
pub(crate) fn of_container(
    pod: &Pod,
    container: &Container,
    capacity: i64,
) -> LinuxContainerResources {
    let resources = container.resources.clone().unwrap_or_default();
    let (requests, limits) = (resources.requests.as_ref(), resources.limits.as_ref());
    // Programs size themselves by their own cgroup, so a pod-level limit is repeated there.
    let pod_limits = pod.spec().resources.as_ref();
    let pod_limits = pod_limits.and_then(|resources| resources.limits.as_ref());
    let limit = milli(limits, "cpu").or(milli(pod_limits, "cpu"));
    let request = milli(requests, "cpu").or(if requests.is_some_and(|it| it.contains_key("cpu")) {
        Some(0)
    } else {
        limit
    });
    LinuxContainerResources {
        cpu_period: PERIOD,
        cpu_quota: limit.map_or(0, quota),
        cpu_shares: shares(request.unwrap_or(0)),
        memory_limit_in_bytes: whole(limits, "memory")
            .or(whole(pod_limits, "memory"))
            .unwrap_or(0),
        oom_score_adj: oom_score_adj(pod, container, capacity),
        ..LinuxContainerResources::default()
    }
}

/// A container's OOM score adjustment.
fn oom_score_adj(pod: &Pod, container: &Container, capacity: i64) -> i64 {
    let is_critical = pod
        .spec()
        .priority
        .is_some_and(|priority| priority >= 2_000_000_000);
    match class(pod) {
        _ if is_critical => -997,
        Class::Guaranteed => -997,
        Class::BestEffort => 1000,
        Class::Burstable => {
            let fraction =
                i128::from(protected_memory(pod, container)) * 1000 / i128::from(capacity.max(1));
            let fraction = i64::try_from(fraction).unwrap_or(1000);
            (1000 - fraction).clamp(3, 999)
        }
    }
}

/// The memory request that determines a container's OOM score. Containers share the pod-level remainder, and a sidecar
/// is not killed before all the containers that it serves.
fn protected_memory(pod: &Pod, container: &Container) -> i64 {
    let request = |of: Option<&ResourceRequirements>| {
        whole(of.and_then(|it| it.requests.as_ref()), "memory").unwrap_or(0)
    };
    let (spec, mut own) = (pod.spec(), request(container.resources.as_ref()));
    if pod
        .member(&container.name)
        .is_some_and(|it| it.kind == Kind::Sidecar)
    {
        let regulars = spec
            .containers
            .iter()
            .map(|it| request(it.resources.as_ref()));
        own = own.max(regulars.min().unwrap_or(0));
    }
    let of_pod = request(spec.resources.as_ref());
    if of_pod == 0 {
        return own;
    }
    let mut containers = pod.clone();
    let bare = containers.spec.get_or_insert_default();
    (bare.resources, bare.overhead) = (None, None);
    let unassigned =
        of_pod.saturating_sub(requests(&containers).get("memory").copied().unwrap_or(0));
    let count = i64::try_from(pod.inits().count() + spec.containers.len()).unwrap_or(1);
    own.saturating_add(unassigned.max(0) / count.max(1))
}

/// A pod's effective requests: CPU in millicores, other resources in whole units.
#[must_use]
pub(crate) fn requests(pod: &Pod) -> BTreeMap<String, i64> {
    total(pod, Field::Requests)
}

/// A pod's requests as its status reports them, if it has any.
pub(crate) fn allocated(pod: &Pod) -> Option<List> {
    let total = pod_resources::total(&TypedPod(pod), Field::Requests, Options::default());
    let list = total
        .into_iter()
        .map(|(name, amount)| (name, Quantity(amount.to_string())));
    Some(List::from_iter(list)).filter(|it| !it.is_empty())
}

/// A pod's effective limits, for the resources that all its containers limit.
#[must_use]
pub(crate) fn limits(pod: &Pod) -> BTreeMap<String, i64> {
    let mut total = total(pod, Field::Limits);
    let pod_level = pod
        .spec()
        .resources
        .as_ref()
        .and_then(|own| own.limits.as_ref());
    total.retain(|name, _| {
        pod.regulars().chain(pod.inits()).all(|member| {
            let resources = member.container.resources.as_ref();
            let limits = resources.and_then(|resources| resources.limits.as_ref());
            whole(limits, name).is_some()
        }) || whole(pod_level, name).is_some()
    });
    total
}

/// A pod's total by its spec, without zeros: CPU in millicores, all else in whole units.
fn total(pod: &Pod, field: Field) -> BTreeMap<String, i64> {
    pod_resources::total(&TypedPod(pod), field, Options::default())
        .into_iter()
        .filter(|(_, amount)| !amount.is_zero())
        .map(|(name, amount)| match name.as_str() {
            "cpu" => (name, amount.milli_value()),
            _ => (name, amount.value()),
        })
        .collect()
}

/// Why an emptyDir's medium has no page size.
#[derive(Debug, thiserror::Error)]
pub(crate) enum MediumError {
    #[error("medium {0} matches no huge page size that the pod requests")]
    NotRequested(String),
    #[error("medium {0} needs a size, because the pod requests several")]
    Ambiguous(String),
}

/// The page size in bytes of an emptyDir whose medium is `HugePages` or `HugePages-<size>`.
pub(crate) fn huge_page_size(pod: &Pod, medium: &str) -> Result<i64, MediumError> {
    let size = |text: &str| Amount::parse(text).ok().map(|size| size.value());
    let requested = requests(pod).into_keys();
    let mut sizes: Vec<i64> = requested
        .filter_map(|name| size(name.strip_prefix("hugepages-")?))
        .collect();
    if medium != "HugePages" {
        let wanted = medium.strip_prefix("HugePages-").and_then(size);
        sizes.retain(|size| Some(*size) == wanted);
    }
    match sizes[..] {
        [size] => Ok(size),
        [] => Err(MediumError::NotRequested(medium.to_owned())),
        _ => Err(MediumError::Ambiguous(medium.to_owned())),
    }
}

/// Whether a resource is one that Kubernetes does not define, such as `example.com/gpu`.
pub(crate) fn is_extended(name: &str) -> bool {
    name.contains('/') && !name.contains("kubernetes.io/")
}
