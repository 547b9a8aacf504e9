//! The pod conditions that the kubelet owns, such as `Initialized`, `ContainersReady` and `Ready`.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Pod, PodCondition, PodStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::{StatusInputs, has_started, seconds};
use crate::base::pod::{Kind, PodExt};
use crate::base::worker_state::ProbeResults;
use crate::rules::plan::needs_sandbox;
use crate::rules::restart::forced;

/// The condition types that the kubelet owns; all others are left alone.
pub(crate) const OWN: [&str; 5] = [
    "PodReadyToStartContainers",
    "Initialized",
    "Ready",
    "ContainersReady",
    "PodScheduled",
];

/// The status, reason and message of a condition.
#[derive(Clone, Default)]
struct ConditionValue {
    is_true: bool,
    reason: &'static str,
    message: String,
}

impl ConditionValue {
    fn yes(reason: &'static str) -> Self {
        Self {
            is_true: true,
            reason,
            message: String::new(),
        }
    }

    fn no(reason: &'static str, message: impl Into<String>) -> Self {
        Self {
            is_true: false,
            reason,
            message: message.into(),
        }
    }
}

/// The pod's conditions: those of other writers unchanged, then the kubelet's.
pub(super) fn conditions(inputs: &StatusInputs<'_>, status: &PodStatus) -> Vec<PodCondition> {
    let current = inputs.pod.status().conditions.iter().flatten();
    let others: Vec<PodCondition> = current
        .filter(|condition| !OWN.contains(&condition.type_.as_str()))
        .filter(|condition| condition.type_ != forced::CONDITION)
        .cloned()
        .collect();
    let sandbox = if needs_sandbox(inputs.pod, inputs.observed).is_none() {
        ConditionValue::yes("")
    } else {
        ConditionValue::no("", "")
    };
    let containers = containers_ready(inputs.pod, status);
    let ready = ready(inputs.pod, &containers, &others);
    let own = [
        sandbox,
        initialized(inputs, status),
        ready,
        containers,
        ConditionValue::yes(""),
    ];
    let restarting =
        forced::is_restarting_all(inputs.pod, inputs.observed).map(|is_true| match is_true {
            true => ConditionValue::yes("RestartAllContainersStarted"),
            false => ConditionValue::no("", ""),
        });
    let own = OWN
        .into_iter()
        .zip(own)
        .chain(restarting.map(|value| (forced::CONDITION, value)))
        .map(|(kind, computed)| condition(inputs.pod, inputs.previous, kind, computed, inputs.now));
    others.iter().cloned().chain(own).collect()
}

/// Applies probe results, by container ID, to a reported status. Nothing else in it changes.
pub(crate) fn update_readiness(
    pod: &Pod,
    previous: &PodStatus,
    results: &BTreeMap<String, ProbeResults>,
    now: Timestamp,
) -> PodStatus {
    let mut status = previous.clone();
    let lists = [
        &mut status.init_container_statuses,
        &mut status.container_statuses,
    ];
    for container in lists.into_iter().flatten().flatten() {
        let id = container
            .container_id
            .as_deref()
            .and_then(|it| it.split_once("://"));
        if let Some(results) = id.and_then(|(_, id)| results.get(id))
            && let Some(member) = pod.member(&container.name)
            && container
                .state
                .as_ref()
                .is_some_and(|it| it.running.is_some())
        {
            let (started, ready) = results.started_and_ready(&member.container);
            (container.started, container.ready) = (Some(started), ready);
        }
    }
    if status == *previous {
        return status;
    }
    let containers = containers_ready(pod, &status);
    let ready = ready(
        pod,
        &containers,
        pod.status().conditions.as_deref().unwrap_or_default(),
    );
    for (kind, value) in [("ContainersReady", containers), ("Ready", ready)] {
        if let Some(instance) = status
            .conditions
            .iter_mut()
            .flatten()
            .find(|it| it.type_ == kind)
        {
            *instance = condition(pod, previous, kind, value, now);
        }
    }
    status
}

fn condition(
    pod: &Pod,
    previous: &PodStatus,
    kind: &str,
    computed: ConditionValue,
    now: Timestamp,
) -> PodCondition {
    let value = if computed.is_true { "True" } else { "False" };
    let reported = [&previous.conditions, &pod.status().conditions];
    let mut before = reported.into_iter().flatten().flatten();
    let same = before
        .find(|condition| condition.type_ == kind)
        .filter(|condition| condition.status == value)
        .and_then(|condition| condition.last_transition_time.clone());
    let some = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    PodCondition {
        type_: kind.to_owned(),
        status: value.to_owned(),
        reason: some(computed.reason),
        message: some(&computed.message),
        last_probe_time: None,
        last_transition_time: Some(same.unwrap_or_else(|| Time(seconds(now)))),
        observed_generation: pod.generation(),
    }
}

fn initialized(inputs: &StatusInputs<'_>, status: &PodStatus) -> ConditionValue {
    let inits = status
        .init_container_statuses
        .as_deref()
        .unwrap_or_default();
    let incomplete: Vec<&str> = (inputs.pod.inits().zip(inits))
        .filter(|(member, status)| match member.kind {
            Kind::Sidecar => status.started != Some(true),
            _ => !status.ready,
        })
        .map(|(_, status)| status.name.as_str())
        .collect();
    if status.phase.as_deref() == Some("Succeeded") {
        return ConditionValue::yes("PodCompleted");
    }
    if incomplete.is_empty() || has_started(inputs) {
        return ConditionValue::yes("");
    }
    let message = format!("containers with incomplete status: {}", list(&incomplete));
    ConditionValue::no("ContainersNotInitialized", message)
}

fn containers_ready(pod: &Pod, status: &PodStatus) -> ConditionValue {
    match status.phase.as_deref() {
        Some("Succeeded") => return ConditionValue::no("PodCompleted", ""),
        Some("Failed") => return ConditionValue::no("PodFailed", ""),
        _ => {}
    }
    let lists = [&status.init_container_statuses, &status.container_statuses];
    let ready = lists.into_iter().flatten().flatten().filter(|it| it.ready);
    let ready: BTreeSet<&str> = ready.map(|it| it.name.as_str()).collect();
    let sidecars = pod.inits().filter(|member| member.kind == Kind::Sidecar);
    let members: Vec<_> = sidecars.chain(pod.regulars()).collect();
    let names = members.iter().map(|member| member.container.name.as_str());
    let unready: Vec<&str> = names.filter(|name| !ready.contains(name)).collect();
    if unready.is_empty() {
        return ConditionValue::yes("");
    }
    let message = format!("containers with unready status: {}", list(&unready));
    ConditionValue::no("ContainersNotReady", message)
}

fn ready(pod: &Pod, containers: &ConditionValue, others: &[PodCondition]) -> ConditionValue {
    if !containers.is_true {
        return containers.clone();
    }
    let gates = pod.spec().readiness_gates.as_deref();
    let closed = gates.unwrap_or_default().iter().filter_map(|gate| {
        let kind = &gate.condition_type;
        match others.iter().find(|condition| condition.type_ == *kind) {
            None => Some(format!(
                "corresponding condition of pod readiness gate {kind:?} does not exist."
            )),
            Some(condition) if condition.status != "True" => Some(format!(
                "the status of pod readiness gate {kind:?} is not \"True\", but {}",
                condition.status
            )),
            Some(_) => None,
        }
    });
    let closed: Vec<String> = closed.collect();
    if closed.is_empty() {
        ConditionValue::yes("")
    } else {
        ConditionValue::no("ReadinessGatesNotReady", closed.join(", "))
    }
}

/// Names as Go prints a slice.
fn list(names: &[&str]) -> String {
    format!("[{}]", names.join(" "))
}
