use serde_json::json;

use super::*;

fn set(status: serde_json::Value) -> ReplicaSet {
    serde_json::from_value(json!({
        "metadata": {"name": "s", "generation": 4},
        "spec": {"replicas": 2, "selector": {}, "minReadySeconds": 10,
                 "template": {"metadata": {"labels": {"a": "b", "hash": "1"}}}},
        "status": status,
    }))
    .unwrap()
}

fn pod(labels: serde_json::Value, ready: Option<&str>) -> Arc<PodSummary> {
    let ready =
        ready.map(|since| json!({"type": "Ready", "status": "True", "lastTransitionTime": since}));
    let conditions: Vec<_> = ready.into_iter().collect();
    let pod = json!({"metadata": {"labels": labels}, "status": {"conditions": conditions}});
    Arc::new(PodSummary::from_json(&pod))
}

#[test]
fn pods_are_counted_by_labels_readiness_and_availability() {
    let now: Timestamp = "2026-01-01T00:01:00Z".parse().unwrap();
    let full = json!({"a": "b", "hash": "1", "more": "x"});
    let pods = [
        pod(full.clone(), Some("2026-01-01T00:00:00Z")),
        pod(full, Some("2026-01-01T00:00:55Z")),
        pod(json!({"a": "b"}), None),
    ];
    let status = compute(&set(json!({"replicas": 0})), &pods, Some(1), None, now);
    assert_eq!(
        serde_json::to_value(&status).unwrap(),
        json!({"replicas": 3, "readyReplicas": 2, "availableReplicas": 1, "fullyLabeledReplicas": 2,
               "terminatingReplicas": 1, "observedGeneration": 4})
    );
}

#[test]
fn a_failure_is_reported_until_a_reconcile_succeeds() {
    let now = Timestamp::UNIX_EPOCH;
    let first = compute(&set(json!({"replicas": 0})), &[], None, Some("quota"), now);
    let reported = first.conditions.clone().unwrap();
    assert_eq!(reported[0].reason.as_deref(), Some("FailedCreate"));
    assert_eq!(reported[0].message.as_deref(), Some("quota"));
    let failed = set(serde_json::to_value(&first).unwrap());
    let again = compute(&failed, &[], None, Some("other"), now);
    assert_eq!(again.conditions, first.conditions);
    assert_eq!(compute(&failed, &[], None, None, now).conditions, None);
}
