use serde_json::{Value, json};

use super::*;

fn replica(name: &str) -> Value {
    json!({
        "metadata": {"name": name, "labels": {"app": "shop"}, "ownerReferences": [{"uid": "o"}]},
        "spec": {
            "tolerations": [{"operator": "Exists"}],
            "initContainers": [
                {"name": "init", "ports": [{"containerPort": 1}]},
                {"name": "sidecar", "restartPolicy": "Always", "ports": [{"containerPort": 2}]},
            ],
            "containers": [{"name": "a", "ports": [{"containerPort": 3}]}, {"name": "b"}],
        },
    })
}

#[test]
fn replicas_share_labels_owners_tolerations_and_ports() {
    let interner = Interner::default();
    let [a, b] =
        ["a", "b"].map(|name| PodSummary::decode(&replica(name).to_string(), &interner).unwrap());
    assert!(std::ptr::eq(&*a.labels, &*b.labels));
    assert!(std::ptr::eq(&*a.owners, &*b.owners));
    assert!(std::ptr::eq(&*a.tolerations, &*b.tolerations));
    assert!(std::ptr::eq(&*a.ports[0], &*b.ports[0]));
    assert!(
        size_of::<PodSummary>() <= 440,
        "{}",
        size_of::<PodSummary>()
    );
}

#[test]
fn unread_fields_and_nulls_leave_no_trace() {
    let mut pod = replica("a");
    pod["metadata"]["annotations"] = json!({"checksum/config": "1"});
    pod["metadata"]["managedFields"] =
        (0..200).fold(json!(1), |inner, _| Value::Array(vec![inner]));
    pod["metadata"]["creationTimestamp"] = Value::Null;
    pod["spec"]["containers"][0]["env"] = json!([{"name": "A", "value": "b"}]);
    pod["spec"]["volumes"] = json!([{"name": "v", "emptyDir": {}}]);
    pod["status"] = json!({"conditions": null, "phase": null});
    assert_eq!(
        PodSummary::from_json(&pod),
        PodSummary::from_json(&replica("a"))
    );
}

#[test]
fn containers_are_reduced_to_ports_restarts_and_exits() {
    let terminated = |name, restarts, code, at| {
        let state = json!({"terminated": {"exitCode": code, "finishedAt": at}});
        json!({"name": name, "restartCount": restarts, "state": state})
    };
    let (early, far) = ("2026-01-01T00:00:00Z", "9999-12-31T23:59:59Z");
    let mut pod = replica("a");
    pod["status"] = json!({
        "initContainerStatuses": [terminated("init", 9, 0, early), terminated("sidecar", 4, 143, early)],
        "containerStatuses": [terminated("a", 2, 0, far), terminated("b", 1, 7, early)],
    });
    let summary = PodSummary::from_json(&pod);
    assert!(
        summary
            .ports
            .iter()
            .map(|it| it[0].container_port)
            .eq([3, 2])
    );
    let restarts = Restarts {
        max_of_containers: 2,
        max_of_sidecars: 4,
        total: 16,
    };
    assert_eq!(summary.restarts, restarts);
    assert_eq!(
        *summary.failed_containers,
        [("b".to_owned(), 7), ("sidecar".to_owned(), 143)]
    );
    assert_eq!(
        summary.finished_at.unwrap().to_string(),
        "9999-12-30T22:00:00Z"
    );

    pod["status"]["containerStatuses"][1]["state"] = json!({"running": {}});
    assert_eq!(PodSummary::from_json(&pod).finished_at, None);
}

#[test]
fn only_a_true_disruption_target_is_a_disruption() {
    let disruption = |status| {
        let target = json!({"type": "DisruptionTarget", "status": status, "reason": "R", "lastTransitionTime": "1970-01-01T00:00:00Z"});
        PodSummary::from_json(&json!({"status": {"conditions": [{"type": "Ready"}, target]}}))
            .disruption
    };
    assert_eq!(disruption("False"), None);
    let found = disruption("True").unwrap();
    assert_eq!(
        (found.reason.as_str(), found.since),
        ("R", Some(Timestamp::UNIX_EPOCH))
    );
}
