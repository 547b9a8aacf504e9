#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use k8s_openapi::api::core::v1::{Node, Pod};
use serde_json::{Value, json};

use super::{Allowlist, admit, pressure};
use crate::base::resources::List;
use crate::rules::plan::tests::pod;

fn node() -> Node {
    serde_json::from_value(json!({
        "metadata": { "labels": { "disk": "ssd" } },
        "status": { "allocatable": { "example.test/gpu": "1" } },
        "spec": { "taints": [
            { "key": "soft", "effect": "NoSchedule" },
            { "key": "hard", "value": "yes", "effect": "NoExecute" },
        ]},
    }))
    .unwrap()
}

fn allocatable() -> List {
    serde_json::from_value(json!({ "cpu": "2", "memory": "1Gi", "pods": "3" })).unwrap()
}

/// A pod that tolerates the node's taint.
fn tolerant(mut spec: Value) -> Pod {
    spec["tolerations"] = json!([{ "key": "hard", "operator": "Exists" }]);
    pod(spec)
}

fn requesting(cpu: &str) -> Value {
    json!({ "containers": [{ "name": "a", "resources": { "requests": { "cpu": cpu } } }] })
}

fn extended(name: &str, count: &str) -> Pod {
    tolerant(
        json!({ "containers": [{ "name": "a", "resources": { "requests": { name: count } } }] }),
    )
}

#[test]
fn rejected_pods_get_the_reasons_of_kubernetes() {
    let other = tolerant(json!({ "containers": [
        { "name": "a", "resources": { "requests": { "cpu": "1500m" } }, "ports": [{ "containerPort": 1, "hostPort": 80 }] },
    ]}));
    let port = |ip: &str, port: i32| json!({ "containers": [{ "name": "a", "ports": [{ "containerPort": 1, "hostPort": port, "hostIP": ip }] }] });
    for (pod, reason, message) in [
        (tolerant(requesting("500m")), "", ""),
        (extended("example.test/gpu", "1"), "", ""),
        (extended("example.test/license", "9"), "", ""),
        (
            extended("example.test/gpu", "2"),
            "OutOfexample.test/gpu",
            "Node didn't have enough resource: example.test/gpu, requested: 2, used: 0, capacity: 1",
        ),
        (
            tolerant(json!({ "containers": [], "os": { "name": "windows" } })),
            "PodOSNotSupported",
            "Failed to admit pod as the OS field doesn't match node OS",
        ),
        (
            tolerant(requesting("501m")),
            "OutOfcpu",
            "Node didn't have enough resource: cpu, requested: 501, used: 1500, capacity: 2000",
        ),
        (
            tolerant(json!({ "containers": [], "nodeSelector": { "disk": "tape" } })),
            "NodeAffinity",
            "Predicate NodeAffinity failed: node(s) didn't match Pod's node affinity/selector",
        ),
        (
            pod(requesting("1m")),
            "TaintToleration",
            "Predicate TaintToleration failed: node(s) had untolerated taint(s)",
        ),
        (
            tolerant(json!({ "containers": [], "securityContext": { "sysctls": [
                { "name": "net/ipv4/tcp_rmem", "value": "1" }, { "name": "kernel.msgmax", "value": "1" },
            ]}})),
            "SysctlForbidden",
            "forbidden sysctl: \"kernel.msgmax\" not allowlisted",
        ),
        (tolerant(port("", 81)), "", ""),
        (
            tolerant(port("127.0.0.1", 80)),
            "NodePorts",
            "Predicate NodePorts failed: node(s) didn't have free ports for the requested pod ports",
        ),
    ] {
        let found = admit(
            &pod,
            &[&other],
            Some(&node()),
            &allocatable(),
            &[],
            &Allowlist::default(),
        );
        let found = found
            .err()
            .map(|error| (error.reason, error.message))
            .unwrap_or_default();
        assert_eq!(found, (reason.to_owned(), message.to_owned()));
    }
}

#[test]
fn pods_beyond_max_pods_are_rejected() {
    let small = tolerant(json!({ "containers": [] }));
    let (two, three) = ([&small; 2], [&small; 3]);
    assert!(
        admit(
            &small,
            &two,
            None,
            &allocatable(),
            &[],
            &Allowlist::default()
        )
        .is_ok()
    );
    let error = admit(
        &small,
        &three,
        None,
        &allocatable(),
        &[],
        &Allowlist::default(),
    )
    .unwrap_err();
    assert_eq!(error.reason, "OutOfpods");
}

#[test]
fn required_node_affinity_must_match() {
    for (operator, expected) in [("In", None), ("NotIn", Some("NodeAffinity"))] {
        let term =
            json!({"matchExpressions": [{"key": "disk", "operator": operator, "values": ["ssd"]}]});
        let required = json!({"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}});
        let pod = tolerant(json!({"containers": [], "affinity": {"nodeAffinity": required}}));
        let found = admit(
            &pod,
            &[],
            Some(&node()),
            &allocatable(),
            &[],
            &Allowlist::default(),
        );
        assert_eq!(found.err().map(|it| it.reason).as_deref(), expected);
    }
}

#[test]
fn pressure_rejects_pods_by_their_class() {
    let conditions: [&[&str]; 3] = [&[], &["MemoryPressure"], &["MemoryPressure", "PIDPressure"]];
    for (spec, expected) in [
        (json!({"containers": []}), [true, false, false]),
        (requesting("1"), [true, true, false]),
        (
            json!({"containers": [], "tolerations": [{"operator": "Exists"}]}),
            [true, true, false],
        ),
        (
            json!({"containers": [], "priority": 2_000_000_000}),
            [true; 3],
        ),
    ] {
        let pod = pod(spec);
        assert_eq!(conditions.map(|it| pressure(&pod, it).is_ok()), expected);
    }
}
