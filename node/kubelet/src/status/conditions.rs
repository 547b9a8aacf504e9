//! The pod conditions that the kubelet owns, such as `Initialized`, `ContainersReady` and `Ready`.

use k8s_openapi::api::core::v1::{ContainerStatus, PodCondition, PodStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::{StatusInputs, has_started, seconds};
use crate::plan::needs_sandbox;
use crate::pod::{Kind, PodExt};

/// The condition types that the kubelet owns; all others are left alone.
pub const OWN: [&str; 5] = [
    "PodReadyToStartContainers",
    "Initialized",
    "Ready",
    "ContainersReady",
    "PodScheduled",
];

/// The status, reason and message of a condition.
#[derive(Clone, Default)]
struct ConditionValue {
    holds: bool,
    reason: &'static str,
    message: String,
}

impl ConditionValue {
    fn yes(reason: &'static str) -> Self {
        Self {
            holds: true,
            reason,
            message: String::new(),
        }
    }

    fn no(reason: &'static str, message: impl Into<String>) -> Self {
        Self {
            holds: false,
            reason,
            message: message.into(),
        }
    }
}

/// All conditions: those of others as they are, then the kubelet's.
pub(super) fn conditions(facts: &StatusInputs<'_>, status: &PodStatus) -> Vec<PodCondition> {
    let current = facts.pod.status().conditions.iter().flatten();
    let others: Vec<PodCondition> = current
        .filter(|condition| !OWN.contains(&condition.type_.as_str()))
        .cloned()
        .collect();
    let sandbox = if needs_sandbox(facts.pod, facts.observed).is_none() {
        ConditionValue::yes("")
    } else {
        ConditionValue::no("", "")
    };
    let containers = containers_ready(facts, status);
    let ready = ready(facts, &containers, &others);
    let own = [
        sandbox,
        initialized(facts, status),
        ready,
        containers,
        ConditionValue::yes(""),
    ];
    let own = OWN
        .iter()
        .zip(own)
        .map(|(kind, said)| condition(facts, kind, said));
    others.iter().cloned().chain(own).collect()
}

fn condition(facts: &StatusInputs<'_>, kind: &str, said: ConditionValue) -> PodCondition {
    let value = if said.holds { "True" } else { "False" };
    let told = [&facts.previous.conditions, &facts.pod.status().conditions];
    let before = told.into_iter().flatten().flatten();
    let same = before
        .filter(|condition| condition.type_ == kind && condition.status == value)
        .find_map(|condition| condition.last_transition_time.clone());
    let some = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    PodCondition {
        type_: kind.to_owned(),
        status: value.to_owned(),
        reason: some(said.reason),
        message: some(&said.message),
        last_probe_time: None,
        last_transition_time: Some(same.unwrap_or_else(|| Time(seconds(facts.now)))),
        observed_generation: facts.pod.generation(),
    }
}

fn initialized(facts: &StatusInputs<'_>, status: &PodStatus) -> ConditionValue {
    let inits = status
        .init_container_statuses
        .as_deref()
        .unwrap_or_default();
    let incomplete: Vec<&str> = (facts.pod.inits().zip(inits))
        .filter(|(member, status)| match member.kind {
            Kind::Sidecar => status.started != Some(true),
            _ => !status.ready,
        })
        .map(|(_, status)| status.name.as_str())
        .collect();
    if status.phase.as_deref() == Some("Succeeded") {
        return ConditionValue::yes("PodCompleted");
    }
    if incomplete.is_empty() || has_started(facts) {
        return ConditionValue::yes("");
    }
    let message = format!("containers with incomplete status: {}", list(&incomplete));
    ConditionValue::no("ContainersNotInitialized", message)
}

fn containers_ready(facts: &StatusInputs<'_>, status: &PodStatus) -> ConditionValue {
    match status.phase.as_deref() {
        Some("Succeeded") => return ConditionValue::no("PodCompleted", ""),
        Some("Failed") => return ConditionValue::no("PodFailed", ""),
        _ => {}
    }
    let inits = status
        .init_container_statuses
        .as_deref()
        .unwrap_or_default();
    let regulars = status.container_statuses.as_deref().unwrap_or_default();
    let sidecars = (facts.pod.inits().zip(inits))
        .filter(|(member, _)| member.kind == Kind::Sidecar)
        .map(|(_, status)| status);
    let unready: Vec<&str> = sidecars
        .chain(regulars)
        .filter(|status: &&ContainerStatus| !status.ready)
        .map(|status| status.name.as_str())
        .collect();
    if unready.is_empty() {
        return ConditionValue::yes("");
    }
    let message = format!("containers with unready status: {}", list(&unready));
    ConditionValue::no("ContainersNotReady", message)
}

fn ready(
    facts: &StatusInputs<'_>,
    containers: &ConditionValue,
    others: &[PodCondition],
) -> ConditionValue {
    if !containers.holds {
        return containers.clone();
    }
    let gates = facts.pod.spec().readiness_gates.as_deref();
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
