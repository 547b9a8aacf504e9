//! Table tests: a pod's spec, its runtime status, and the expected actions.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use proto::cri;
use serde_json::{Value, json};

use super::{Cause, Plan, Step, back_off_key, plan};
use crate::base::observed::{RuntimeContainer, RuntimePodStatus};
use crate::base::pod::PodExt as _;
pub(crate) use crate::base::pod::with_spec as pod;
use crate::base::worker_state::{PodWorkerState, ProbeResults};

/// A ready sandbox with these containers, oldest first.
pub(crate) fn observed(containers: &[(&str, State)]) -> RuntimePodStatus {
    let sandbox = cri::PodSandboxStatus {
        id: "sandbox".to_owned(),
        metadata: Some(cri::PodSandboxMetadata::default()),
        network: Some(cri::PodSandboxNetworkStatus {
            ip: "10.0.0.7".to_owned(),
            additional_ips: Vec::new(),
        }),
        ..cri::PodSandboxStatus::default()
    };
    let found = |(index, (name, state)): (usize, &(&str, State))| {
        let order = i64::try_from(index).unwrap();
        let earlier = containers[..index]
            .iter()
            .filter(|(other, _)| other == name);
        let mut status = cri::ContainerStatus {
            id: format!("{name}-{index}"),
            metadata: Some(cri::ContainerMetadata {
                name: (*name).to_owned(),
                attempt: u32::try_from(earlier.count()).unwrap(),
            }),
            image: Some(crate::host::cri::image("docker.io/library/nginx:1")),
            image_ref: "docker.io/library/nginx@sha256:1".to_owned(),
            created_at: 1_000_000_000 + order,
            started_at: 2_000_000_000,
            ..cri::ContainerStatus::default()
        };
        match state {
            State::Running => status.set_state(cri::ContainerState::ContainerRunning),
            State::Created => status.set_state(cri::ContainerState::ContainerCreated),
            State::Exited(code) => {
                status.set_state(cri::ContainerState::ContainerExited);
                status.exit_code = *code;
                status.reason = if *code == 0 { "Completed" } else { "Error" }.to_owned();
                status.finished_at = 10_000_000_000;
            }
        }
        RuntimeContainer {
            sandbox: "sandbox".to_owned(),
            status,
        }
    };
    let mut observed = RuntimePodStatus {
        sandboxes: vec![sandbox],
        containers: containers.iter().enumerate().map(found).collect(),
    };
    observed.sort();
    observed
}

/// A container's state.
#[derive(Clone, Copy, Debug)]
pub(crate) enum State {
    Created,
    Running,
    Exited(i32),
}

use State::{Created, Exited, Running};

/// A Unix time. The tests' containers exit at 10.
pub(crate) fn at(seconds: i64) -> Timestamp {
    Timestamp::from_second(seconds).unwrap()
}

fn worker_state() -> PodWorkerState {
    PodWorkerState::new(Duration::from_secs(300))
}

/// Summarizes the plan's steps.
fn steps(plan: &Plan) -> String {
    let mut labels: Vec<String> = plan
        .steps
        .iter()
        .map(|step| match step {
            Step::Renew { attempt } => format!("sandbox:{attempt}"),
            Step::Kill { name, .. } => format!("kill:{name}"),
            Step::Start { name, attempt, .. } => format!("start:{name}:{attempt}"),
            Step::Resize { name, .. } => format!("resize:{name}"),
            Step::Wait { name, .. } => format!("wait:{name}"),
        })
        .collect();
    if plan.finished {
        labels.push("finished".to_owned());
    }
    labels.join(" ")
}

#[track_caller]
fn check(spec: Value, containers: &[(&str, State)], expected: &str) {
    let plan = plan(&pod(spec), &observed(containers), &worker_state(), at(11));
    assert_eq!(steps(&plan), expected);
}

#[test]
fn a_new_pod_gets_a_sandbox_and_all_containers() {
    let spec = json!({ "containers": [{ "name": "a" }, { "name": "b" }] });
    let plan = plan(
        &pod(spec),
        &RuntimePodStatus::default(),
        &worker_state(),
        at(1),
    );
    assert_eq!(steps(&plan), "sandbox:0 start:a:0 start:b:0");
}

#[test]
fn a_new_pod_starts_with_its_first_init_container() {
    let spec = json!({ "initContainers": [{ "name": "i" }, { "name": "j" }], "containers": [{ "name": "a" }] });
    let plan = plan(
        &pod(spec),
        &RuntimePodStatus::default(),
        &worker_state(),
        at(1),
    );
    assert_eq!(steps(&plan), "sandbox:0 start:i:0");
}

#[test]
fn the_restart_policy_applies_to_exited_containers() {
    let spec = |policy: &str| json!({ "restartPolicy": policy, "containers": [{ "name": "a" }] });
    for (policy, state, expected) in [
        ("Always", Running, ""),
        ("Always", Exited(0), "start:a:1"),
        ("Always", Exited(1), "start:a:1"),
        ("Always", Created, "start:a:1"),
        ("OnFailure", Exited(0), "finished"),
        ("OnFailure", Exited(1), "start:a:1"),
        ("Never", Exited(0), "finished"),
        ("Never", Exited(1), "finished"),
    ] {
        check(spec(policy), &[("a", state)], expected);
    }
}

#[test]
fn a_container_may_have_a_policy_and_rules_of_its_own() {
    let rules = json!([{ "action": "Restart", "exitCodes": { "operator": "In", "values": [42] } }]);
    let spec = json!({ "restartPolicy": "Never", "containers": [
        { "name": "a", "restartPolicy": "Never", "restartPolicyRules": rules },
    ]});
    check(spec.clone(), &[("a", Exited(42))], "start:a:1");
    check(spec, &[("a", Exited(1))], "finished");
}

#[test]
fn a_pod_is_not_finished_while_a_container_runs() {
    let spec =
        json!({ "restartPolicy": "Never", "containers": [{ "name": "a" }, { "name": "b" }] });
    check(spec, &[("a", Exited(0)), ("b", Running)], "");
}

#[test]
fn init_containers_run_one_by_one() {
    let spec = json!({ "initContainers": [{ "name": "i" }, { "name": "j" }], "containers": [{ "name": "a" }] });
    for (containers, expected) in [
        (&[("i", Running)][..], ""),
        (&[("i", Exited(0))], "start:j:0"),
        (&[("i", Exited(1))], "start:i:1"),
        (&[("i", Exited(0)), ("j", Exited(0))], "start:a:0"),
        // A completed one that was removed does not run again.
        (&[("j", Exited(0))], "start:a:0"),
        (&[("a", Exited(1))], "start:a:1"),
    ] {
        check(spec.clone(), containers, expected);
    }
}

#[test]
fn a_failed_init_container_fails_a_pod_that_never_restarts() {
    let spec = json!({ "restartPolicy": "Never", "initContainers": [{ "name": "i" }], "containers": [{ "name": "a" }] });
    check(spec, &[("i", Exited(1))], "finished");
}

#[test]
fn sidecars_start_in_order_and_are_restarted() {
    let spec = json!({ "restartPolicy": "Never", "containers": [{ "name": "a" }], "initContainers": [
        { "name": "s", "restartPolicy": "Always" }, { "name": "i" },
    ]});
    for (containers, expected) in [
        (&[("s", Running)][..], "start:i:0"),
        (&[("s", Exited(1)), ("i", Running)], "start:s:1"),
        (&[("s", Running), ("i", Exited(0))], "start:a:0"),
        (
            &[("s", Exited(0)), ("i", Exited(0)), ("a", Running)],
            "start:s:1",
        ),
        (
            &[("s", Running), ("i", Exited(0)), ("a", Exited(0))],
            "finished",
        ),
    ] {
        check(spec.clone(), containers, expected);
    }
}

#[test]
fn an_unstarted_sidecar_blocks_the_next_container() {
    let spec = json!({ "containers": [{ "name": "a" }], "initContainers": [
        { "name": "s", "restartPolicy": "Always", "startupProbe": { "exec": { "command": ["true"] } } },
    ]});
    let (pod, observed) = (pod(spec), observed(&[("s", Running)]));
    let mut worker_state = worker_state();
    assert_eq!(steps(&plan(&pod, &observed, &worker_state, at(11))), "");
    let up = ProbeResults {
        startup: Some(true),
        ..ProbeResults::default()
    };
    worker_state.verdicts.insert("s-0".to_owned(), up);
    assert_eq!(
        steps(&plan(&pod, &observed, &worker_state, at(11))),
        "start:a:0"
    );
}

#[test]
fn a_dead_sandbox_is_replaced_unless_the_pod_has_completed() {
    for (policy, state, expected) in [
        ("Always", Exited(0), "sandbox:1 start:a:1"),
        ("OnFailure", Exited(1), "sandbox:1 start:a:1"),
        ("OnFailure", Exited(0), "finished"),
        ("Never", Exited(1), "finished"),
    ] {
        let spec = json!({ "restartPolicy": policy, "containers": [{ "name": "a" }] });
        let mut observed = observed(&[("a", state)]);
        observed.sandboxes[0].set_state(cri::PodSandboxState::SandboxNotready);
        let plan = plan(&pod(spec), &observed, &worker_state(), at(11));
        assert_eq!(steps(&plan), expected, "{policy} {state:?}");
    }
}

#[test]
fn the_restart_backoff_grows_with_each_failure() {
    let pod = pod(json!({ "containers": [{ "name": "a", "image": "nginx" }] }));
    let observed = observed(&[("a", Exited(1))]);
    let mut worker_state = worker_state();
    let key = back_off_key(&pod.member("a").unwrap());
    for seconds in [10, 20, 40, 80, 160, 300, 300] {
        // It failed at 10 and was started at once.
        worker_state.back_offs.count(&key, at(10), at(10));
        let plan = plan(&pod, &observed, &worker_state, at(11));
        let backoff = Duration::from_secs(seconds);
        let name = "a".to_owned();
        assert_eq!(
            plan.steps,
            [Step::Wait {
                name,
                pause: backoff
            }]
        );
        let end = at(10) + SignedDuration::try_from(backoff).unwrap();
        assert_eq!(plan.wake, Some(end));
        assert_eq!(
            steps(&super::plan(&pod, &observed, &worker_state, end)),
            "start:a:1"
        );
    }
}

#[test]
fn failed_probes_kill_containers() {
    let pod = pod(json!({ "containers": [{ "name": "a" }] }));
    let observed = observed(&[("a", Running)]);
    let mut worker_state = worker_state();
    for (verdicts, text, cause) in [
        (
            ProbeResults {
                liveness: Some(false),
                ..ProbeResults::default()
            },
            "Container a failed liveness probe, will be restarted",
            Cause::Liveness,
        ),
        (
            ProbeResults {
                startup: Some(false),
                ..ProbeResults::default()
            },
            "Container a failed startup probe, will be restarted",
            Cause::Startup,
        ),
    ] {
        worker_state.verdicts.insert("a-0".to_owned(), verdicts);
        let plan = plan(&pod, &observed, &worker_state, at(11));
        let expected = Step::Kill {
            id: "a-0".to_owned(),
            name: "a".to_owned(),
            message: text.to_owned(),
            cause,
        };
        assert_eq!(plan.steps, [expected]);
        assert!(!plan.finished);
    }
}

#[test]
fn an_image_change_restarts_the_container() {
    let old = pod(json!({ "containers": [{ "name": "a", "image": "nginx:1" }] }));
    let new = pod(json!({ "containers": [{ "name": "a", "image": "nginx:2" }] }));
    let mut observed = observed(&[("a", Running)]);
    let recorded = super::hash(&old.member("a").unwrap());
    let annotations = &mut observed.containers[0].status.annotations;
    annotations.insert(super::HASH.to_owned(), recorded);
    assert_eq!(steps(&plan(&old, &observed, &worker_state(), at(11))), "");
    assert_eq!(
        steps(&plan(&new, &observed, &worker_state(), at(11))),
        "kill:a"
    );
}

#[test]
fn ephemeral_containers_start_once_and_beside_others() {
    let spec = json!({ "containers": [{ "name": "a" }], "ephemeralContainers": [{ "name": "e" }] });
    check(spec.clone(), &[("a", Running)], "start:e:0");
    check(spec, &[("a", Running), ("e", Exited(1))], "");
}

#[test]
fn a_resize_is_in_place_unless_its_policy_requires_a_restart() {
    let of = |cpu: &str, worker_state: &str| {
        pod(json!({ "containers": [{
            "name": "a",
            "resources": { "limits": { "cpu": cpu, "memory": worker_state } },
            "resizePolicy": [{ "resourceName": "memory", "restartPolicy": "RestartContainer" }],
        }]}))
    };
    let mut observed = observed(&[("a", Running)]);
    let recorded = super::amounts(&of("1", "1Gi").member("a").unwrap());
    let annotations = &mut observed.containers[0].status.annotations;
    annotations.insert(super::RESOURCES.to_owned(), recorded);
    for (cpu, amount, expected) in [
        ("1", "1Gi", ""),
        ("2", "1Gi", "resize:a"),
        ("1", "2Gi", "kill:a"),
        ("2", "2Gi", "kill:a"),
    ] {
        let plan = plan(&of(cpu, amount), &observed, &worker_state(), at(11));
        assert_eq!(steps(&plan), expected, "{cpu} {amount}");
    }
}

#[test]
fn a_pod_level_resize_restarts_only_for_an_inherited_limit() {
    let of = |cpu: &str, worker_state: &str| {
        let policy = ["cpu", "memory"]
            .map(|it| json!({ "resourceName": it, "restartPolicy": "RestartContainer" }));
        pod(json!({
            "resources": { "limits": { "cpu": cpu, "memory": worker_state } },
            "containers": [{ "name": "a", "resources": { "limits": { "cpu": "1" } }, "resizePolicy": policy }],
        }))
    };
    let (mut observed, before) = (observed(&[("a", Running)]), of("2", "1Gi"));
    let recorded = super::amounts_in(&before, &before.member("a").unwrap());
    let annotations = &mut observed.containers[0].status.annotations;
    annotations.insert(super::RESOURCES.to_owned(), recorded);
    for (cpu, amount, expected) in [
        ("2", "1Gi", ""),
        ("3", "1Gi", "resize:a"),
        ("2", "2Gi", "kill:a"),
    ] {
        let plan = plan(&of(cpu, amount), &observed, &worker_state(), at(11));
        assert_eq!(steps(&plan), expected, "{cpu} {amount}");
    }
}
