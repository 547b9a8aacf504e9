//! Node conditions: `Ready`, `MemoryPressure`, `DiskPressure` and `PIDPressure`.

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{NodeCondition, NodeStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use proto::cri::RuntimeStatus;
use tonic::Status;

use crate::pressure::{Kind, Pressures};
use crate::status::seconds;

/// Computes all node conditions. Transition times are carried over from the previous ones.
pub(super) fn conditions(
    pressures: &Pressures,
    runtime: Result<&RuntimeStatus, &Status>,
    before: &[NodeCondition],
    now: Timestamp,
) -> Vec<NodeCondition> {
    let trouble = trouble(runtime);
    let ready = if trouble.is_empty() {
        (
            "True",
            "KubeletReady",
            "kubelet is posting ready status".to_owned(),
        )
    } else {
        ("False", "KubeletNotReady", trouble)
    };
    let pressure = |kind: Kind, [bad, good]: [&'static str; 2], what: &str| {
        if pressures.has(kind) {
            ("True", bad, format!("kubelet has {what} pressure"))
        } else {
            let text = match kind {
                Kind::Disk => "kubelet has no disk pressure".to_owned(),
                _ => format!("kubelet has sufficient {what} available"),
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
    let others = before
        .iter()
        .filter(|old| own.iter().all(|(kind, _)| old.type_ != *kind));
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
    others.cloned().chain(own).collect()
}

/// Why the node is not ready, with the same messages as Kubernetes; empty if it is ready.
fn trouble(runtime: Result<&RuntimeStatus, &Status>) -> String {
    let status = match runtime {
        Ok(status) => status,
        Err(error) => return format!("container runtime is down: {}", error.message()),
    };
    let bad = status
        .conditions
        .iter()
        .filter(|condition| !condition.status);
    let texts = bad.map(|condition| {
        let what = match condition.r#type.as_str() {
            "NetworkReady" => "container runtime network not ready",
            _ => "container runtime not ready",
        };
        format!(
            "{what}: {}=false reason:{} message:{}",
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
