//! Admission and status of in-place resizes.
//!
//! A pod's worker sees only the resources that are *allocated* to it. A resize that does not fit on the node stays in the
//! API server's spec, and the pod has the condition `PodResizePending`. From allocation until the containers have the
//! new resources it has `PodResizeInProgress`.

#[cfg(test)]
mod tests;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Container, Pod, PodCondition, PodStatus, ResourceRequirements};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use crate::base::pod::PodExt;
use crate::base::resources::{self, List};
use crate::base::worker_state::Failure;
use crate::rules::status::seconds;

pub(crate) const PENDING: &str = "PodResizePending";
pub(crate) const IN_PROGRESS: &str = "PodResizeInProgress";
pub(crate) const CONDITIONS: [&str; 2] = [PENDING, IN_PROGRESS];

/// Whether two versions of a pod differ in their own resources or in those of a container.
pub(crate) fn is_requested(wanted: &Pod, allocated: &Pod) -> bool {
    let mut pairs = containers(wanted).zip(containers(allocated));
    wanted.spec().resources != allocated.spec().resources
        || pairs.any(|(wanted, allocated)| wanted.resources != allocated.resources)
}

/// Checks that the requests which a resize raises fit beside those of `others`.
///
/// # Errors
/// `Infeasible` if the node is too small, `Deferred` if it is too full.
pub(crate) fn admit(
    wanted: &Pod,
    allocated: &Pod,
    others: &[&Pod],
    allocatable: &List,
) -> Result<(), Failure> {
    let mut deferred = Ok(());
    for (name, capacity) in [
        ("cpu", resources::milli(Some(allocatable), "cpu")),
        ("memory", resources::whole(Some(allocatable), "memory")),
    ] {
        let request = |pod: &Pod| resources::requests(pod).get(name).copied().unwrap_or(0);
        let (requested, capacity) = (request(wanted), capacity.unwrap_or(0));
        if requested <= request(allocated) {
            continue;
        }
        if requested > capacity {
            let message = format!(
                "Node didn't have enough capacity: {name}, requested: {requested}, capacity: {capacity}"
            );
            return Err(Failure::new("Infeasible", message));
        }
        let used = others.iter().map(|other| request(other));
        let used = used.fold(0, i64::saturating_add);
        if used > capacity - requested {
            let message = format!(
                "Node didn't have enough resource: {name}, requested: {requested}, used: {used}, capacity: {capacity}"
            );
            deferred = deferred.and(Err(Failure::new("Deferred", message)));
        }
    }
    deferred
}

/// The order in which deferred resizes are retried: by priority, then Guaranteed pods, then the longest waiting.
pub(crate) fn retry_order(pod: &Pod) -> impl Ord + use<> {
    let mut conditions = pod.status().conditions.iter().flatten();
    let since = conditions
        .find(|it| it.type_ == PENDING)
        .and_then(|it| it.last_transition_time.as_ref());
    (
        std::cmp::Reverse(pod.spec().priority.unwrap_or(0)),
        resources::class(pod) != resources::Class::Guaranteed,
        since.map_or(Timestamp::MAX, |it| it.0),
    )
}

/// The pod `wanted` with the resources of `allocated`.
pub(crate) fn without_resize(wanted: &Pod, allocated: &Pod) -> Pod {
    with_resources(wanted, allocated.spec().resources.as_ref(), |name| {
        let container = containers(allocated).find(|it| it.name == name);
        container.map(|it| it.resources.clone().unwrap_or_default())
    })
}

/// The pod with the resources that its status reports, which is what an earlier kubelet has allocated to it.
pub(crate) fn as_reported(pod: &Pod) -> Pod {
    let status = pod.status();
    let own = pod
        .spec()
        .resources
        .as_ref()
        .map(|it| status.resources.as_ref().unwrap_or(it));
    with_resources(pod, own, |name| {
        let all = [&status.init_container_statuses, &status.container_statuses];
        let container = all
            .into_iter()
            .flatten()
            .flatten()
            .find(|it| it.name == name);
        container?.resources.clone()
    })
}

/// Sets or removes a resize condition. `previous` has its transition time. An empty reason is left out.
pub(crate) fn set_condition(
    status: &mut PodStatus,
    previous: &PodStatus,
    kind: &str,
    value: Option<&Failure>,
) {
    let conditions = status.conditions.get_or_insert_default();
    conditions.retain(|condition| condition.type_ != kind);
    let Some(Failure { reason, message }) = value else {
        return;
    };
    let mut earlier = previous.conditions.iter().flatten();
    let since = earlier.find(|it| it.type_ == kind);
    let since = since.and_then(|it| it.last_transition_time.clone());
    let some = |text: &String| (!text.is_empty()).then(|| text.clone());
    conditions.push(PodCondition {
        type_: kind.to_owned(),
        status: "True".to_owned(),
        reason: some(reason),
        message: some(message),
        last_probe_time: None,
        last_transition_time: since.or_else(|| Some(Time(seconds(Timestamp::now())))),
        observed_generation: status.observed_generation,
    });
}

fn containers(pod: &Pod) -> impl Iterator<Item = &Container> {
    let spec = pod.spec();
    spec.init_containers
        .iter()
        .flatten()
        .chain(&spec.containers)
}

fn with_resources(
    pod: &Pod,
    own: Option<&ResourceRequirements>,
    of: impl Fn(&str) -> Option<ResourceRequirements>,
) -> Pod {
    let mut pod = pod.clone();
    let spec = pod.spec.get_or_insert_default();
    spec.resources = own.cloned();
    let inits = spec.init_containers.iter_mut().flatten();
    for container in inits.chain(&mut spec.containers) {
        if let Some(resources) = of(&container.name) {
            container.resources = Some(resources);
        }
    }
    pod
}
