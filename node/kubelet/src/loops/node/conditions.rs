//! Node conditions: `Ready`, `MemoryPressure`, `DiskPressure` and `PIDPressure`.

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{NodeCondition, NodeStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use proto::cri::RuntimeStatus;
use tonic::Status;

use crate::host::pressure::{Kind, Pressures};
use crate::rules::status::seconds;

/// Computes the kubelet's node conditions. Transition times are carried over from the previous ones.
pub(super) fn conditions(
    pressures: &Pressures,
    runtime: Result<&RuntimeStatus, &Status>,
    before: &[NodeCondition],
    now: Timestamp,
) -> Vec<NodeCondition> {
    let not_ready_reason = if pressures.is_shutting_down() {
        "node is shutting down".to_owned()
    } else {
        not_ready_reason(runtime)
    };
    let ready = if not_ready_reason.is_empty() {
        (
            "True",
            "KubeletReady",
            "kubelet is posting ready status".to_owned(),
        )
    } else {
        ("False", "KubeletNotReady", not_ready_reason)
    };
    let pressure = |kind: Kind, [bad, good]: [&'static str; 2], resource: &str| {
        if pressures.has(kind) {
            let text = match kind {
                Kind::Disk => "kubelet has disk pressure".to_owned(),
                _ => format!("kubelet has insufficient {resource} available"),
            };
            ("True", bad, text)
        } else {
            let text = match kind {
                Kind::Disk => "kubelet has no disk pressure".to_owned(),
                _ => format!("kubelet has sufficient {resource} available"),
            };
            ("False", good, text)
        }
    };
    let memory = ["KubeletHasInsufficientMemory", "KubeletHasSufficientMemory"];
    let disk = ["KubeletHasDiskPressure", "KubeletHasNoDiskPressure"];
    let processes = ["KubeletHasInsufficientPID", "KubeletHasSufficientPID"];
    let own = [
        ("MemoryPressure", pressure(Kind::Memory, memory, "memory")),
        ("DiskPressure", pressure(Kind::Disk, disk, "disk")),
        ("PIDPressure", pressure(Kind::Processes, processes, "PID")),
        ("Ready", ready),
    ];
    let now = Time(seconds(now));
    let own = own.iter().map(|(kind, (value, reason, message))| {
        let same = before
            .iter()
            .find(|old| old.type_ == *kind && old.status == *value);
        NodeCondition {
            type_: (*kind).to_owned(),
            status: (*value).to_owned(),
            reason: Some((*reason).to_owned()),
            message: Some(message.clone()),
            last_heartbeat_time: Some(now.clone()),
            last_transition_time: same
                .and_then(|old| old.last_transition_time.clone())
                .or_else(|| Some(now.clone())),
        }
    });
    own.collect()
}

/// The Event reasons of the conditions that have changed, such as `NodeHasDiskPressure`.
pub(super) fn transitions(before: &NodeStatus, now: &NodeStatus) -> Vec<String> {
    let has_changed = |new: &&NodeCondition| match before
        .conditions
        .iter()
        .flatten()
        .find(|old| old.type_ == new.type_)
    {
        Some(old) => old.status != new.status,
        None => new.type_ != "Ready" || new.status == "True",
    };
    let changed = now.conditions.iter().flatten().filter(has_changed);
    changed
        .filter_map(|it| Some(it.reason.as_ref()?.replacen("Kubelet", "Node", 1)))
        .collect()
}

/// Why the node is not ready, with the same messages as Kubernetes; empty if it is ready.
fn not_ready_reason(runtime: Result<&RuntimeStatus, &Status>) -> String {
    let status = match runtime {
        Ok(status) => status,
        Err(error) => return format!("container runtime is down: {}", error.message()),
    };
    let bad = status
        .conditions
        .iter()
        .filter(|condition| !condition.status);
    let texts = bad.map(|condition| {
        let prefix = match condition.r#type.as_str() {
            "NetworkReady" => "container runtime network not ready",
            _ => "container runtime not ready",
        };
        format!(
            "{prefix}: {}=false reason:{} message:{}",
            condition.r#type, condition.reason, condition.message
        )
    });
    texts.collect::<Vec<_>>().join(", ")
}

/// Whether the `Ready` condition is true.
pub(super) fn is_ready(status: &NodeStatus) -> bool {
    let conditions = status.conditions.iter().flatten();
    conditions
        .filter(|condition| condition.type_ == "Ready")
        .any(|condition| condition.status == "True")
}
