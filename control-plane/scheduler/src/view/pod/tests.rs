use serde_json::{Value, json};

use super::*;
use crate::fixture::{pod, read};

#[test]
fn images_have_tags() {
    for (name, expected) in [
        ("nginx", "nginx:latest"),
        ("nginx:1", "nginx:1"),
        ("host:5000/nginx", "host:5000/nginx:latest"),
        ("host:5000/nginx:1", "host:5000/nginx:1"),
        ("nginx@sha256:ab", "nginx@sha256:ab"),
    ] {
        assert_eq!(tagged(name), expected);
    }
}

#[test]
fn only_host_ports_of_containers_and_sidecars_count() {
    let port = |port: i32| json!([{"containerPort": 1, "hostPort": port, "protocol": "TCP"}]);
    let pod = pod(
        "a",
        json!({
            "containers": [{"name": "a", "ports": port(1)}, {"name": "b", "ports": [{"containerPort": 2}]}],
            "initContainers": [
                {"name": "c", "ports": port(3)},
                {"name": "d", "ports": port(4), "restartPolicy": "Always"},
            ],
        }),
    );
    let ports: Vec<i32> = pod.ports.iter().map(|port| port.port).collect();
    assert_eq!(ports, [4, 1]);
}

#[test]
fn ports_conflict_by_number_protocol_and_address() {
    let port = |address: &str, protocol: &str, port: i32| Port {
        address: address.to_owned(),
        protocol: protocol.to_owned(),
        port,
    };
    let one = port("127.0.0.1", "TCP", 80);
    assert!(one.conflicts(&one));
    assert!(one.conflicts(&port("0.0.0.0", "TCP", 80)));
    assert!(port("0.0.0.0", "TCP", 80).conflicts(&one));
    assert!(!one.conflicts(&port("127.0.0.2", "TCP", 80)));
    assert!(!one.conflicts(&port("127.0.0.1", "UDP", 80)));
    assert!(!one.conflicts(&port("127.0.0.1", "TCP", 81)));
}

#[test]
fn only_a_terminating_pod_counts_as_preempted() {
    let target =
        json!({"type": "DisruptionTarget", "status": "True", "reason": "PreemptionByScheduler"});
    let pod = |deleted: Value| -> Pod {
        let metadata = json!({"name": "a", "deletionTimestamp": deleted});
        let status = json!({"conditions": [target]});
        let pod: ApiPod = read(json!({"metadata": metadata, "status": status}));
        pod.into()
    };
    assert!(pod(json!("2026-01-01T00:00:00Z")).is_preempted);
    assert!(!pod(Value::Null).is_preempted);
}
