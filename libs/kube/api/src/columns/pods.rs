//! Table columns of Pod and PodTemplate, including the `STATUS` that `kubectl get pods` shows.

use std::collections::HashSet;

use jiff::Timestamp;
use serde_json::{Value, json};

use super::column::Cell::{Above, Each, Labels, Several, TextOr, With};
use super::column::{AGE, NAME, Spec, text};
use super::get::{Get as _, holds};
use super::{RowContext, age};

#[rustfmt::skip]
pub(super) const POD: &[Spec] = &[
    NAME,
    text("Ready", Several(summary), "How many of the pod's containers are ready."),
    text("Status", Above, "What the pod's containers are doing, in one word."),
    text("Restarts", Above, "The number of container restarts, and the time since the last one."),
    AGE,
    text("IP", With(address), "The pod's address.").wide(),
    text("Node", TextOr("spec.nodeName", "<none>"), "The node that the pod is on.").wide(),
    text("Nominated Node", TextOr("status.nominatedNodeName", "<none>"), "The node that is to be cleared for the pod by preemption.").wide(),
    text("Readiness Gates", With(gates), "How many of the readiness gates are met.").wide(),
];

#[rustfmt::skip]
pub(super) const TEMPLATE: &[Spec] = &[
    NAME,
    text("Containers", Each("template.spec.containers", "name"), "The names of the containers of the template."),
    text("Images", Each("template.spec.containers", "image"), "The images of the containers of the template."),
    text("Pod Labels", Labels("template.metadata.labels"), "The labels of pods made from the template."),
];

/// The row conditions of a terminated pod.
pub(super) fn completed(pod: &Value) -> Option<Value> {
    let (reason, message) = match pod.text("status.phase") {
        "Succeeded" => ("Succeeded", "The pod has completed successfully."),
        "Failed" => ("Failed", "The pod failed."),
        _ => return None,
    };
    Some(json!([
        {"type": "Completed", "status": "True", "reason": reason, "message": message}
    ]))
}

/// A summary of a pod's container statuses.
struct Summary {
    reason: String,
    ready: usize,
    total: usize,
    restarts: i64,
    last: Option<Timestamp>,
}

/// The cells `Ready`, `Status` and `Restarts`, which take one pass over the container statuses.
fn summary(pod: &Value, context: &RowContext<'_>, cells: &mut Vec<Value>) {
    let mut sum = Summary {
        reason: pod
            .text_or("status.reason", pod.text("status.phase"))
            .to_owned(),
        ready: 0,
        total: pod.list("spec.containers").len(),
        restarts: 0,
        last: None,
    };
    let conditions = pod.list("status.conditions");
    let gated = conditions
        .iter()
        .any(|it| it.text("type") == "PodScheduled" && it.text("reason") == "SchedulingGated");
    if gated {
        "SchedulingGated".clone_into(&mut sum.reason);
    }
    let initializing = init(pod, &mut sum);
    let initialized = conditions
        .iter()
        .find(|it| it.text("type") == "Initialized");
    if !initializing || initialized.is_some_and(|it| it.text("status") == "True") {
        main(pod, &mut sum);
    }
    if pod.has("metadata.deletionTimestamp") {
        if pod.text("status.reason") == "NodeLost" {
            "Unknown".clone_into(&mut sum.reason);
        } else if !matches!(pod.text("status.phase"), "Succeeded" | "Failed") {
            "Terminating".clone_into(&mut sum.reason);
        }
    }
    let restarts = match sum.last {
        Some(last) if sum.restarts != 0 => {
            let ago = age::human_duration(context.now.as_nanosecond() - last.as_nanosecond());
            format!("{} ({ago} ago)", sum.restarts)
        }
        _ => sum.restarts.to_string(),
    };
    cells.push(format!("{}/{}", sum.ready, sum.total).into());
    cells.push(sum.reason.into());
    cells.push(restarts.into());
}

/// Adds the init containers, and returns whether the pod is still initializing.
fn init(pod: &Value, sum: &mut Summary) -> bool {
    let containers = pod.list("spec.initContainers");
    let sidecars: HashSet<&str> = containers
        .iter()
        .filter(|it| it.text("restartPolicy") == "Always")
        .map(|it| it.text("name"))
        .collect();
    // Each container counts, even if two had one name.
    sum.total += containers
        .iter()
        .filter(|it| it.text("restartPolicy") == "Always")
        .count();
    let (mut restarts, mut last) = (0, None);
    let mut initializing = false;
    for (at, container) in pod.list("status.initContainerStatuses").iter().enumerate() {
        let sidecar = sidecars.contains(container.text("name"));
        let count = container.int("restartCount");
        sum.restarts += count;
        later(&mut sum.last, container);
        if sidecar {
            restarts += count;
            later(&mut last, container);
        }
        let ended = container.at("state.terminated");
        let waits = container.text("state.waiting.reason");
        if !ended.is_null() && ended.int("exitCode") == 0 {
            continue;
        }
        if sidecar && container.is("started") {
            if container.is("ready") {
                sum.ready += 1;
            }
            continue;
        }
        sum.reason = if !ended.is_null() {
            format!("Init:{}", termination_reason(ended))
        } else if !waits.is_empty() && waits != "PodInitializing" {
            format!("Init:{waits}")
        } else {
            format!("Init:{at}/{}", containers.len())
        };
        initializing = true;
        break;
    }
    // After initialization, only sidecars count.
    let conditions = pod.list("status.conditions");
    if !initializing || holds(conditions, "Initialized") {
        (sum.restarts, sum.last) = (restarts, last);
    }
    initializing
}

fn main(pod: &Value, sum: &mut Summary) {
    let mut running = false;
    let mut failed = None;
    for container in pod.list("status.containerStatuses").iter().rev() {
        sum.restarts += container.int("restartCount");
        later(&mut sum.last, container);
        let ended = container.at("state.terminated");
        let waits = container.text("state.waiting.reason");
        if !waits.is_empty() {
            waits.clone_into(&mut sum.reason);
        } else if !ended.is_null() {
            sum.reason = termination_reason(ended);
            if ended.int("exitCode") != 0 {
                failed = Some(sum.reason.clone());
            }
        } else if container.is("ready") && container.has("state.running") {
            running = true;
            sum.ready += 1;
        }
    }
    if sum.reason == "Completed" {
        let conditions = pod.list("status.conditions");
        let ready = conditions
            .iter()
            .any(|it| it.text("type") == "Ready" && it.text("status") == "True");
        if running && ready {
            "Running".clone_into(&mut sum.reason);
        } else if let Some(failed) = failed {
            sum.reason = failed;
        } else if running {
            "NotReady".clone_into(&mut sum.reason);
        }
    }
}

/// A container's termination reason.
fn termination_reason(ended: &Value) -> String {
    match (ended.text("reason"), ended.int("signal")) {
        ("", 0) => format!("ExitCode:{}", ended.int("exitCode")),
        ("", signal) => format!("Signal:{signal}"),
        (reason, _) => reason.to_owned(),
    }
}

/// Advances `last` to the container's last termination time.
fn later(last: &mut Option<Timestamp>, container: &Value) {
    let ended = age::moment(container.text("lastState.terminated.finishedAt"));
    *last = (*last).max(ended);
}

fn address(pod: &Value) -> String {
    let first = pod.list("status.podIPs").first();
    match pod.text_or("status.podIP", first.map_or("", |it| it.text("ip"))) {
        "" => "<none>".into(),
        address => address.into(),
    }
}

fn gates(pod: &Value) -> String {
    let gates = pod.list("spec.readinessGates");
    if gates.is_empty() {
        return "<none>".into();
    }
    let conditions = pod.list("status.conditions");
    let met = gates
        .iter()
        .filter(|it| holds(conditions, it.text("conditionType")));
    format!("{}/{}", met.count(), gates.len())
}
