//! Pod status generation: a pure function of the pod, the runtime's status, the worker's state and the previous status.
//!
//! Source of the rules: Kubernetes, `pkg/kubelet/kubelet_pods.go` and `pkg/kubelet/status`.

mod conditions;
mod containers;
mod phase;
#[cfg(test)]
mod tests;

pub(crate) use conditions::OWN;
pub(crate) use conditions::update_readiness;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{HostIP, Pod, PodIP, PodStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use crate::base::observed::{RuntimeContainer, RuntimePodStatus};
use crate::base::pod::{Kind, PodExt, is_terminal_phase};
use crate::base::resources;
use crate::base::worker_state::{Failure, PodWorkerState};

/// The inputs of a pod's status.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StatusInputs<'a> {
    /// The pod, with its status from the API server.
    pub pod: &'a Pod,
    /// The previously reported status.
    pub previous: &'a PodStatus,
    /// The runtime's status of the pod.
    pub observed: &'a RuntimePodStatus,
    /// The pod worker's state.
    pub memory: &'a PodWorkerState,
    /// The runtime's name, which prefixes container IDs.
    pub runtime: &'a str,
    /// The addresses of the node.
    pub host_ips: &'a [String],
    /// Why the kubelet has terminated the pod, if it has.
    pub ended: Option<&'a Failure>,
    /// No container will be started again.
    pub is_over: bool,
    /// The current time.
    pub now: Timestamp,
}

/// Computes the pod's status.
#[must_use]
pub(crate) fn status(inputs: &StatusInputs<'_>) -> PodStatus {
    let (pod, previous) = (inputs.pod, inputs.previous);
    let generation = pod.generation();
    let some = |list: Vec<_>| (!list.is_empty()).then_some(list);
    let inits = containers::statuses(inputs, pod.inits());
    let mut regulars = containers::statuses(inputs, pod.regulars());
    if inputs.is_over && phase::is_initialized(inputs, &inits) {
        regulars.iter_mut().for_each(containers::close);
    }
    let phase = keep_terminal_phase(inputs, phase::phase(inputs, &inits, &regulars));
    let same_phase = previous.phase.as_deref() == Some(phase);
    let (reason, message) = match inputs.ended {
        Some(ended) => (Some(ended.reason.clone()), Some(ended.message.clone())),
        None if same_phase => (previous.reason.clone(), previous.message.clone()),
        None => (None, None),
    };
    let ips = addresses(inputs);
    let mut status = PodStatus {
        phase: Some(phase.to_owned()),
        reason,
        message,
        conditions: None,
        host_ip: inputs.host_ips.first().cloned(),
        host_ips: some_ips(inputs.host_ips, |ip| HostIP { ip }),
        pod_ip: ips.first().cloned(),
        pod_ips: some_ips(&ips, |ip| PodIP { ip }),
        start_time: previous
            .start_time
            .clone()
            .or_else(|| Some(Time(seconds(inputs.now)))),
        qos_class: Some(resources::class(pod).name().to_owned()),
        observed_generation: generation,
        ephemeral_container_statuses: some(containers::statuses(inputs, pod.ephemerals())),
        init_container_statuses: some(inits),
        container_statuses: some(regulars),
        resize: None,
        ..previous.clone()
    };
    status.conditions = Some(conditions::conditions(inputs, &status));
    containers::normalize(&mut status);
    status
}

/// The status of a pod that admission has rejected.
#[must_use]
pub(crate) fn rejected(pod: &Pod, failure: &Failure, now: Timestamp) -> PodStatus {
    PodStatus {
        phase: Some("Failed".to_owned()),
        reason: Some(failure.reason.clone()),
        message: Some(failure.message.clone()),
        qos_class: Some(resources::class(pod).name().to_owned()),
        start_time: Some(Time(seconds(now))),
        observed_generation: pod.generation(),
        ..pod.status().clone()
    }
}

/// Truncates a time to seconds, the API's precision.
#[must_use]
pub(crate) fn seconds(time: Timestamp) -> Timestamp {
    Timestamp::from_second(time.as_second()).unwrap_or(time)
}

/// Returns `phase`, unless the pod already has a terminal phase, which never changes.
fn keep_terminal_phase(inputs: &StatusInputs<'_>, phase: &'static str) -> &'static str {
    if inputs.ended.is_some() {
        return "Failed";
    }
    let reported = [&inputs.pod.status().phase, &inputs.previous.phase];
    let last = reported
        .into_iter()
        .flatten()
        .find(|phase| is_terminal_phase(Some(phase)));
    let is_running = inputs
        .observed
        .containers
        .iter()
        .any(RuntimeContainer::is_running)
        && !has_started(inputs);
    match last.map(String::as_str) {
        Some("Succeeded") => "Succeeded",
        Some(_) => "Failed",
        // The sidecars of a pod whose init container has failed still hold its resources.
        None if phase == "Failed" && is_running && !inputs.is_over => "Pending",
        None => phase,
    }
}

/// The pod's IPs, which are kept after its sandbox has stopped.
fn addresses(inputs: &StatusInputs<'_>) -> Vec<String> {
    if inputs.pod.is_host_network() {
        return inputs.host_ips.to_vec();
    }
    let ips = inputs.observed.ips();
    if !ips.is_empty() {
        return ips;
    }
    let known = inputs.previous.pod_ips.iter().flatten();
    known.map(|known| known.ip.clone()).collect()
}

fn some_ips<T>(ips: &[String], make: impl Fn(String) -> T) -> Option<Vec<T>> {
    (!ips.is_empty()).then(|| ips.iter().cloned().map(make).collect())
}

/// Whether a container of the pod has run in its sandbox.
fn has_started(inputs: &StatusInputs<'_>) -> bool {
    inputs.pod.regulars().any(|member| {
        let active = inputs.observed.active(&member.container.name);
        let latest = inputs.observed.latest(&member.container.name);
        active.is_some_and(|instance| instance.is_running() || instance.has_exited())
            || latest.is_some_and(RuntimeContainer::is_superseded)
    })
}

/// Whether this is an init container that runs to completion, not a sidecar.
fn is_plain_init(kind: Kind) -> bool {
    kind == Kind::Init
}
