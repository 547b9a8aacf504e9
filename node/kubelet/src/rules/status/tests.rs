//! Table tests: a pod's spec, its runtime status, and the expected API status.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::time::Duration;

use k8s_openapi::api::core::v1::{Pod, PodStatus};
use serde_json::{Value, json};

use super::{StatusInputs, status};
use crate::base::observed::RuntimePodStatus;
use crate::base::worker_state::{Failure, PodWorkerState, ProbeResults};
use crate::rules::plan::tests::State::{self, Exited, Running};
use crate::rules::plan::tests::{at, observed, pod};

/// Computes the status, given the previous one.
fn compute_status(
    pod: &Pod,
    observed: &RuntimePodStatus,
    worker_state: &PodWorkerState,
    is_over: bool,
) -> PodStatus {
    status(&StatusInputs {
        pod,
        previous: pod.status.as_ref().unwrap_or(&PodStatus::default()),
        observed,
        memory: worker_state,
        runtime: "containerd",
        host_ips: &["192.0.2.1".to_owned()],
        ended: None,
        is_over,
        now: at(20),
    })
}

fn worker_state() -> PodWorkerState {
    PodWorkerState::new(Duration::from_secs(300))
}

/// Summarizes a condition: `True`, or `False` with reason and message.
fn condition(status: &PodStatus, kind: &str) -> String {
    let all = status.conditions.as_ref().unwrap();
    let found = all.iter().find(|one| one.type_ == kind).unwrap();
    let texts = [
        Some(found.status.clone()),
        found.reason.clone(),
        found.message.clone(),
    ];
    texts.into_iter().flatten().collect::<Vec<_>>().join(" ")
}

fn json_of(value: impl serde::Serialize) -> Value {
    serde_json::to_value(value).unwrap()
}

#[test]
fn a_running_pod() {
    let pod = pod(json!({ "containers": [{ "name": "a", "image": "nginx:1" }] }));
    let status = compute_status(&pod, &observed(&[("a", Running)]), &worker_state(), false);
    assert_eq!(status.phase.as_deref(), Some("Running"));
    assert_eq!(status.pod_ip.as_deref(), Some("10.0.0.7"));
    assert_eq!(status.host_ip.as_deref(), Some("192.0.2.1"));
    assert_eq!(status.qos_class.as_deref(), Some("BestEffort"));
    for kind in super::OWN {
        assert_eq!(condition(&status, kind), "True", "{kind}");
    }
    let container = json_of(&status.container_statuses.unwrap()[0]);
    let expected = json!({
        "name": "a",
        "containerID": "containerd://a-0",
        "image": "docker.io/library/nginx:1",
        "imageID": "docker.io/library/nginx@sha256:1",
        "ready": true,
        "started": true,
        "restartCount": 0,
        "state": { "running": { "startedAt": "1970-01-01T00:00:02Z" } },
    });
    assert_eq!(container, expected);
}

#[test]
fn a_starting_pod() {
    let plain = pod(json!({ "containers": [{ "name": "a", "image": "nginx" }] }));
    let status = compute_status(&plain, &RuntimePodStatus::default(), &worker_state(), false);
    assert_eq!(status.phase.as_deref(), Some("Pending"));
    assert_eq!(condition(&status, "PodReadyToStartContainers"), "False");
    let text = "False ContainersNotReady containers with unready status: [a]";
    assert_eq!(condition(&status, "Ready"), text);
    assert_eq!(condition(&status, "ContainersReady"), text);
    assert_eq!(condition(&status, "Initialized"), "True");
    let state = status.container_statuses.unwrap()[0].state.clone();
    let waiting = json!({ "waiting": { "reason": "ContainerCreating" } });
    assert_eq!(json_of(state), waiting);

    let init = pod(json!({ "initContainers": [{ "name": "i" }], "containers": [{ "name": "a" }] }));
    let status = compute_status(&init, &observed(&[("i", Running)]), &worker_state(), false);
    assert_eq!(status.phase.as_deref(), Some("Pending"));
    let text = "False ContainersNotInitialized containers with incomplete status: [i]";
    assert_eq!(condition(&status, "Initialized"), text);
    let state = status.container_statuses.unwrap()[0].state.clone();
    let waiting = json!({ "waiting": { "reason": "PodInitializing" } });
    assert_eq!(json_of(state), waiting);
}

/// The restart policy, the containers, whether the pod is terminating, and the expected phase.
type Row<'a> = (&'a str, &'a [(&'a str, State)], bool, &'a str);

#[test]
fn phases() {
    let spec = |policy: &str| json!({ "restartPolicy": policy, "containers": [{ "name": "a" }, { "name": "b" }] });
    let table: [Row<'_>; 11] = [
        ("Always", &[("a", Running)], false, "Pending"),
        (
            "Always",
            &[("a", Running), ("b", Running)],
            false,
            "Running",
        ),
        (
            "Always",
            &[("a", Exited(1)), ("b", Exited(0))],
            false,
            "Running",
        ),
        (
            "OnFailure",
            &[("a", Exited(1)), ("b", Exited(0))],
            false,
            "Running",
        ),
        (
            "OnFailure",
            &[("a", Exited(0)), ("b", Exited(0))],
            false,
            "Succeeded",
        ),
        (
            "Never",
            &[("a", Exited(0)), ("b", Running)],
            false,
            "Running",
        ),
        (
            "Never",
            &[("a", Exited(0)), ("b", Exited(3))],
            false,
            "Failed",
        ),
        (
            "Never",
            &[("a", Exited(0)), ("b", Exited(0))],
            false,
            "Succeeded",
        ),
        // A deleted pod restarts nothing, whatever its policy.
        (
            "Always",
            &[("a", Exited(137)), ("b", Exited(0))],
            true,
            "Failed",
        ),
        (
            "Always",
            &[("a", Exited(0)), ("b", Exited(0))],
            true,
            "Succeeded",
        ),
        ("Always", &[], true, "Failed"),
    ];
    for (policy, containers, is_over, expected) in table {
        let status = compute_status(
            &pod(spec(policy)),
            &observed(containers),
            &worker_state(),
            is_over,
        );
        assert_eq!(
            status.phase.as_deref(),
            Some(expected),
            "{policy} {containers:?}"
        );
    }
}

#[test]
fn a_crash_looping_container() {
    let pod = pod(json!({ "containers": [{ "name": "a" }] }));
    let observed = observed(&[("a", Exited(2)), ("a", Exited(1))]);
    let status = compute_status(&pod, &observed, &worker_state(), false);
    let container = &status.container_statuses.unwrap()[0];
    assert_eq!(container.restart_count, 1);
    let ended = |state: &Value| state["terminated"]["exitCode"].clone();
    assert_eq!(ended(&json_of(&container.state)), 1);
    assert_eq!(ended(&json_of(&container.last_state)), 2);

    let mut worker_state = worker_state();
    let waits = Failure::new(
        "CrashLoopBackOff",
        "back-off 10s restarting failed container=a",
    );
    worker_state.failures.insert("a".to_owned(), waits);
    let status = compute_status(&pod, &observed, &worker_state, false);
    assert_eq!(status.phase.as_deref(), Some("Running"));
    let container = &status.container_statuses.unwrap()[0];
    let state = json_of(&container.state);
    assert_eq!(state["waiting"]["reason"], "CrashLoopBackOff");
    assert_eq!(ended(&json_of(&container.last_state)), 1);
}

#[test]
fn readiness_follows_the_probe_result() {
    let pod = pod(json!({ "containers": [
        { "name": "a", "readinessProbe": { "exec": { "command": ["true"] } } },
    ]}));
    let observed = observed(&[("a", Running)]);
    let mut worker_state = worker_state();
    for (readiness, expected) in [(None, false), (Some(false), false), (Some(true), true)] {
        let verdicts = ProbeResults {
            readiness,
            ..ProbeResults::default()
        };
        worker_state.verdicts.insert("a-0".to_owned(), verdicts);
        let status = compute_status(&pod, &observed, &worker_state, false);
        assert_eq!(status.container_statuses.unwrap()[0].ready, expected);
    }
}

#[test]
fn times_of_conditions_change_with_their_status_only() {
    let mut pod = pod(json!({ "containers": [{ "name": "a" }] }));
    let first = compute_status(&pod, &observed(&[]), &worker_state(), false);
    pod.status = Some(first.clone());
    let time = |status: &PodStatus, kind: &str| {
        let all = status.conditions.as_ref().unwrap();
        let found = all.iter().find(|one| one.type_ == kind).unwrap();
        found.last_transition_time.clone().unwrap().0
    };
    let later = status(&StatusInputs {
        pod: &pod,
        previous: &first,
        observed: &observed(&[("a", Running)]),
        memory: &worker_state(),
        runtime: "containerd",
        host_ips: &[],
        ended: None,
        is_over: false,
        now: at(60),
    });
    assert_eq!(time(&later, "PodScheduled"), at(20));
    assert_eq!(time(&later, "Ready"), at(60));
    assert_eq!(later.start_time, first.start_time);
}

#[test]
fn a_terminal_phase_never_changes() {
    let mut pod = pod(json!({ "containers": [{ "name": "a" }] }));
    pod.status = Some(PodStatus {
        phase: Some("Succeeded".to_owned()),
        ..PodStatus::default()
    });
    let status = compute_status(&pod, &observed(&[("a", Running)]), &worker_state(), false);
    assert_eq!(status.phase.as_deref(), Some("Succeeded"));
    assert_eq!(condition(&status, "Ready"), "False PodCompleted");
}

#[test]
fn lost_containers_have_failed() {
    let mut pod = pod(json!({ "containers": [{ "name": "a" }] }));
    pod.status = Some(compute_status(
        &pod,
        &observed(&[("a", Running)]),
        &worker_state(),
        false,
    ));
    let status = compute_status(&pod, &observed(&[]), &worker_state(), false);
    let container = json_of(&status.container_statuses.unwrap()[0]);
    assert_eq!(container["restartCount"], 1);
    let ended = &container["lastState"]["terminated"];
    assert_eq!(ended["reason"], "ContainerStatusUnknown");
    assert_eq!(ended["exitCode"], 137);
}

#[test]
fn readiness_gates_depend_on_external_conditions() {
    let mut pod = pod(json!({
        "containers": [{ "name": "a" }],
        "readinessGates": [{ "conditionType": "example.com/open" }],
    }));
    let running = observed(&[("a", Running)]);
    let status = compute_status(&pod, &running, &worker_state(), false);
    let text = "False ReadinessGatesNotReady corresponding condition of pod readiness gate \"example.com/open\" does not exist.";
    assert_eq!(condition(&status, "Ready"), text);
    let open = json!({ "conditions": [{ "type": "example.com/open", "status": "True" }] });
    pod.status = Some(serde_json::from_value(open).unwrap());
    let status = compute_status(&pod, &running, &worker_state(), false);
    assert_eq!(condition(&status, "Ready"), "True");
    assert_eq!(condition(&status, "example.com/open"), "True");
}
