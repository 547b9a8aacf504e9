use serde_json::json;

use super::*;
use crate::quota::{evaluators, status, status_differs};
use crate::resource_list;

fn now() -> Timestamp {
    "2026-01-01T00:00:00Z".parse().unwrap()
}

fn quota(hard: Value, used: Value) -> Value {
    json!({
        "metadata": {"name": "q", "namespace": "n", "resourceVersion": "7"},
        "spec": {"hard": hard},
        "status": {"hard": hard, "used": used},
    })
}

fn pod(requests: Value, limits: Value) -> Value {
    json!({"metadata": {"name": "x"}, "spec": {"containers": [
        {"name": "c", "resources": {"requests": requests, "limits": limits}},
    ]}})
}

fn bare() -> Value {
    pod(json!({}), json!({}))
}

#[test]
fn terminal_pods_count_as_objects_only() {
    let mut ended = pod(json!({"cpu": "1"}), json!({}));
    ended["status"] = json!({"phase": "Succeeded"});
    let used = |pod: &Value| resource_list::to_json(&Evaluator::Pods.usage(pod, now()));
    assert_eq!(used(&ended), json!({"count/pods": "1"}));
    let mut late = bare();
    late["metadata"]["deletionTimestamp"] = "2025-12-31T23:59:00Z".into();
    late["metadata"]["deletionGracePeriodSeconds"] = 59.into();
    assert_eq!(used(&late), json!({"count/pods": "1"}));
    late["metadata"]["deletionGracePeriodSeconds"] = 60.into();
    assert_eq!(used(&late), json!({"count/pods": "1", "pods": "1"}));
}

#[test]
fn pod_requests_count_under_several_names() {
    let requesting = pod(
        json!({"cpu": "1", "hugepages-2Mi": "4Mi", "example.com/gpu": "2"}),
        json!({"cpu": "2", "example.com/gpu": "2"}),
    );
    let used = resource_list::to_json(&Evaluator::Pods.usage(&requesting, now()));
    let expected = json!({
        "count/pods": "1",
        "pods": "1",
        "cpu": "1",
        "requests.cpu": "1",
        "limits.cpu": "2",
        "hugepages-2Mi": "4Mi",
        "requests.hugepages-2Mi": "4Mi",
        "requests.example.com/gpu": "2",
    });
    assert_eq!(used, expected);
}

#[test]
fn resource_claims_are_counted_by_class() {
    let name = "gpu.deviceclass.resource.k8s.io/devices";
    let exact = |count: i64| json!({"deviceClassName": "gpu", "allocationMode": "ExactCount", "count": count});
    let claim = json!({"spec": {"devices": {"requests": [
        {"exactly": exact(2)},
        {"firstAvailable": [exact(1), exact(3)]},
        {"exactly": {"deviceClassName": "gpu", "allocationMode": "All"}},
    ]}}});
    let used = resource_list::to_json(&Evaluator::DeviceClaims.usage(&claim, now()));
    let expected = json!({name: "37", "count/resourceclaims.resource.k8s.io": "1"});
    assert_eq!(used, expected);
}

#[test]
fn status_covers_several_reevaluators() {
    let hard = json!({
        "pods": "5", "requests.cpu": "2", "secrets": "3", "count/deployments.apps": "4",
        "count/gone.example.com": "1",
    });
    let before = json!({"pods": "9", "count/gone.example.com": "1", "old": "1"});
    let mut quota = quota(hard.clone(), before);
    let objects = |evaluator: &Evaluator| match evaluator.resource() {
        ("", "pods") => Some(vec![
            pod(json!({"cpu": "500m"}), json!({})),
            pod(json!({"cpu": "250m"}), json!({})),
        ]),
        ("", "secrets") => Some(Vec::new()),
        ("apps", "deployments") => Some(vec![json!({}), json!({})]),
        _ => None,
    };
    let status = status(&quota, objects, now());
    let expected = json!({
        "hard": hard,
        "used": {
            "pods": "2", "requests.cpu": "750m", "secrets": "0", "count/deployments.apps": "2",
            "count/gone.example.com": "1",
        },
    });
    assert_eq!(status, expected);
    assert!(status_differs(&quota, &status));
    quota["status"] = status.clone();
    assert!(!status_differs(&quota, &status));
}

#[test]
fn status_respects_scopes() {
    let mut quota = quota(json!({"pods": "1"}), json!({"pods": "0"}));
    quota["spec"]["scopes"] = json!(["BestEffort"]);
    let objects = |_: &Evaluator| Some(vec![bare(), pod(json!({"cpu": "1"}), json!({}))]);
    let status = status(&quota, objects, now());
    assert_eq!(status["used"], json!({"pods": "1"}));
}

#[test]
fn each_evaluator_is_returned_once() {
    let hard = json!({
        "limits.cpu": "1", "count/deployments.apps": "1", "count/configmaps": "1", "configmaps": "1",
        "services.nodeports": "1", "a.storageclass.storage.k8s.io/persistentvolumeclaims": "1",
    });
    let quota = quota(hard, json!({}));
    let mut found: Vec<(String, String)> = evaluators(&quota)
        .iter()
        .map(Evaluator::resource)
        .map(|(group, resource)| (group.to_owned(), resource.to_owned()))
        .collect();
    found.sort();
    let expected = [
        ("", "configmaps"),
        ("", "persistentvolumeclaims"),
        ("", "pods"),
        ("", "services"),
        ("apps", "deployments"),
    ];
    let expected: Vec<(String, String)> = expected
        .iter()
        .map(|(group, resource)| ((*group).to_owned(), (*resource).to_owned()))
        .collect();
    assert_eq!(found, expected);
}
